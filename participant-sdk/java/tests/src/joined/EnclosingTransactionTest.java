package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_MANDATORY;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_NESTED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_NEVER;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_NOT_SUPPORTED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRES_NEW;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_SUPPORTS;

import concordat.JoiningDataSource;
import concordat.TransactionContext;
import concordat.spring.GlobalTransactional;
import concordat.spring.ParticipantsAutoConfiguration;
import concordat.spring.SpringTransactions;

import jakarta.persistence.EntityManagerFactory;

import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.orm.jpa.support.OpenEntityManagerInViewInterceptor;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.context.request.ServletWebRequest;

import store.Databases;
import store.NeedsDatabase;

import java.util.List;

import javax.sql.DataSource;

/**
 * One Spring transaction encloses joined work. Released programs rely on these effects of it, which
 * would be lost if the library only lent a connection through the pool.
 */
@NeedsDatabase
class EnclosingTransactionTest extends PurseApplication {
    static class Caller {
        @GlobalTransactional
        public void bare(Runnable work) {
            work.run();
        }
    }

    static class TransactionalCaller {
        @GlobalTransactional
        @Transactional
        public void transactional(Runnable work) {
            work.run();
        }
    }

    private static final class FinalPool extends DriverManagerDataSource {
        FinalPool(String url) {
            super(url);
        }
    }

    private void inView(Runnable work) {
        var view = new OpenEntityManagerInViewInterceptor();
        var request = new ServletWebRequest(new MockHttpServletRequest());
        view.setEntityManagerFactory(beans.getBean(EntityManagerFactory.class));
        view.preHandle(request);
        try {
            work.run();
        } finally {
            view.afterCompletion(request, null);
        }
    }

    @Test
    void aGlobalMethodNeedsNoLocalTransaction() {
        run(
                withJpa(application()).withBean(Caller.class),
                () -> {
                    beans.getBean(Caller.class)
                            .bare(() -> {
                                entity().money--;
                                transact(PROPAGATION_MANDATORY, () -> afterCompletion(heard::add));
                            });
                    assertThat(money()).isEqualTo(99);
                    assertThat(heard).containsExactly("commit");
                });
    }

    private ApplicationContextRunner withArchive(Class<?> caller) {
        return withJpa(application())
                .withBean(caller)
                .withConfiguration(AutoConfigurations.of(TransactionAutoConfiguration.class))
                .withBean("archive", DataSource.class, () -> Cluster.withPurses(Databases.empty()))
                .withPropertyValues("concordat.joining.databases.archive=archive");
    }

    @Test
    void withSeveralDatabasesAGlobalMethodWithoutOneStopsTheStart() {
        withArchive(Caller.class)
                .run(context ->
                        assertThat(context)
                                .getFailure()
                                .hasMessageContainingAll("Caller.bare", "add @Transactional"));
        run(
                withArchive(TransactionalCaller.class),
                () -> {
                    beans.getBean(TransactionalCaller.class).transactional(() -> entity().money--);
                    assertThat(money()).isEqualTo(99);
                });
    }

    @Test
    void aCallerWithOpenInViewAbortsAndGoesOn() {
        Runnable controller =
                () -> {
                    entity();
                    assertThatThrownBy(() -> call(failingAfter(this::debit))).hasMessage("no");
                    assertThat(entity().money).isEqualTo(100);
                };
        run(withJpa(application()), () -> inView(controller));
    }

    @Test
    void anEndpointWithOpenInViewAuditsOutside() {
        Runnable audit =
                () ->
                        TransactionContext.runOutside(
                                () -> transact(PROPAGATION_REQUIRES_NEW, this::audit));
        Runnable handler =
                () -> {
                    audit.run();
                    transact(PROPAGATION_REQUIRED, () -> entity().money--);
                    audit.run();
                };
        run(
                withJpa(application()),
                () -> {
                    assertThat(request(() -> inView(handler))).isEmpty();
                    rehearsal.abort(xid);
                    assertThat(List.of(money(), audits())).containsExactly(100, 2);
                });
    }

    @Test
    void callbacksWithoutATransactionOfTheBeanFollowTheOutcome() {
        Runnable handler =
                () -> {
                    afterCompletion(heard::add);
                    transact(PROPAGATION_SUPPORTS, () -> afterCompletion(heard::add));
                    new TransactionTemplate(
                                    SpringTransactions.watch(
                                            new JdbcTransactionManager(sql.getDataSource())))
                            .executeWithoutResult(status -> afterCompletion(heard::add));
                };
        run(
                application(),
                () -> {
                    request(handler);
                    rehearsal.abort(xid);
                    assertThat(heard).containsExactly("abort", "abort", "abort");
                });
    }

    @Test
    void aBareChangeIsDroppedAndAWriteInNotSupportedIsRefused() {
        run(
                withJpa(application()),
                () -> {
                    request(() -> entity().money--);
                    rehearsal.commit(xid);
                    begin();
                    assertThat(request(() -> transact(PROPAGATION_NOT_SUPPORTED, this::audit)))
                            .contains("bypass:");
                    rehearsal.abort(xid);
                    assertThat(List.of(money(), audits())).containsExactly(100, 0);
                });
    }

    @Test
    void aFinalDataSourceNeedsAWrapper() {
        application(new FinalPool(url()))
                .run(context ->
                        assertThat(context)
                                .getFailure()
                                .hasMessageContaining("new JoiningDataSource(pool)"));
        new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(ParticipantsAutoConfiguration.class))
                .withBean(DataSource.class, () -> new FinalPool(url()))
                .withBean(
                        JdbcTransactionManager.class,
                        () -> new JdbcTransactionManager(new FinalPool(url())))
                .run(withoutHandlers -> assertThat(withoutHandlers).hasNotFailed());
        run(
                application(new JoiningDataSource(new FinalPool(url()))),
                () -> {
                    assertThat(request(this::debit)).isEmpty();
                    rehearsal.abort(xid);
                    assertThat(money()).isEqualTo(100);
                });
    }

    @Test
    void aFinalManagerStopsTheStartOfEndpoints() {
        application()
                .withBean(StrictTest.FinalManager.class)
                .withPropertyValues("concordat.joining.required-endpoints=/pay")
                .run(context ->
                        assertThat(context)
                                .getFailure()
                                .hasStackTraceContaining("a class that is not final"));
    }

    @Test
    void aPropagationThatCannotJoinGetsItsRemedy() {
        run(
                withJpa(application()),
                () -> {
                    assertThat(request(() -> transact(PROPAGATION_NEVER, this::debit)))
                            .contains("part-failed", "use SUPPORTS");
                    assertThat(request(() -> transact(PROPAGATION_NESTED, this::debit)))
                            .contains("part-failed", "in place of NESTED");
                });
    }
}
