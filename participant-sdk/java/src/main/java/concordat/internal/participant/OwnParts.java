package concordat.internal.participant;

import concordat.internal.shared.Call;

import java.time.Duration;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/** The parts that this process has prepared, and whose decision it fetches. Thread-safe. */
public final class OwnParts {
    /** The age at which recovery asks for a decision, and its pause between two questions. */
    public static final Duration PAUSE = Duration.ofMillis(250);

    private static final int MOST_PARTS = 10_000;

    private final Map<String, Long> preparedAt = new ConcurrentHashMap<>();

    public void add(Call call) {
        if (preparedAt.size() < MOST_PARTS) {
            preparedAt.put(call.key(), System.nanoTime());
        }
    }

    boolean has(String key) {
        return preparedAt.containsKey(key);
    }

    public void remove(String key) {
        preparedAt.remove(key);
    }

    /** Returns the keys of the parts that are old enough. */
    public Set<String> due() {
        long now = System.nanoTime();
        return preparedAt.entrySet().stream()
                .filter(one -> now - one.getValue() >= PAUSE.toNanos())
                .map(Map.Entry::getKey)
                .collect(Collectors.toCollection(HashSet::new));
    }
}
