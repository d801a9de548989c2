package concordat.internal.client;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Cut;
import concordat.TransactionException;
import concordat.internal.client.Exchange.Message;
import concordat.internal.events.Outages;
import concordat.internal.shared.Requests.Response;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** Sends the requests of `Client.cut`. */
public final class Cuts {
    /** A request waits up to 10 s for its turn, and up to 2 s for the participants. */
    private static final Duration OPENING = Duration.ofSeconds(15);

    private static final Duration CONFIRMATION = Duration.ofSeconds(7);

    /** After this time the hold has ended without the request. */
    private static final Duration RELEASE = Duration.ofSeconds(3);

    private Cuts() {}

    /** Returns the function's value from the first cut that is confirmed. */
    public static <T, E extends Exception> T run(
            Exchange.Group group, String body, int attempts, Cut.Work<T, E> work) throws E {
        Message opening = new Message("POST", "", "/v1/cuts", body, 0, OPENING);
        for (int attempt = 1; ; attempt++) {
            if (Thread.currentThread().isInterrupted()) {
                throw group.exceptions().cut().apply("unavailable", "the thread was interrupted");
            }
            Response response = request(group, opening);
            if (response.status() / 100 == 2) {
                Cut cut = read(response.body());
                T value = releasingOnFailure(group, cut, work);
                response = end(group, cut);
                if (response.status() / 100 == 2) {
                    return value;
                }
            }
            if (response.status() != 409 || attempt == attempts) {
                String code = response.code().isEmpty() ? "unavailable" : response.code();
                throw Outages.markBy(
                        response, group.exceptions().cut().apply(code, response.detail()));
            }
            group.exchange().backoff(attempt + 1).join();
        }
    }

    private static <T, E extends Exception> T releasingOnFailure(
            Exchange.Group group, Cut cut, Cut.Work<T, E> work) throws E {
        try {
            return work.run(cut);
        } catch (Throwable e) {
            end(group.within(RELEASE), cut);
            throw e;
        }
    }

    /** An interrupt during the work does not keep the hold. */
    private static Response end(Exchange.Group group, Cut cut) {
        boolean wasInterrupted = Thread.interrupted();
        Message ending = new Message("DELETE", "", "/v1/cuts/" + cut.id(), null, 0, CONFIRMATION);
        Response response = request(wasInterrupted ? group.within(RELEASE) : group, ending);
        if (wasInterrupted) {
            Thread.currentThread().interrupt();
        }
        return response;
    }

    private static Response request(Exchange.Group group, Message message) {
        try {
            return group.exchange().request(message, answer -> answer.body().has("cut"));
        } catch (TransactionException e) {
            return Response.none(e.reason(), true);
        }
    }

    private static Cut read(JsonNode body) {
        List<String> sagas = new ArrayList<>();
        body.path("sagas").forEach(xid -> sagas.add(xid.asText()));
        return new Cut(body.path("cut").asText(), sagas, body.path("restored").asBoolean());
    }
}
