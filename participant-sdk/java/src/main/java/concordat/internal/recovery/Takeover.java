package concordat.internal.recovery;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;
import concordat.internal.shared.Requests;
import concordat.internal.shared.Requests.Response;

import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Map;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/**
 * For replicas without a load balancer, of which only one is registered. It registers this replica
 * when the registered one is gone. One thread uses it.
 */
final class Takeover {
    /** The audit trail records each forbidden request. */
    private static final int POLLS_AFTER_REFUSAL = 600;

    /** What an operator may have set. A registration without them would restore the defaults. */
    private static final List<String> KEPT =
            List.of("tls_name", "call_timeout", "max_concurrent_calls");

    private final String name;
    private final String url;
    private final List<String> coordinators;
    private final Requests requests;
    private int pollsLeft;

    Takeover(String name, String url, List<String> coordinators, Requests requests) {
        this.name = name;
        this.url = url;
        this.coordinators = coordinators;
        this.requests = requests;
    }

    /** Call it once in each poll, with the arguments of {@link Registration#attempt}. */
    void poll(BiFunction<String, Supplier<Response>, Response> send, Map<String, String> headers) {
        if (pollsLeft > 0) {
            pollsLeft--;
            return;
        }
        for (String coordinator : coordinators) {
            String entry = coordinator + "/v1/participants/" + name;
            Response known =
                    send.apply(
                            coordinator,
                            () ->
                                    requests.coordinator(
                                            "GET", entry + "?health=true", Map.of(), null));
            if (known.status() == 403) {
                pollsLeft = POLLS_AFTER_REFUSAL;
                throw new Failure.Explained(
                        "this replica cannot see when the registered one is gone: give its token "
                                + "the role client, or set url to a load balancer");
            } else if (known.status() == 200) {
                if (isGone(known.body())) {
                    replace(entry, known.body(), headers);
                }
                return;
            }
        }
    }

    /**
     * The leader's health stays `silent` until its next call, also if another replica has just
     * taken over. So this replica asks too, and any response counts.
     */
    private boolean isGone(JsonNode known) {
        String other = known.path("base_url").asText().replaceFirst("/+$", "");
        return known.at("/health/state").asText().equals("silent")
                && !other.equals(url)
                && !known.has("plain")
                && requests.participant("GET", other + "/v1/branches/", Map.of(), null).status()
                        == 0;
    }

    private void replace(String entry, JsonNode known, Map<String, String> headers) {
        ObjectNode definition = Json.object().put("base_url", url);
        KEPT.stream().filter(known::has).forEach(key -> definition.set(key, known.get(key)));
        Response response = requests.register(entry, headers, definition.toString());
        if (response.status() / 100 != 2) {
            throw new Failure.Explained("this replica cannot take over: " + response.detail());
        }
        Log.LOG.log(
                Level.INFO,
                name
                        + ": "
                        + known.path("base_url").asText()
                        + " is silent, so "
                        + url
                        + " takes over");
    }
}
