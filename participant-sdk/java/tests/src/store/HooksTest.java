package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import concordat.KafkaRecord;
import concordat.Participants;
import concordat.Reply;
import concordat.spring.JoiningAutoConfiguration;
import concordat.spring.JoiningInterceptor;
import concordat.spring.SpringTransactions;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.asm.ClassReader;
import org.springframework.asm.ClassVisitor;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.Opcodes;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.http.client.ClientHttpRequestInterceptor;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.web.client.RestClient;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;

import javax.sql.DataSource;

/** Services whose Hibernate, driver or Spring has renamed something private. */
@NeedsDatabase
class HooksTest {
    private static final String ADAPTERS = "concordat.internal.adapters.";

    @ParameterizedTest
    @ValueSource(strings = {"setTransactionCompletion", "TransactionObserver"})
    void aMissingHookOfHibernateStopsOnlyServicesThatUseIt(String hook) throws Throwable {
        new RenamingLoader(hook).run(HooksTest.class.getName(), "withHibernate");
    }

    static void withHibernate() {
        DataSource database = Databases.shared();
        var factory = new LocalContainerEntityManagerFactoryBean();
        factory.setDataSource(database);
        factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
        factory.setManagedTypes(PersistenceManagedTypes.of());
        factory.setJpaPropertyMap(
                Map.of(
                        "hibernate.cache.use_second_level_cache",
                        "false",
                        "hibernate.integration.envers.enabled",
                        "false"));
        factory.afterPropertiesSet();
        try {
            var jpa =
                    new SpringTransactions(
                            new JpaTransactionManager(factory.getObject()), database);
            doesNoWork(
                    Databases.withSecret(database).transactions(jpa), org.hibernate.Session.class);
        } finally {
            factory.destroy();
        }
        var jdbc = new SpringTransactions(new JdbcTransactionManager(database), database);
        try (Participants service = Databases.withSecret(database).transactions(jdbc).build()) {
            service.on("hooks", Object.class, (connection, payload) -> null);
            assertThat(service.problem()).isEmpty();
            assertThat(send(service, "commit-one-phase").body()).contains("committed");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"BaseConnection", "getTransactionState", "IDLE", "FAILED"})
    void aMissingHookOfTheDriverStopsTheWork(String hook) throws Throwable {
        new RenamingLoader(hook).run(HooksTest.class.getName(), "withDriver");
    }

    static void withDriver() {
        doesNoWork(Databases.withSecret(Databases.shared()), org.postgresql.Driver.class);
    }

    private static void doesNoWork(Participants.Builder builder, Class<?> library) {
        String hook = library.getClassLoader().getName();
        String file = library.getResource(library.getSimpleName() + ".class").toString();
        String testedVersion = file.replaceFirst(".*-(\\d+\\.\\d+)\\.[^/]*jar!.*", "$1");
        AtomicInteger runs = new AtomicInteger();
        try (Participants service = builder.build()) {
            service.on("hooks", Object.class, (connection, payload) -> runs.incrementAndGet());
            assertThat(service.problem().orElse("ready")).contains(hook, testedVersion);
            for (String operation : List.of("commit-one-phase", "prepare")) {
                Reply reply = send(service, operation);
                assertThat(reply.status()).isEqualTo(503);
                assertThat(reply.body())
                        .contains(hook, testedVersion)
                        .doesNotContain("no connection");
            }
            var record = new KafkaRecord("hooks", 0, 0, System.currentTimeMillis(), Map.of());
            assertThatThrownBy(() ->
                            service.events()
                                    .once(hook, record, connection -> runs.incrementAndGet()))
                    .hasMessageContaining(hook);
            assertThat(service.problem()).isPresent();
        }
        assertThat(runs).hasValue(0);
    }

    private static Reply send(Participants service, String operation) {
        return Databases.send(service, operation, UUID.randomUUID().toString(), "hooks");
    }

    @ParameterizedTest
    @MethodSource("privateCalls")
    @ValueSource(
            strings = {
                "getTransactionCompletion",
                "SynchronizationRegistryStandardImpl",
                "FAILED_ROLLBACK",
                "beforeCompletion",
                "afterCompletion"
            })
    void eachHookOfHibernateIsChecked(String hook) {
        assertThatThrownBy(
                        () -> new RenamingLoader(hook).run(ADAPTERS + "HibernateHooks", "require"))
                .hasMessageContainingAll("Hibernate lacks", hook);
    }

    /** Reads the adapter's code, so that a new call needs a new check. */
    static Set<String> privateCalls() throws IOException {
        Set<String> names = new TreeSet<>();
        MethodVisitor calls =
                new MethodVisitor(Opcodes.ASM9) {
                    @Override
                    public void visitMethodInsn(
                            int code, String owner, String name, String type, boolean isInterface) {
                        if (owner.matches("org/hibernate/.*/(spi|internal)/.*")) {
                            names.add(name);
                        }
                    }
                };
        ClassVisitor methods =
                new ClassVisitor(Opcodes.ASM9) {
                    @Override
                    public MethodVisitor visitMethod(
                            int access,
                            String name,
                            String type,
                            String signature,
                            String[] thrown) {
                        return calls;
                    }
                };
        new ClassReader(ADAPTERS + "HibernateSession").accept(methods, 0);
        names.removeAll(Set.of("flush", "getTransaction")); // inherited from the public Session
        assertThat(names).isNotEmpty();
        return names;
    }

    @Test
    void aRestClientJoinsWhateverItsClassIsCalled() throws Throwable {
        new RenamingLoader("DefaultRestClient").run(HooksTest.class.getName(), "withRestClient");
    }

    @Test
    void theApplicationsOwnInterceptorIsStillFoundByItsType() {
        ClientHttpRequestInterceptor own = (request, body, next) -> next.execute(request, body);
        new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(JoiningAutoConfiguration.class))
                .withBean(ClientHttpRequestInterceptor.class, () -> own)
                .run(context -> {
                    assertThat(context.getBean(ClientHttpRequestInterceptor.class)).isSameAs(own);
                    assertThat(context).hasSingleBean(JoiningInterceptor.class);
                });
    }

    static void withRestClient() {
        List<Object> interceptors = new ArrayList<>();
        new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(JoiningAutoConfiguration.class))
                .withPropertyValues(
                        "concordat.coordinators=http://127.0.0.1:1",
                        "concordat.joining.clients=stock")
                .withBean(RestClient.class, () -> RestClient.create())
                .run(context ->
                        context.getBean(RestClient.class)
                                .mutate()
                                .requestInterceptors(interceptors::addAll));
        assertThat(interceptors).hasAtLeastOneElementOfType(JoiningInterceptor.class);
    }
}
