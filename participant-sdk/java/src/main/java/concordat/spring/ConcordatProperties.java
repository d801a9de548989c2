package concordat.spring;

import concordat.Client;
import concordat.Group;
import concordat.Groups;
import concordat.Participants;
import concordat.PayloadCodec;
import concordat.Tls;
import concordat.internal.shared.Doubts;

import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.List;
import java.util.Map;

import javax.net.ssl.SSLContext;
import javax.sql.DataSource;

/** The settings concordat.*; see the options of {@link concordat.Participants.Builder}. */
@ConfigurationProperties("concordat")
record ConcordatProperties(
        @DefaultValue List<String> coordinators,
        @DefaultValue List<Group> groups,
        String url,
        String instanceUrl,
        String secretFile,
        String token,
        String tokenFile,
        String caFile,
        Integer maxPrepares,
        @DefaultValue("64") int maxQueued,
        boolean batches,
        Boolean strict,
        @DefaultValue("900000") int maxPayloadBytes,
        boolean reserveRetryXids,
        Boolean requireOutside,
        @DefaultValue("true") boolean preparedTransactions,
        @DefaultValue List<String> ignoredTables,
        @DefaultValue List<String> metadata,
        @DefaultValue Map<String, String> settings,
        @DefaultValue("5s") Duration grace,
        @DefaultValue("10s") Duration stopTimeout,
        @DefaultValue("30s") Duration deadline,
        @DefaultValue Listener listener) {
    record Listener(@DefaultValue("0") int maxAttempts) {}

    ConcordatProperties {
        Doubts.requireOn("concordat.strict", !Boolean.FALSE.equals(strict));
        Doubts.requireOn("concordat.require-outside", !Boolean.FALSE.equals(requireOutside));
        reserveRetryXids |= strict != null;
        if (listener.maxAttempts < 0) {
            throw new IllegalArgumentException(
                    "concordat.listener.max-attempts must not be negative");
        }
    }

    /** A service without a load balancer registers its own address. An empty URL registers none. */
    @Override
    public String url() {
        return url == null ? instanceUrl : url;
    }

    Participants.Builder builder(DataSource database) {
        return Participants.builder(database)
                .coordinators(coordinators.toArray(String[]::new))
                .groups(groups)
                .url(url())
                .instanceUrl(instanceUrl)
                .secretFile(secretFile == null ? null : Path.of(secretFile))
                .token(token)
                .tokenFile(tokenPath())
                .tls(tls())
                .maxPrepares(maxPrepares == null ? 8 : maxPrepares)
                .maxPreparesByPool(maxPrepares == null)
                .maxQueued(maxQueued)
                .batches(batches)
                .maxPayloadBytes(maxPayloadBytes)
                .preparedTransactions(preparedTransactions)
                .ignoredTables(ignoredTables.toArray(String[]::new))
                .metadata(metadata.toArray(String[]::new))
                .settings(settings)
                .grace(grace)
                .deadline(deadline)
                .stopTimeout(stopTimeout);
    }

    Client.Builder clientBuilder() {
        return Client.builder(coordinators.toArray(String[]::new))
                .token(token)
                .tokenFile(tokenPath())
                .tls(tls())
                .reserveRetryXids(reserveRetryXids)
                .deadline(deadline);
    }

    Groups newGroups(PayloadCodec codec) {
        return new Groups(
                groups,
                client ->
                        client.token(token)
                                .tokenFile(tokenPath())
                                .tls(tls())
                                .deadline(deadline)
                                .reserveRetryXids(reserveRetryXids)
                                .codec(codec));
    }

    private Path tokenPath() {
        return tokenFile == null || tokenFile.isEmpty() ? null : Path.of(tokenFile);
    }

    /** Returns null where Java's own authorities are trusted. */
    private SSLContext tls() {
        try {
            return caFile == null || caFile.isEmpty() ? null : Tls.trusting(Path.of(caFile));
        } catch (IOException | GeneralSecurityException e) {
            throw new IllegalArgumentException("concordat.ca-file cannot be read: " + caFile, e);
        }
    }
}
