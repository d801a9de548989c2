package concordat.spring;

import concordat.internal.shared.Log;

import org.springframework.beans.PropertyMatches;
import org.springframework.boot.context.properties.bind.DataObjectPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName.Form;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.context.properties.source.IterableConfigurationPropertySource;
import org.springframework.core.env.Environment;
import org.springframework.core.env.SystemEnvironmentPropertySource;

import java.lang.System.Logger.Level;
import java.util.List;

/** Warns of mistyped properties below `concordat`, which Spring would ignore silently. */
final class UnknownProperties {
    private static final ConfigurationPropertyName ROOT = ConfigurationPropertyName.of("concordat");
    private static final ConfigurationPropertyName JOINING = ROOT.append("joining");

    private UnknownProperties() {}

    static void warn(Environment environment) {
        for (var source : ConfigurationPropertySources.get(environment)) {
            if (source instanceof IterableConfigurationPropertySource names) {
                boolean isVariable =
                        source.getUnderlyingSource() instanceof SystemEnvironmentPropertySource;
                names.stream().filter(ROOT::isAncestorOf).forEach(name -> check(name, isVariable));
            }
        }
    }

    /**
     * Other programs and Kubernetes also set variables that begin with CONCORDAT_. So a variable
     * gets a warning only if it resembles a property.
     */
    private static void check(ConfigurationPropertyName name, boolean isVariable) {
        boolean isJoining = JOINING.isAncestorOf(name);
        Class<?> type = isJoining ? JoiningProperties.class : ConcordatProperties.class;
        int first = isJoining ? 2 : 1;
        // The underscores of a variable may also separate the words of one name.
        int end = isVariable ? name.getNumberOfElements() : first + 1;
        String key = "";
        List<String> similar = List.of();
        for (int i = first; i < end; i++) {
            key += name.getElement(i, Form.UNIFORM);
            similar = List.of(PropertyMatches.forField(key, type).getPossibleMatches());
            if (similar.stream().anyMatch(key::equalsIgnoreCase)) {
                return;
            }
        }
        String warning = "the property " + name + " is unknown and has no effect";
        if (!similar.isEmpty()) {
            String meant = DataObjectPropertyName.toDashedForm(similar.get(0));
            Log.LOG.log(Level.WARNING, warning + ": did you mean " + meant + "?");
        } else if (!isVariable) {
            Log.LOG.log(Level.WARNING, warning);
        }
    }
}
