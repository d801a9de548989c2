package concordat.spring;

import concordat.Client;
import concordat.Group;
import concordat.Groups;
import concordat.Participants;
import concordat.PayloadCodec;
import concordat.Tls;

import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.List;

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
        boolean strict,
        @DefaultValue("900000") int maxPayloadBytes,
        boolean reserveRetryXids,
        boolean requireOutside,
        @DefaultValue("true") boolean preparedTransactions,
        @DefaultValue List<String> ignoredTables,
        @DefaultValue("5s") Duration grace,
        @DefaultValue("10s") Duration stopTimeout,
        @DefaultValue("30s") Duration deadline) {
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
                .strict(strict)
                .maxPayloadBytes(maxPayloadBytes)
                .preparedTransactions(preparedTransactions)
                .ignoredTables(ignoredTables.toArray(String[]::new))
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
                .requireOutside(requireOutside)
                .strict(strict)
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
                                .requireOutside(requireOutside)
                                .strict(strict)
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
