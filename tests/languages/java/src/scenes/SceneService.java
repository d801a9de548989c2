package scenes;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;

import concordat.Group;

import org.springframework.jdbc.datasource.DelegatingDataSource;

import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** The scene service that tests/scenes/README.md specifies. One JVM serves all stores. */
public final class SceneService {
    static final ObjectMapper JSON =
            new ObjectMapper()
                    .findAndRegisterModules()
                    .disable(SerializationFeature.WRITE_DATES_AS_TIMESTAMPS);

    record Settings(
            int port,
            String database,
            String participant,
            String[] coordinators,
            List<Group> groups,
            String[] metadata,
            Map<String, String> settings,
            @JsonProperty("instance_url") String instanceUrl,
            @JsonProperty("secret_file") Path secretFile,
            @JsonProperty("token_file") Path tokenFile) {
        Settings {
            metadata = metadata == null ? new String[0] : metadata;
            settings = settings == null ? Map.of() : settings;
        }

        String[] independentEndpoints() {
            return instanceUrl == null ? new String[] {"POST /independent"} : new String[0];
        }

        boolean isPostgres() {
            return database.startsWith("postgres");
        }

        String jdbcUrl() {
            URI url = URI.create(database);
            String login =
                    url.getUserInfo().replace(":", "&allowPublicKeyRetrieval=true&password=");
            return "jdbc:%s://%s:%d%s?user=%s"
                    .formatted(url.getScheme(), url.getHost(), url.getPort(), url.getPath(), login);
        }
    }

    private SceneService() {}

    public static void main(String[] arguments) {
        System.setProperty("sun.net.httpserver.nodelay", "true");
        try {
            for (var store : JSON.readTree(System.getenv("STORES")).properties()) {
                Settings settings = JSON.treeToValue(store.getValue(), Settings.class);
                switch (store.getKey().split("-")[0]) {
                    case "jdbc" -> JdbcStore.start(settings, Store::new, Senders.jdk());
                    // The library cannot copy a pool behind an unknown wrapper.
                    case "pinned" ->
                            JdbcStore.start(
                                    settings,
                                    pool -> new Store(new DelegatingDataSource(pool)),
                                    Senders.feign());
                    case "mybatis" -> JdbcStore.start(settings, MyBatisStore::new, Senders.feign());
                    case "spring" -> SpringStore.start(settings, SpringStore.WithJdbc.class);
                    default -> SpringStore.start(settings, JpaStore.Application.class);
                }
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
    }
}
