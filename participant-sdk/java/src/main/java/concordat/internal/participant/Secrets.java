package concordat.internal.participant;

import concordat.internal.shared.Failure;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.List;
import java.util.Optional;

/**
 * The file with the secrets of a participant. It is read for each call, because secrets are
 * replaced. `file` is null without one.
 */
public record Secrets(Path file) {
    private static final String REMEDY =
            ": write the output of `concordat participant secret NAME --group-secret-file FILE` into a file, "
                    + "and set it as the secret file";

    /** Returns true if the header Authorization has one of the secrets. */
    boolean accept(String authorization) throws IOException {
        if (file == null) {
            return true;
        }
        byte[] shown = String.valueOf(authorization).getBytes(StandardCharsets.UTF_8);
        boolean isAccepted = false;
        for (String secret : read()) {
            isAccepted |=
                    MessageDigest.isEqual(
                            ("Bearer " + secret).getBytes(StandardCharsets.UTF_8), shown);
        }
        return isAccepted;
    }

    /** Returns no secret without a file. */
    public List<String> all() throws IOException {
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
