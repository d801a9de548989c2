package store;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/**
 * The folder that `scripts/package java` makes when the tests are built, used by a project outside
 * the checkout.
 */
class PackageTest {
    private static final String POM =
            """
            <project xmlns="http://maven.apache.org/POM/4.0.0">
              <modelVersion>4.0.0</modelVersion>
              <groupId>outside</groupId>
              <artifactId>outside</artifactId>
              <version>1</version>
              <dependencies>
                <dependency>
                  <groupId>concordat</groupId>
                  <artifactId>concordat-sdk</artifactId>
                  <version>0.10.0</version>
                </dependency>
              </dependencies>
              <repositories>
                <repository>
                  <id>concordat</id>
                  <url>file:///path/to/packages/maven</url>
                </repository>
              </repositories>
            </project>
            """;

    /**
     * Maven keeps what it has downloaded of a version, so it gets a cache of its own. Everything
     * else comes from the user's.
     */
    private static final String SETTINGS =
            """
            <settings>
              <localRepository>%s</localRepository>
              <mirrors>
                <mirror>
                  <id>cache</id>
                  <mirrorOf>central</mirrorOf>
                  <url>file://%s/.m2/repository</url>
                </mirror>
              </mirrors>
            </settings>
            """;

    private static final String PROGRAM =
            """
            public class Main {
                public static void main(String[] args) {
                    try {
                        concordat.Client.builder("http://127.0.0.1:1").deadline(java.time.Duration.ofSeconds(10))
                                .build().submit("x", new concordat.Submission());
                    } catch (concordat.NotBegun e) {
                        System.out.println("not begun");
                    }
                    Class<?>[] type = {javax.sql.DataSource.class};
                    Object down = java.lang.reflect.Proxy.newProxyInstance(Main.class.getClassLoader(), type,
                            (proxy, method, values) -> { throw new java.sql.SQLException("down"); });
                    var service = concordat.Participants.builder((javax.sql.DataSource) down).build();
                    System.out.println(service.problem().isPresent());
                    System.out.println(concordat.ConcordatSchema.sql().contains("concordat_ready"));
                }
            }
            """;

    @Test
    void itNeedsNothingButJackson(@TempDir Path folder) throws IOException, InterruptedException {
        String packages = Path.of(System.getenv("PACKAGES")).toUri().toString();
        Files.writeString(
                folder.resolve("pom.xml"), POM.replace("file:///path/to/packages/", packages));
        Files.writeString(
                folder.resolve("settings.xml"),
                SETTINGS.formatted(folder.resolve("cache"), System.getProperty("user.home")));
        Files.writeString(folder.resolve("Main.java"), PROGRAM);
        run(
                folder,
                "mvn",
                "-q",
                "-B",
                "-s",
                "settings.xml",
                "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies",
                "-DoutputDirectory=lib");
        assertThat(folder.resolve("lib").toFile().list())
                .hasSize(4)
                .contains("concordat-sdk-0.10.0.jar");
        assertThat(
                        run(
                                folder,
                                "java",
                                "-XX:TieredStopAtLevel=1",
                                "-XX:+UseSerialGC",
                                "-cp",
                                "lib/*",
                                "Main.java"))
                .isEqualTo("not begun\ntrue\ntrue\n");
    }

    private static String run(Path folder, String... command)
            throws IOException, InterruptedException {
        Path output = Files.createTempFile(folder, "output", "");
        Process process =
                new ProcessBuilder(command)
                        .directory(folder.toFile())
                        .redirectErrorStream(true)
                        .redirectOutput(output.toFile())
                        .start();
        assertThat(process.waitFor(300, TimeUnit.SECONDS)).isTrue();
        assertThat(process.exitValue()).as(Files.readString(output)).isZero();
        return Files.readString(output);
    }
}
