package scenes;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Client;
import concordat.Joining;
import concordat.Participants;
import concordat.Reply;
import concordat.spring.ClientAutoConfiguration;
import concordat.spring.ConcordatParticipant;
import concordat.spring.JoiningAutoConfiguration;
import concordat.spring.ParticipantsAutoConfiguration;
import concordat.spring.RoutesAutoConfiguration;

import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;

import liquibase.exception.LiquibaseException;
import liquibase.integration.spring.SpringLiquibase;

import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.jackson.autoconfigure.JacksonAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.tomcat.autoconfigure.servlet.TomcatServletWebServerAutoConfiguration;
import org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration;
import org.springframework.boot.web.servlet.ServletRegistrationBean;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestTemplate;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;

import javax.sql.DataSource;

/** The store with Spring Boot and JdbcTemplate. Liquibase runs its migration. */
class SpringStore extends Store {
    record Noted(String id) {}

    record Added(String id) {}

    record Callback(Runnable code) {}

    static class Cached {
        @Cacheable(cacheNames = "scenes", key = "#p0")
        public Object get(String key, Callable<Object> loader) throws Exception {
            return loader.call();
        }

        @CacheEvict("scenes")
        public void evict(String key) {}
    }

    /** Names its auto-configurations, because evaluating all of them takes seconds. */
    @Configuration(proxyBeanMethods = false)
    @ImportAutoConfiguration({
        TomcatServletWebServerAutoConfiguration.class,
        JacksonAutoConfiguration.class,
        DataSourceAutoConfiguration.class,
        DataSourceTransactionManagerAutoConfiguration.class,
        TransactionAutoConfiguration.class,
        ParticipantsAutoConfiguration.class,
        RoutesAutoConfiguration.class,
        ClientAutoConfiguration.class,
        JoiningAutoConfiguration.class
    })
    @SuppressWarnings("removal") // RestTemplate
    @EnableCaching
    @Import(Cached.class)
    static class Common {
        @Bean
        CacheManager caches() {
            return new ConcurrentMapCacheManager();
        }

        @Bean
        SimpleAsyncTaskExecutor tasks() {
            return new SimpleAsyncTaskExecutor();
        }

        @Bean
        Filter loadAndAudit(Store store) {
            return (request, response, others) -> {
                store.filter(((HttpServletRequest) request)::getHeader);
                others.doFilter(request, response);
            };
        }

        @Bean
        RestClient restClient() {
            return RestClient.builder().requestFactory(Senders.requestFactory()).build();
        }

        @Bean
        RestTemplate restTemplate() {
            return new RestTemplate(Senders.requestFactory());
        }

        @Bean
        JoinedCalls joinedCalls(
                Store store,
                Participants service,
                Joining joining,
                Client client,
                RestClient rest,
                RestTemplate template) {
            JoinedCalls calls =
                    new JoinedCalls(
                            store,
                            joining,
                            client,
                            store instanceof JpaStore ? Senders.of(template) : Senders.of(rest));
            store.join(calls, service);
            return calls;
        }

        @Bean
        ServletRegistrationBean<HttpServlet> routes(Store store, Participants service) {
            @SuppressWarnings("serial")
            HttpServlet routes =
                    new HttpServlet() {
                        @Override
                        protected void service(
                                HttpServletRequest request, HttpServletResponse response)
                                throws IOException {
                            Reply reply =
                                    store.serve(
                                            service,
                                            request.getRequestURI(),
                                            request.getQueryString(),
                                            request.getInputStream());
                            response.setHeader("X-Scene", "yes");
                            response.setStatus(reply.status());
                            response.setContentType("application/json");
                            response.getOutputStream()
                                    .write(reply.body().getBytes(StandardCharsets.UTF_8));
                        }
                    };
            return new ServletRegistrationBean<>(routes, "/*");
        }
    }

    @Configuration(proxyBeanMethods = false)
    @Import({Common.class, SpringStore.class})
    static class WithJdbc {
        @Bean
        SpringLiquibase liquibase(DataSource pool) {
            SpringLiquibase liquibase =
                    new SpringLiquibase() {
                        /**
                         * Liquibase fails if two replicas create its own tables at the same time.
                         */
                        @Override
                        public void afterPropertiesSet() throws LiquibaseException {
                            try (Connection turn = pool.getConnection()) {
                                execute(turn, "SELECT pg_advisory_lock(1)");
                                super.afterPropertiesSet();
                                execute(turn, "SELECT pg_advisory_unlock(1)");
                            } catch (SQLException e) {
                                throw new LiquibaseException(e);
                            }
                        }
                    };
            liquibase.setDataSource(pool);
            liquibase.setChangeLog("classpath:scenes/liquibase.yaml");
            return liquibase;
        }
    }

    private final ApplicationEventPublisher events;
    @Autowired PlatformTransactionManager manager;
    @Autowired private Cached cached;
    @Autowired private SimpleAsyncTaskExecutor tasks;

    SpringStore(DataSource pool, ApplicationEventPublisher events) {
        super(pool);
        this.events = events;
    }

    static void start(SceneService.Settings settings, Class<?> application) {
        Map<String, Object> optional = new HashMap<>();
        if (settings.instanceUrl() != null) {
            optional.put("concordat.url", "");
            optional.put("concordat.instance-url", settings.instanceUrl());
        }
        if (settings.groups() != null) { // the only group of such a scene has the coordinators
            optional.put("concordat.url", "http://127.0.0.1:" + settings.port());
        }
        if (settings.tokenFile() != null) {
            optional.put("concordat.token-file", settings.tokenFile().toString());
        }
        if (settings.secretFile() != null) {
            optional.put("concordat.secret-file", settings.secretFile().toString());
        }
        optional.put("concordat.metadata", String.join(",", settings.metadata()));
        settings.settings().forEach((name, key) -> optional.put("concordat.settings." + name, key));
        new SpringApplicationBuilder(application)
                .properties(optional)
                .run(
                        "--spring.config.location=classpath:scenes/spring.properties",
                        "--server.port=" + settings.port(),
                        "--spring.datasource.url=" + settings.jdbcUrl(),
                        "--concordat.coordinators=" + String.join(",", settings.coordinators()),
                        "--spring.flyway.locations=classpath:scenes/"
                                + (settings.isPostgres() ? "flyway" : "mysql"),
                        "--concordat.joining.independent-endpoints="
                                + String.join(",", settings.independentEndpoints()),
                        "--participant=" + settings.participant());
    }

    @Override
    Blocks blocks(Blocks.Library library) {
        return new SpringBlocks(this, library, manager);
    }

    @Override
    Executor executor() {
        return tasks;
    }

    @Override
    void afterCommit(Runnable callback) {
        events.publishEvent(new Callback(callback));
    }

    @TransactionalEventListener
    void call(Callback event) {
        event.code().run();
    }

    @Override
    Object evaluate(Connection connection, JsonNode action) throws Exception {
        if (!action.path(0).asText().equals("cached")) {
            return super.evaluate(connection, action);
        }
        JsonNode read = SceneService.JSON.createArrayNode().add("read").add(action.path(2));
        Blocks.LAST.set(
                (String) cached.get(action.path(1).asText(), () -> evaluate(connection, read)));
        return Blocks.LAST.get();
    }

    private Connection connection() {
        return DataSourceUtils.getConnection(pool);
    }

    @ConcordatParticipant("${participant}")
    Object work(JsonNode payload) throws Exception {
        return work(connection(), payload);
    }

    @ConcordatParticipant.Undo("${participant}")
    void undo(JsonNode payload, JsonNode result) throws Exception {
        work(connection(), payload);
    }

    @ConcordatParticipant("${participant}-typed")
    Receipt order(Order order) {
        return Receipt.of(order);
    }

    @ConcordatParticipant.Reserve(value = "${participant}-seats", releaseWhenBegun = true)
    Object reserve(JsonNode payload) throws Exception {
        return run(connection(), payload.path("reserve"));
    }

    @ConcordatParticipant.Confirm("${participant}-seats")
    void confirm(JsonNode payload) throws Exception {
        run(connection(), payload.path("confirm"));
    }

    @ConcordatParticipant.Release("${participant}-seats")
    void release(JsonNode payload) throws Exception {
        run(connection(), payload.path("release"));
    }

    @Override
    void sql(Connection connection, String sql) {
        new JdbcTemplate(pool).execute(sql);
    }

    @Override
    void performInFramework(Connection connection, String action, String id) throws SQLException {
        switch (action) {
            case "evict" -> cached.evict(id);
            case "orm-hooks" -> events.publishEvent(new Noted(id));
            case "before-commit" -> events.publishEvent(new Added(id));
            default -> super.performInFramework(connection, action, id);
        }
    }

    @TransactionalEventListener
    void committed(Noted event) {
        note(event.id() + ":commit");
    }

    @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
    void rolledBack(Noted event) {
        note(event.id() + ":abort");
    }

    @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
    void beforeCommit(Added event) throws SQLException {
        insert(connection(), event.id());
    }
}
