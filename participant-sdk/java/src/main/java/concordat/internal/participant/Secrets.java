package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Reply;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Replies;
import concordat.internal.shared.Requests;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.UnaryOperator;

/**
 * The secrets by which a service knows its coordinators. With a file, only that counts. It is read
 * for each call, because secrets are replaced. Without one, the registrations bring the secrets
 * that the cluster has drawn. Thread-safe.
 */
public final class Secrets {
    private static final int MOST_DRAWN = 256; // of one registration
    private static final Reply WRONG = Replies.refusal(401, "the secret is missing or wrong");
    private static final Reply NONE_YET =
            Replies.later(
                    Duration.ofMillis(250),
                    "the service has no secret from its cluster yet, and no secret-file");
    private static final String REMEDY =
            ": write the output of `concordat participant secret NAME --group-secret-file FILE` into a file, "
                    + "and set it as the secret file";

    /** The secrets of one registration, one for each shard. One thread calls take(). */
    public static final class Drawn {
        private volatile List<String> secrets = List.of();

        private Drawn() {}

        /** Reads a node's answer. A failure only adds secrets, because a shard may be down. */
        public void take(Requests.Response answer) {
            Set<String> all = new LinkedHashSet<>();
            for (JsonNode secret : answer.body().path("secrets")) {
                if (secret.isTextual() && !secret.asText().isEmpty()) {
                    all.add(secret.asText());
                }
            }
            if (all.isEmpty() || answer.status() / 100 != 2) {
                all.addAll(secrets);
            }
            secrets = all.stream().limit(MOST_DRAWN).toList();
        }

        public boolean isEmpty() {
            return secrets.isEmpty();
        }
    }

    private final Path file;
    private final List<Drawn> drawn = new CopyOnWriteArrayList<>();

    /** `file` is null without one. */
    public Secrets(Path file) {
        this.file = file;
    }

    public boolean hasFile() {
        return file != null;
    }

    /** Returns the list that a new registration fills. */
    public Drawn addRegistration() {
        Drawn one = new Drawn();
        drawn.add(one);
        return one;
    }

    /** Returns the answer to a request that shows none of the secrets. */
    public Optional<Reply> rejection(UnaryOperator<String> header) throws IOException {
        if (hasFile()) {
            return compare(read(), "Bearer ", header.apply("Authorization"));
        }
        List<String> all = drawn.stream().flatMap(one -> one.secrets.stream()).toList();
        return all.isEmpty() ? Optional.of(NONE_YET) : compare(all, "", header.apply(Call.SECRET));
    }

    private static Optional<Reply> compare(List<String> secrets, String prefix, String header) {
        byte[] shown = Objects.toString(header, "").getBytes(StandardCharsets.UTF_8);
        boolean isAccepted = false;
        for (String secret : secrets) {
            isAccepted |=
                    MessageDigest.isEqual(
                            (prefix + secret).getBytes(StandardCharsets.UTF_8), shown);
        }
        return isAccepted ? Optional.empty() : Optional.of(WRONG);
    }

    /** Returns the secrets of the file, or none without one. Only they sign tickets. */
    public List<String> ofFile() throws IOException {
        return file == null ? List.of() : read();
    }

    private List<String> read() throws IOException {
        return Files.readAllLines(file).stream()
                .map(String::strip)
                .filter(line -> !line.isEmpty())
                .toList();
    }

    public Optional<String> problem() {
        if (file == null) {
            return Optional.empty();
        } else if (file.toString().isEmpty()) {
            return Optional.of("the path of the secret file is empty" + REMEDY);
        }
        try {
            return read().isEmpty()
                    ? Optional.of("the secret file " + file + " is empty" + REMEDY)
                    : Optional.empty();
        } catch (IOException e) {
            return Optional.of("the secret file cannot be read: " + Failure.of(e).reason());
        }
    }
}
