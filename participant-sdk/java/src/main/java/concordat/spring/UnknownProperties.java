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
import java.util.ArrayList;
import java.util.List;

/** Finds mistyped properties below `concordat`, which Spring would ignore silently. */
final class UnknownProperties {
    private static final ConfigurationPropertyName ROOT = ConfigurationPropertyName.of("concordat");
    private static final ConfigurationPropertyName JOINING = ROOT.append("joining");

    private UnknownProperties() {}

    /** Holds the name that {@link PropertyMatches} compares with. */
    private record Section(JoiningProperties joining) {}

    static void check(Environment environment) {
        List<ConfigurationPropertyName> all = new ArrayList<>();
        List<ConfigurationPropertyName> properties = new ArrayList<>();
        for (var source : ConfigurationPropertySources.get(environment)) {
            if (source instanceof IterableConfigurationPropertySource names) {
                boolean isVariable =
                        source.getUnderlyingSource() instanceof SystemEnvironmentPropertySource;
                var found = names.stream().filter(ROOT::isAncestorOf).toList();
                found.forEach(name -> warn(name, isVariable));
                all.addAll(found);
                if (!isVariable) {
                    properties.addAll(found);
                }
            }
        }
        properties.forEach(name -> refuseMisspeltJoining(name, all));
    }

    /**
     * Without its setting, a call or an endpoint would commit alone. If that setting is there too,
     * the similar name may be the application's own.
     */
    private static void refuseMisspeltJoining(
            ConfigurationPropertyName name, List<ConfigurationPropertyName> all) {
        String section = name.getElement(1, Form.UNIFORM);
        boolean isJoining =
                section.startsWith("join") || !similar(section, Section.class).isEmpty();
        if (!isJoining || name.getNumberOfElements() < 3) {
            return;
        }
        var meant =
                similar(name.getElement(2, Form.UNIFORM), JoiningProperties.class).stream()
                        .map(key -> JOINING.append(DataObjectPropertyName.toDashedForm(key)))
                        .toList();
        if (!meant.isEmpty() && meant.stream().noneMatch(one -> isSet(one, all))) {
            throw new IllegalStateException(
                    "the property " + name + " is unknown: rename it to " + meant.get(0));
        }
    }

    private static boolean isSet(
            ConfigurationPropertyName name, List<ConfigurationPropertyName> all) {
        return all.stream().anyMatch(one -> name.equals(one) || name.isAncestorOf(one));
    }

    private static List<String> similar(String key, Class<?> type) {
        return List.of(PropertyMatches.forField(key, type).getPossibleMatches());
    }

    /**
     * Other programs and Kubernetes also set variables that begin with CONCORDAT_. So a variable
     * gets a warning only if it resembles a property.
     */
    private static void warn(ConfigurationPropertyName name, boolean isVariable) {
        boolean isJoining = JOINING.isAncestorOf(name);
        Class<?> type = isJoining ? JoiningProperties.class : ConcordatProperties.class;
        int first = isJoining ? 2 : 1;
        // The underscores of a variable may also separate the words of one name.
        int end = isVariable ? name.getNumberOfElements() : first + 1;
        String key = "";
        List<String> similar = List.of();
        for (int i = first; i < end; i++) {
            key += name.getElement(i, Form.UNIFORM);
            similar = similar(key, type);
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
