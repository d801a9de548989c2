package concordat.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import concordat.Client;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.core.env.SystemEnvironmentPropertySource;

import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Logger;

/** A mistyped property gets a warning. One of joined transactions stops the application. */
@Isolated("it filters the library's logger")
class UnknownPropertiesTest {
    private static List<String> warnings(Map<String, Object> variables, String... properties) {
        List<String> logged = new CopyOnWriteArrayList<>();
        var source = new SystemEnvironmentPropertySource("systemEnvironment", variables);
        Logger logger = Logger.getLogger("concordat");
        logger.setFilter(line -> logged.add(line.getMessage()));
        try {
            new ApplicationContextRunner()
                    .withConfiguration(AutoConfigurations.of(ClientAutoConfiguration.class))
                    .withInitializer(context ->
                            context.getEnvironment().getPropertySources().addLast(source))
                    .withPropertyValues(properties)
                    .run(context -> assertThat(context).hasNotFailed());
        } finally {
            logger.setFilter(null);
        }
        return logged.stream().filter(line -> line.startsWith("the property ")).toList();
    }

    @Test
    void theSwitchesCannotBeTurnedOff() {
        for (String name : List.of("concordat.strict", "concordat.require-outside")) {
            new ApplicationContextRunner()
                    .withConfiguration(AutoConfigurations.of(ClientAutoConfiguration.class))
                    .withPropertyValues(name + "=false")
                    .run(context ->
                            assertThat(context)
                                    .getFailure()
                                    .hasStackTraceContaining(name + " cannot be turned off"));
        }
    }

    @Test
    void aClientRejectsSilentRetriesOfTheJdk() {
        System.setProperty("jdk.httpclient.enableAllMethodRetry", "");
        try {
            assertThatThrownBy(() -> new Client("http://127.0.0.1:1"))
                    .hasMessageContaining("remove that system property");
        } finally {
            System.clearProperty("jdk.httpclient.enableAllMethodRetry");
        }
    }

    @Test
    void aWarningNamesTheNearestProperty() {
        assertThat(
                        warnings(
                                Map.of("CONCORDAT_JOINING_CLIENT", "stock"),
                                "concordat.secrets-file=x",
                                "concordat.join.clients=stock",
                                "concordat.joining.clients[0]=${concordat.join.clients}"))
                .containsExactlyInAnyOrder(
                        "the property concordat.joining.client is unknown and has no effect: did you mean clients?",
                        "the property concordat.secrets-file is unknown and has no effect: did you mean secret-file?",
                        "the property concordat.join.clients is unknown and has no effect");
    }

    @Test
    void aMisspeltPropertyOfJoinedTransactionsStopsTheStart() {
        for (String name :
                List.of(
                        "joinning.required-endpoints",
                        "join.requiredEndpoints[0]",
                        "joining.require-endpoints")) {
            new ApplicationContextRunner()
                    .withConfiguration(AutoConfigurations.of(ClientAutoConfiguration.class))
                    .withSystemProperties("concordat." + name + "=/debit")
                    .run(context ->
                            assertThat(context)
                                    .getFailure()
                                    .hasStackTraceContaining(
                                            "rename it to concordat.joining.required-endpoints"));
        }
        assertThat(warnings(Map.of(), "concordat.logging.name=a", "concordat.join.retries=3"))
                .hasSize(2);
    }

    @Test
    void validSpellingsAndVariablesOfOtherProgramsGetNoWarning() {
        assertThat(
                        warnings(
                                Map.of(
                                        "CONCORDAT_MAX_QUEUED",
                                        "9",
                                        "CONCORDAT_SERVICE_PORT",
                                        "8700",
                                        "CONCORDAT_JOINING_CLIENTS_0",
                                        "stock"),
                                "concordat.stopTimeout=1s",
                                "concordat.max_prepares=3",
                                "concordat.listener.max-attempts=3",
                                "concordat.strict=true",
                                "concordat.require-outside=true",
                                "concordat.ignored-tables[0]=old",
                                "concordat.groups[0].name=a",
                                "concordat.groups[0].coordinators=http://127.0.0.1:1",
                                "concordat.joining.databases.archive=old"))
                .isEmpty();
    }
}
