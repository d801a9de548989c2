package store;

import concordat.ConcordatSchema;

import org.junit.jupiter.api.BeforeAll;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.jdbc.core.JdbcTemplate;

import java.sql.SQLException;

import javax.sql.DataSource;

/** The outbox, the inbox and Druid's wall on PostgreSQL. */
@NeedsDatabase
class EventsTest implements EventCases, WallCases {
    private static final PGSimpleDataSource DATABASE = Databases.empty();

    @BeforeAll
    static void install() throws SQLException {
        ConcordatSchema.apply(DATABASE);
        new JdbcTemplate(DATABASE).execute("CREATE TABLE note (id text)");
    }

    @Override
    public DataSource database() {
        return DATABASE;
    }

    @Override
    public String jdbcUrl() {
        return DATABASE.getUrl()
                + (DATABASE.getUrl().contains("?") ? "&" : "?")
                + "user="
                + DATABASE.getUser();
    }
}
