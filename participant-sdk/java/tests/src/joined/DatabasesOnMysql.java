package joined;

import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

import java.util.List;
import java.util.stream.Stream;

/** The same on MySQL. tests/languages/test_java_mysql.py gives it the server. */
class DatabasesOnMysql extends DatabasesTest {
    private static final List<String> URLS =
            Stream.of("master", "archive", "undeclared").map(DatabasesOnMysql::create).toList();

    private static String create(String key) {
        String template = System.getenv("MYSQL_URL");
        new JdbcTemplate(new DriverManagerDataSource(template.formatted("shop", "owner")))
                .execute("CREATE DATABASE routed_" + key);
        String url = template.formatted("routed_" + key, "owner");
        Cluster.withPurses(new DriverManagerDataSource(url));
        return url;
    }

    @Override
    List<String> urls() {
        return URLS;
    }
}
