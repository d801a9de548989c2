package concordat.internal.participant;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Reply;
import concordat.internal.participant.Batches.Parsed;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Replies;

import java.io.IOException;
import java.io.InputStream;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;

/**
 * Checks the path, the secret and the body of an HTTP request, and passes it on as a call.
 * `batches` is null if the service takes none. Thread-safe.
 */
public record Routes(
        Secrets secrets, Identity identity, Facts facts, Dispatcher dispatcher, Batches batches) {
    private static final int MOST_BYTES = 1 << 20;
    private static final Reply NO_PATH = Replies.refusal(404, "no such path");
    private static final Reply WRONG_METHOD = Replies.refusal(405, "another method is needed");
    private static final Reply NO_JSON = Replies.refusal(400, "the body is no JSON");
    private static final Reply NO_CALL =
            Replies.refusal(
                    400,
                    "the body is no JSON object, lacks operation or epoch, or "
                            + "names another operation than the path");

    private record Route(String xid, int branch, String operation) {
        /** Returns null for an unknown path. */
        static Route of(String path) {
            Matcher parts = Call.ROUTE.matcher(path);
            if (!parts.matches() || Integer.parseInt(parts.group(2)) > 65535) {
                return null;
            }
            String operation =
                    parts.group(3) == null ? "status" : parts.group(3).replace("ballots/", "");
            return new Route(parts.group(1), Integer.parseInt(parts.group(2)), operation);
        }

        String method() {
            return operation.equals("status") ? "GET" : "POST";
        }

        boolean isOrder() {
            return Call.ORDERS.contains(operation);
        }
    }

    public Reply serve(String method, String path, UnaryOperator<String> header, InputStream body) {
        boolean isBatch = batches != null && Batches.isBatch(method, path);
        boolean isFacts = Facts.areAskedFor(method, path);
        Route route = Route.of(path);
        if (!isBatch && !isFacts && (route == null || !method.equals(route.method()))) {
            return route == null ? NO_PATH : WRONG_METHOD;
        }
        try {
            if ((isBatch || isFacts || route.isOrder())
                    && !secrets.accept(header.apply("Authorization"))) {
                return Replies.refusal(401, "the secret is missing or wrong");
            }
            if (isFacts) {
                return facts.answer(header.apply("Concordat-Probe"));
            }
            byte[] text = body.readNBytes(MOST_BYTES + 1);
            if (text.length > MOST_BYTES) {
                return Replies.refusal(413, "the body has more than " + MOST_BYTES + " bytes");
            }
            Optional<Reply> rejection = identity.rejection(header.apply(Identity.HEADER));
            if (rejection.isPresent()) {
                return rejection.get();
            }
            if (isBatch) {
                return batches.serve(parse(text), Routes::parseBatched);
            }
            Parsed parsed = callOf(route, header, parse(text));
            return parsed.call() == null ? parsed.rejection() : dispatcher.answer(parsed.call());
        } catch (JsonProcessingException e) {
            return NO_JSON;
        } catch (IOException e) {
            return Replies.refusal(500, Failure.of(e).reason());
        }
    }

    private static Parsed parseBatched(String path, UnaryOperator<String> header, byte[] text) {
        Route route = Route.of(path);
        if (route == null || !route.method().equals("POST")) {
            return new Parsed(null, route == null ? NO_PATH : WRONG_METHOD);
        }
        try {
            return callOf(route, header, parse(text));
        } catch (IOException e) {
            return new Parsed(null, NO_JSON);
        }
    }

    private static JsonNode parse(byte[] text) throws IOException {
        return text.length == 0 ? Json.object() : Json.MAPPER.readTree(text);
    }

    private static Parsed callOf(Route route, UnaryOperator<String> header, JsonNode members) {
        if (!(members instanceof ObjectNode body) || !fits(route, body)) {
            return new Parsed(null, NO_CALL);
        }
        return new Parsed(
                Call.of(route.operation(), route.xid(), route.branch(), body, header), null);
    }

    private static boolean fits(Route route, ObjectNode body) {
        return !route.isOrder()
                || (body.path("operation").asText().equals(route.operation())
                        && body.path("epoch").canConvertToExactIntegral());
    }
}
