package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alibaba.druid.pool.DruidDataSource;

import concordat.Branch;
import concordat.ConcordatSchema;
import concordat.Event;
import concordat.Joining;
import concordat.JoiningRehearsal;
import concordat.KafkaRecord;
import concordat.Participants;
import concordat.Rehearsal;
import concordat.internal.participant.Database;
import concordat.spring.ParticipantsAutoConfiguration;

import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;

import javax.sql.DataSource;

/** Tests with the default settings of Druid's filter `wall`, which run on each database. */
interface WallCases {
    /** Returns the URL of a database with Concordat's schema and the table `note`. */
    String jdbcUrl();

    private DruidDataSource walled() throws SQLException {
        DruidDataSource pool = new DruidDataSource();
        pool.setUrl(jdbcUrl());
        pool.setFilters("stat,wall");
        return pool;
    }

    private static List<String> notes(DataSource pool, String prefix) {
        return new JdbcTemplate(pool)
                .queryForList("SELECT id FROM note WHERE id LIKE ?", String.class, prefix + "%");
    }

    private static Void write(DataSource pool, String note) {
        Branch.current().fence("wall", 1);
        new JdbcTemplate(pool).update("INSERT INTO note VALUES (?)", note);
        Branch.current().publish(Event.of("wall", note));
        return null;
    }

    @Test
    default void theWallStopsOnlyTheApplicationsSql() throws SQLException {
        DruidDataSource druid = walled();
        ConcordatSchema.apply(druid);
        new ApplicationContextRunner()
                .withBean("pool", DruidDataSource.class, () -> druid)
                .withBean(JdbcTransactionManager.class, () -> new JdbcTransactionManager(druid))
                .withConfiguration(AutoConfigurations.of(ParticipantsAutoConfiguration.class))
                .withPropertyValues(
                        "concordat.ignored-tables=legacy",
                        "concordat.coordinators=http://127.0.0.1:1")
                .run(beans -> {
                    Participants service = beans.getBean(Participants.class);
                    DataSource pool = beans.getBean(DataSource.class);
                    runFunctions(service, pool);
                    runJoinedWork(service, pool, beans.getBean(JdbcTransactionManager.class));
                    KafkaRecord record = new KafkaRecord("wall", 0, 1, 1, Map.of());
                    assertThat(service.events().once("wall", record, none -> {})).isTrue();
                    assertThat(notes(pool, "wall-"))
                            .containsExactlyInAnyOrder("wall-commit", "wall-step", "wall-joined");
                });
    }

    private static void runFunctions(Participants service, DataSource pool) {
        service.on("notes", String.class, (connection, note) -> write(pool, note));
        service.on(
                "sql",
                String.class,
                (connection, sql) -> {
                    Databases.execute(connection, sql);
                    return null;
                });
        service.on(
                "bypass",
                String.class,
                (connection, note) -> {
                    try (Connection other = pool.getConnection()) {
                        other.setAutoCommit(false);
                        service.events().publish(other, Event.of("wall", note));
                    }
                    return null;
                });
        assertThat(service.problem()).isEmpty();
        try (Rehearsal rehearsal = new Rehearsal(service)) {
            rehearsal.prepare("notes", "wall-commit").commit();
            rehearsal.prepare("notes", "wall-abort").abort();
            rehearsal.step("notes", "wall-step");
            assertThatThrownBy(() -> rehearsal.prepare("sql", "SELECT 1; SELECT 2"))
                    .hasMessageContaining("sql injection violation");
            assertThatThrownBy(() -> rehearsal.prepare("bypass", "wall-bypass"))
                    .hasMessageContaining("bypass:");
        }
    }

    @SuppressWarnings("try") // a rehearsal works by being open
    private static void runJoinedWork(
            Participants service, DataSource pool, JdbcTransactionManager manager) {
        Joining joining = service.joining("wall");
        TransactionTemplate nested = new TransactionTemplate(manager);
        nested.setPropagationBehavior(TransactionDefinition.PROPAGATION_NESTED);
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(joining)) {
            joining.transaction(
                    "wall", none -> nested.execute(status -> write(pool, "wall-joined")));
        }
    }

    /** Druid skips the rollback of a transaction that it does not know. */
    @Test
    default void druidRollsBackWhatOnlyTheLibraryHasWritten() throws Exception {
        try (DruidDataSource pool = walled()) {
            try (Connection connection = pool.getConnection()) {
                connection.setAutoCommit(false);
                Database.execute(connection, "INSERT INTO note VALUES ('unseen')");
                connection.rollback();
                connection.setAutoCommit(true);
            }
            assertThat(notes(pool, "unseen")).isEmpty();
        }
    }
}
