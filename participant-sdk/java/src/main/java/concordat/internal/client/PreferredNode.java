package concordat.internal.client;

import concordat.internal.shared.Requests;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;

/** The node at which a client's calls begin. The first is usually the nearest. Thread-safe. */
public final class PreferredNode {
    private static final Duration LONGEST_PROBE = Duration.ofSeconds(7);

    private final Duration returnInterval;
    private final AtomicLong awaySince = new AtomicLong(); // or since the last probe
    private volatile int node;

    public PreferredNode() {
        this(Duration.ofMinutes(1));
    }

    public PreferredNode(Duration returnInterval) {
        this.returnInterval = returnInterval;
    }

    /** Also probes the first node if that is due. No call waits for the answer. */
    int get(Requests requests, List<String> nodes) {
        int current = node;
        long since = awaySince.get();
        long now = System.nanoTime();
        if (current != 0
                && now - since >= returnInterval.toNanos()
                && awaySince.compareAndSet(since, now)) {
            requests.probe(nodes.get(0) + "/healthz", LONGEST_PROBE)
                    .thenAccept(this::returnIfHealthy);
        }
        return current;
    }

    private void returnIfHealthy(Requests.Response health) {
        if (health.status() == 200) {
            node = 0;
        }
    }

    void set(int other) {
        if (node == 0) {
            awaySince.set(System.nanoTime());
        }
        node = other;
    }
}
