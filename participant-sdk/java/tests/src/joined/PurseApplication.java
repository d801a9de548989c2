package joined;

import com.zaxxer.hikari.HikariDataSource;

import concordat.Endpoints;
import concordat.Joining;
import concordat.JoiningRehearsal;
import concordat.http.JoiningFilter;
import concordat.spring.JoiningAutoConfiguration;
import concordat.spring.ParticipantsAutoConfiguration;

import jakarta.persistence.EntityManagerFactory;
import jakarta.servlet.FilterChain;

import org.junit.jupiter.api.function.Executable;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.mock.web.MockHttpServletResponse;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

import store.Databases;

import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;

import javax.sql.DataSource;

/** A Spring Boot application with one purse of 100. Tests supply its filters and handlers. */
abstract class PurseApplication {
    final String id = UUID.randomUUID().toString();
    final List<Object> heard = new CopyOnWriteArrayList<>();
    ApplicationContext beans;
    JoiningRehearsal rehearsal;
    JdbcTemplate sql;
    String xid;
    private String tickets;

    private static final class OnPostgres {
        static final PGSimpleDataSource DATABASE = Cluster.withPurses(Databases.empty());
    }

    String url() {
        String url = OnPostgres.DATABASE.getUrl();
        return url + (url.contains("?") ? "&" : "?") + "user=" + OnPostgres.DATABASE.getUser();
    }

    DataSource pool() {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(url());
        pool.setMinimumIdle(0);
        pool.setTransactionIsolation("TRANSACTION_READ_COMMITTED");
        return pool;
    }

    ApplicationContextRunner application() {
        return application(pool());
    }

    ApplicationContextRunner application(DataSource pool) {
        return new ApplicationContextRunner()
                .withConfiguration(
                        AutoConfigurations.of(
                                DataSourceTransactionManagerAutoConfiguration.class,
                                ParticipantsAutoConfiguration.class,
                                JoiningAutoConfiguration.class))
                .withBean(DataSource.class, () -> pool, bean -> bean.setPrimary(true))
                .withPropertyValues(
                        "concordat.coordinators=" + Peer.URL,
                        "concordat.url=",
                        "concordat.grace=1h",
                        "concordat.joining.name=" + id);
    }

    static ApplicationContextRunner withJpa(ApplicationContextRunner application) {
        return application
                .withConfiguration(AutoConfigurations.of(HibernateJpaAutoConfiguration.class))
                .withBean(
                        PersistenceManagedTypes.class,
                        () -> PersistenceManagedTypes.of(Tenants.Purse.class.getName()));
    }

    void run(ApplicationContextRunner application, Executable test) {
        Cluster.reset(new DriverManagerDataSource(url()), id);
        application.run(context -> {
            beans = context;
            sql = new JdbcTemplate(context.getBean(DataSource.class));
            try (JoiningRehearsal opened = new JoiningRehearsal(context.getBean(Joining.class))) {
                rehearsal = opened;
                begin();
                test.execute();
            }
        });
    }

    void begin() {
        xid = rehearsal.begin();
        tickets = "-";
    }

    String request(Runnable handler) throws Exception {
        return request(() -> {}, handler);
    }

    /** Serves a request of the transaction `xid` on this thread. Returns the body of the answer. */
    String request(Runnable filter, Runnable handler) throws Exception {
        Endpoints endpoints = beans.getBean(Joining.class).endpoints("/pay");
        var request = new MockHttpServletRequest("POST", "/pay");
        var response = new MockHttpServletResponse();
        if (xid != null) {
            request.addHeader("Concordat-Transaction", xid);
            request.addHeader("Concordat-Open", tickets);
        }
        FilterChain chain =
                (in, out) -> {
                    filter.run();
                    new JoiningFilter(endpoints).doFilter(in, out, (a, b) -> handler.run());
                };
        JoiningFilter.outermost(endpoints).doFilter(request, response, chain);
        tickets = Objects.toString(response.getHeader("Concordat-Open"), tickets);
        return response.getContentAsString();
    }

    void call(Runnable work) {
        beans.getBean(Joining.class)
                .transaction(
                        "work",
                        connection -> {
                            work.run();
                            return null;
                        });
    }

    void transact(int propagation, Runnable method) {
        var template = new TransactionTemplate(beans.getBean(PlatformTransactionManager.class));
        template.setPropagationBehavior(propagation);
        template.executeWithoutResult(status -> method.run());
    }

    static Runnable failingAfter(Runnable work) {
        return () -> {
            work.run();
            throw new IllegalStateException("no");
        };
    }

    static void afterCompletion(Consumer<String> callback) {
        TransactionSynchronizationManager.registerSynchronization(
                new TransactionSynchronization() {
                    @Override
                    public void afterCompletion(int status) {
                        callback.accept(status == STATUS_COMMITTED ? "commit" : "abort");
                    }
                });
    }

    Tenants.Purse entity() {
        return SharedEntityManagerCreator.createSharedEntityManager(
                        beans.getBean(EntityManagerFactory.class))
                .find(Tenants.Purse.class, id);
    }

    void debit() {
        sql.update("UPDATE purse SET money = money - 1 WHERE id = ?", id);
    }

    int money() {
        return Cluster.money(sql.getDataSource(), id);
    }

    void audit() {
        sql.update("INSERT INTO purse VALUES (?, 0)", id + "-" + audits());
    }

    int audits() {
        return new JdbcTemplate(new DriverManagerDataSource(url()))
                .queryForObject("SELECT count(*) FROM purse WHERE id LIKE ?", int.class, id + "-%");
    }
}
