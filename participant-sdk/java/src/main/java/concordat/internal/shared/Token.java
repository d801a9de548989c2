package concordat.internal.shared;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The bearer token for coordinators: a fixed text, or the content of a file that others replace. A
 * file that is missing or empty leaves the earlier token in use, and is logged once. Thread-safe.
 */
public final class Token {
    private static final Pattern FIRST_WORD = Pattern.compile("\\x{feff}?\\s*([!-~]+)(?:\\s|\\z)");

    private final Path file;
    private String text;
    private long readAgainAt = System.nanoTime();
    private boolean hasWarned;

    /** The text counts until the file has been read. Both may be null. */
    public Token(String text, Path file) {
        this.text = text == null || text.isBlank() ? null : text.strip();
        this.file = file;
    }

    /** Returns the header Authorization. It reads the file at most once a second. */
    synchronized Optional<String> authorization() {
        if (file != null && System.nanoTime() - readAgainAt >= 0) {
            readAgainAt = System.nanoTime() + TimeUnit.SECONDS.toNanos(1);
            read();
        }
        return Optional.ofNullable(text).map(token -> "Bearer " + token);
    }

    private void read() {
        try {
            Matcher word = FIRST_WORD.matcher(Files.readString(file));
            if (!word.lookingAt()) {
                throw new IOException("it has no token in ASCII");
            }
            text = word.group(1);
            hasWarned = false;
        } catch (IOException e) {
            if (!hasWarned) {
                String line = "the token file cannot be read, so any earlier token stays in use: ";
                Log.LOG.log(Level.WARNING, line + file + ": " + e);
            }
            hasWarned = true;
        }
    }
}
