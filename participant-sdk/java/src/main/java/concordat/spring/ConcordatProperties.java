package concordat.spring;

import concordat.Tls;

import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.List;

import javax.net.ssl.SSLContext;

/** The settings concordat.*; see the options of {@link concordat.Participants.Builder}. */
@ConfigurationProperties("concordat")
record ConcordatProperties(
        @DefaultValue List<String> coordinators,
        String url,
        String secretFile,
        String token,
        String caFile,
        @DefaultValue("8") int maxPrepares,
        @DefaultValue("5s") Duration grace) {
    Path secrets() {
        return secretFile == null || secretFile.isEmpty() ? null : Path.of(secretFile);
    }

    /** Null where Java's own authorities are trusted. */
    SSLContext tls() throws IOException, GeneralSecurityException {
        return caFile == null || caFile.isEmpty() ? null : Tls.trusting(Path.of(caFile));
    }
}
