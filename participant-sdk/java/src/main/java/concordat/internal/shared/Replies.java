package concordat.internal.shared;

import concordat.Reply;
import concordat.TryLater;

import java.time.Duration;

/** Builds and reads the answers to calls of a coordinator. */
public final class Replies {
    /** The prepare goes on, and its repetition gets the vote. */
    public static final Reply STILL_PREPARING =
            new Reply(
                    503, "{\"status\": 503, \"retry_after_ms\": 0, \"reason\": \"still running\"}");

    private Replies() {}

    /** Takes the status from an answer of the SQL functions. */
    public static Reply of(String body) {
        return new Reply(Json.parse(body).path("status").asInt(200), body);
    }

    /** `result` is the JSON of the work's result, or null. */
    public static Reply committed(String result) {
        return success("\"outcome\": \"committed\"", result);
    }

    public static Reply yes(String result) {
        return success("\"vote\": \"yes\"", result);
    }

    private static Reply success(String member, String result) {
        String more = result == null ? "" : ", \"result\": " + result;
        return new Reply(200, "{\"status\": 200, " + member + more + "}");
    }

    public static Reply refusal(int status, String reason) {
        return new Reply(
                status, Json.object().put("status", status).put("reason", reason).toString());
    }

    /** Nothing was done, and the call may come again after the delay. */
    public static Reply later(TryLater request) {
        return later(request.delay(), Failure.of(request).reason());
    }

    public static Reply later(Duration delay, String reason) {
        return new Reply(
                503,
                Json.object()
                        .put("status", 503)
                        .put("retry_after_ms", Math.max(1, delay.toMillis()))
                        .put("reason", reason)
                        .toString());
    }

    public static String member(Reply reply, String name) {
        return Json.parse(reply.body()).path(name).asText();
    }

    /** Returns true for a vote of no and for an aborted outcome. */
    public static boolean isAborted(Reply reply) {
        return member(reply, "vote").equals("no") || member(reply, "outcome").equals("aborted");
    }
}
