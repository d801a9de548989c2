package joined;

import concordat.ConcordatSchema;
import concordat.Isolation;
import concordat.spring.GlobalTransactional;
import concordat.spring.JoiningAutoConfiguration;
import concordat.spring.ParticipantsAutoConfiguration;

import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Id;
import jakarta.persistence.PersistenceContext;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;

import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration;
import org.springframework.boot.tomcat.autoconfigure.servlet.TomcatServletWebServerAutoConfiguration;
import org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration;
import org.springframework.boot.webmvc.autoconfigure.DispatcherServletAutoConfiguration;
import org.springframework.boot.webmvc.autoconfigure.WebMvcAutoConfiguration;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.http.HttpStatus;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ResponseStatusException;
import org.springframework.web.servlet.HandlerInterceptor;
import org.springframework.web.servlet.config.annotation.InterceptorRegistry;
import org.springframework.web.servlet.config.annotation.WebMvcConfigurer;

import store.Databases;

import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

import javax.sql.DataSource;

/** A service with a router, JPA, a cache, an executor and a filter that writes. */
@Configuration(proxyBeanMethods = false)
@EnableAsync
@EnableCaching
@Import({Tenants.Api.class, Tenants.Bank.class})
@ImportAutoConfiguration({
    TomcatServletWebServerAutoConfiguration.class,
    DispatcherServletAutoConfiguration.class,
    WebMvcAutoConfiguration.class,
    HibernateJpaAutoConfiguration.class,
    TransactionAutoConfiguration.class,
    ParticipantsAutoConfiguration.class,
    JoiningAutoConfiguration.class
})
class Tenants implements WebMvcConfigurer {
    static final PGSimpleDataSource MAIN = Databases.empty();
    static final PGSimpleDataSource OTHER = Databases.empty();
    private static final ThreadLocal<String> TENANT = new ThreadLocal<>();

    @Entity(name = "purse")
    static class Purse {
        @Id String id;
        int money;
    }

    static class Router extends AbstractRoutingDataSource {
        @Override
        protected Object determineCurrentLookupKey() {
            return TENANT.get();
        }
    }

    @Bean
    Router database() throws SQLException {
        ConcordatSchema.apply(MAIN);
        for (DataSource one : List.of(MAIN, OTHER)) {
            new JdbcTemplate(one)
                    .execute(
                            "CREATE TABLE purse (id text PRIMARY KEY, money int); CREATE FUNCTION pay(who text) RETURNS int LANGUAGE sql AS $$ UPDATE purse SET money = money - 1 WHERE id = who RETURNING 1 $$");
        }
        Router router = new Router();
        router.setTargetDataSources(Map.of("main", MAIN, "other", OTHER));
        router.setDefaultTargetDataSource(MAIN);
        return router;
    }

    @Bean
    JdbcTemplate sql(Router database) {
        return new JdbcTemplate(database);
    }

    @Bean
    PersistenceManagedTypes entities() {
        return PersistenceManagedTypes.of(Purse.class.getName());
    }

    @Bean
    CacheManager caches() {
        return new ConcurrentMapCacheManager();
    }

    @Bean
    ThreadPoolTaskExecutor taskExecutor() {
        return new ThreadPoolTaskExecutor();
    }

    @Bean
    Filter lastSeen(JdbcTemplate sql) {
        return (request, response, others) -> {
            TENANT.set(request.getParameter("filtered"));
            others.doFilter(request, response);
            try {
                sql.update("UPDATE purse SET id = id WHERE id = ?", request.getParameter("seen"));
            } catch (RuntimeException e) {
                ((HttpServletResponse) response).setHeader("X-Error", e.getCause().getMessage());
            }
        };
    }

    @Override
    public void addInterceptors(InterceptorRegistry registry) {
        registry.addInterceptor(
                new HandlerInterceptor() {
                    @Override
                    public boolean preHandle(
                            HttpServletRequest request,
                            HttpServletResponse response,
                            Object handler) {
                        Optional.ofNullable(request.getParameter("tenant")).ifPresent(TENANT::set);
                        return true;
                    }
                });
    }

    static class Bank {
        @PersistenceContext private EntityManager entities;
        @Autowired private JdbcTemplate sql;

        @Transactional
        @CacheEvict("money")
        public void debit(String id) {
            entities.find(Purse.class, id).money -= 1;
        }

        @Transactional(readOnly = true)
        public int load(String id) {
            return Optional.ofNullable(entities.find(Purse.class, id))
                    .orElseThrow(() -> new ResponseStatusException(HttpStatus.NOT_FOUND))
                    .money;
        }

        @Transactional(readOnly = true)
        public void payReadOnly(String id) {
            pay(id);
        }

        public void pay(String id) {
            sql.queryForObject("SELECT pay(?)", int.class, id);
        }

        /** Has no transaction, so the entity is detached when the handler runs alone. */
        public Purse find(String id) {
            return entities.find(Purse.class, id);
        }

        @Transactional
        public void save(Purse purse) {
            entities.merge(purse);
        }

        public void query() {
            entities.createQuery("SELECT count(*) FROM purse").getSingleResult();
        }

        public void set(String id, int money) {
            sql.update("UPDATE purse SET money = ? WHERE id = ?", money, id);
        }

        @Transactional
        public void debitBeforeCommit(String id) {
            Purse purse = find(id);
            TransactionSynchronizationManager.registerSynchronization(
                    new TransactionSynchronization() {
                        @Override
                        public void beforeCommit(boolean isReadOnly) {
                            purse.money -= 1;
                        }
                    });
        }

        @Cacheable("money")
        public int cached(String id) {
            return sql.queryForObject("SELECT money FROM purse WHERE id = ?", int.class, id);
        }

        @Async
        public CompletableFuture<Void> payLater(String id) {
            pay(id);
            return CompletableFuture.completedFuture(null);
        }

        @Async
        public CompletableFuture<Integer> countLater() {
            return CompletableFuture.completedFuture(
                    sql.queryForObject("SELECT count(*) FROM purse", int.class));
        }

        @GlobalTransactional
        @Transactional(
                isolation = org.springframework.transaction.annotation.Isolation.SERIALIZABLE)
        public String level() {
            return sql.queryForObject("SHOW transaction_isolation", String.class);
        }

        @GlobalTransactional(isolation = Isolation.REPEATABLE_READ)
        public String declaredLevel() {
            return level();
        }
    }

    @RestController
    static class Api {
        @Autowired private Bank bank;

        @GetMapping("/purses/{id}")
        public String read(@PathVariable String id) {
            return "has " + bank.load(id);
        }

        @PostMapping("/purses/{id}/{steps}")
        public void run(@PathVariable String id, @PathVariable List<String> steps) {
            for (String step : steps) {
                switch (step) {
                    case "debit" -> bank.debit(id);
                    case "change" -> bank.find(id).money = 0;
                    case "async-query" -> bank.countLater().exceptionally(thrown -> null).join();
                    case "query" -> bank.query();
                    case "callback" -> bank.debitBeforeCommit(id);
                    case "halve" -> bank.set(id, bank.find(id).money / 2);
                    case "merge" -> {
                        Purse purse = bank.find(id);
                        purse.money -= 10;
                        bank.save(purse);
                    }
                    case "load" -> bank.load(id);
                    case "cached" -> bank.cached(id);
                    case "pay" -> bank.pay(id);
                    case "read-only" -> bank.payReadOnly(id);
                    case "async" -> bank.payLater(id).exceptionally(thrown -> null).join();
                    default ->
                            new JdbcTemplate(MAIN)
                                    .update("UPDATE purse SET money = 50 WHERE id = ?", id);
                }
            }
        }
    }
}
