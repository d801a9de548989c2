package concordat;

import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.shared.Json;

import java.time.Duration;
import java.util.List;

/**
 * The options of {@link Client#cut}.
 *
 * @param participants registered names, or none for all participants
 * @param limit how long commits may be held, at most 2 s, or null for 500 ms. After that the cut is
 *     broken
 * @param attempts the number of cuts that are tried
 */
public record CutOptions(List<String> participants, Duration limit, int attempts) {
    /**
     * Copies the names.
     *
     * @throws IllegalArgumentException attempts is less than 1
     */
    public CutOptions {
        participants = List.copyOf(participants);
        if (attempts < 1) {
            throw new IllegalArgumentException("attempts must be at least 1");
        }
    }

    /** Returns options with five attempts for these participants, or without names for all. */
    public static CutOptions of(String... participants) {
        return new CutOptions(List.of(participants), null, 5);
    }

    /** Returns a copy with this limit. */
    public CutOptions withLimit(Duration time) {
        return new CutOptions(participants, time, attempts);
    }

    /** Returns a copy with this number of attempts. */
    public CutOptions withAttempts(int count) {
        return new CutOptions(participants, limit, count);
    }

    /** Returns the body that asks for a cut. */
    String opening() {
        ObjectNode body = Json.object();
        if (!participants.isEmpty()) {
            participants.forEach(body.putArray("participants")::add);
        }
        if (limit != null) {
            body.put("limit", limit.toMillis() + "ms");
        }
        return body.toString();
    }
}
