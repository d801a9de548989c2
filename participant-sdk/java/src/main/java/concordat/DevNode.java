package concordat;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A real coordinator for tests: `concordatd --dev` on a free port. It ends with this process at the
 * latest. Thread-safe.
 */
public final class DevNode implements AutoCloseable {
    private static final Pattern READY =
            Pattern.compile("concordatd is ready for development on (\\S+)\n");
    private static final int START_SECONDS = 60;
    private static final int STOP_SECONDS = 10;
    private static final String REMEDY =
            "unpack the archive of Concordat's programs or install the wheel concordat-programs, "
                    + "and put concordatd on the PATH or its path in CONCORDATD";

    private final Process process;
    private final RandomAccessFile file; // a full pipe would block the node
    private final String url;
    private final Client client;
    private String finalLog; // null until the node has stopped

    private DevNode(List<String> command) throws IOException {
        Path path = Files.createTempFile("concordatd-", ".log");
        file = new RandomAccessFile(path.toFile(), "r");
        try {
            process =
                    new ProcessBuilder(command)
                            .redirectErrorStream(true)
                            .redirectOutput(path.toFile())
                            .start();
        } catch (IOException e) {
            file.close();
            String why = (e.getCause() == null ? e : e.getCause()).getMessage();
            throw new IllegalStateException(
                    command.get(0) + " cannot be run (" + why + "): " + REMEDY, e);
        } finally {
            Files.delete(path);
        }
        try {
            url = awaitUrl();
        } catch (RuntimeException e) {
            close();
            throw e;
        }
        client = new Client(url);
    }

    /** Runs {@link Builder#start} with the default options. */
    public static DevNode start() {
        return builder().start();
    }

    /** Returns a builder for a node with other options. */
    public static Builder builder() {
        return new Builder();
    }

    /** Returns the node's base URL. */
    public String url() {
        return url;
    }

    /** Returns a client for the node. */
    public Client client() {
        return client;
    }

    /** Returns what the node has logged, also after it has stopped. */
    public synchronized String log() {
        if (finalLog != null) {
            return finalLog;
        }
        try {
            byte[] bytes = new byte[Math.toIntExact(file.length())];
            file.seek(0);
            file.readFully(bytes);
            return new String(bytes, StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Stops the node, which deletes its data. Further calls do nothing. */
    @Override
    public synchronized void close() {
        boolean wasInterrupted = Thread.interrupted();
        try (file) {
            process.destroy(); // also closes the standard input, with which the node ends
            if (!process.waitFor(STOP_SECONDS, TimeUnit.SECONDS)) {
                process.destroyForcibly().waitFor();
            }
            finalLog = log();
        } catch (InterruptedException e) {
            finalLog = "";
            wasInterrupted = true;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private String awaitUrl() {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        try {
            while (end - System.nanoTime() > 0) {
                Matcher ready = READY.matcher(log());
                if (ready.find()) {
                    return ready.group(1);
                } else if (process.waitFor(10, TimeUnit.MILLISECONDS)) {
                    throw failure("has ended with the status " + process.exitValue());
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw failure("was not ready when the thread was interrupted");
        }
        throw failure("is not ready after " + START_SECONDS + " s");
    }

    private IllegalStateException failure(String what) {
        return new IllegalStateException("concordatd " + what + ":\n" + log());
    }

    /** The options of a node. None is needed. */
    public static final class Builder {
        private final Map<String, String> settings =
                new LinkedHashMap<>(Map.of("log.fsync", "false", "node.drain_deadline", "1s"));
        private String program = System.getenv("CONCORDATD");

        private Builder() {}

        /**
         * Sets the path of concordatd. The default is the variable CONCORDATD, or else the PATH.
         */
        public Builder program(Path path) {
            program = path.toAbsolutePath().toString();
            return this;
        }

        /** Changes a setting of the node, such as `transactions.default_timeout`. */
        public Builder setting(String key, String value) {
            settings.put(key, value);
            return this;
        }

        /**
         * Starts the node, and waits until it is ready.
         *
         * @throws IllegalStateException the program is missing, or the node does not start. Then
         *     the message has its log
         */
        public DevNode start() {
            List<String> command = new ArrayList<>();
            command.add(program == null || program.isEmpty() ? "concordatd" : program);
            command.addAll(List.of("--dev", "--until-eof", "--listen", "127.0.0.1:0"));
            settings.forEach((key, value) -> command.add("--set=" + key + "=" + value));
            try {
                return new DevNode(command);
            } catch (IOException e) {
                throw new UncheckedIOException("the node's log cannot be created", e);
            }
        }
    }
}
