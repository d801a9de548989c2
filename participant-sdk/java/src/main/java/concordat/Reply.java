package concordat;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;

/** The answer to a call of a coordinator: an HTTP status and a JSON text. */
public record Reply(int status, String body) {
    static Reply refusal(int status, String reason) {
        return new Reply(
                status,
                JsonNodeFactory.instance
                        .objectNode()
                        .put("status", status)
                        .put("reason", reason)
                        .toString());
    }

    /** Nothing was done, and the call may come again soon. */
    static Reply later(String reason) {
        return new Reply(
                503,
                JsonNodeFactory.instance
                        .objectNode()
                        .put("status", 503)
                        .put("retry_after_ms", 50)
                        .put("reason", reason)
                        .toString());
    }
}
