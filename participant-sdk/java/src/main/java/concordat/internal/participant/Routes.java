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
import java.util.regex.Pattern;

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

    private static final Pattern BRANCH =
            Pattern.compile(".*/([A-Za-z0-9._-]{1,64})/(0|[1-9][0-9]{0,4})");

    /** `xid` is null unless the route is for one branch. */
    private record Target(Route route, String xid, int branch) {
        /** Returns null for an unknown path. The application may have removed its prefix. */
        static Target of(String method, String path, boolean takesBatches) {
            for (Route route : Route.values()) {
                if (!path.endsWith(route.path()) || (route == Route.BATCH && !takesBatches)) {
                    continue;
                }
                String rest = path.substring(0, path.length() - route.path().length());
                if (route.isOfBranch()) {
                    Matcher parts = BRANCH.matcher(rest);
                    if (parts.matches() && Integer.parseInt(parts.group(2)) <= 65535) {
                        return new Target(route, parts.group(1), Integer.parseInt(parts.group(2)));
                    }
                } else if (method.equals(route.method())
                        && (rest.isEmpty() || rest.endsWith("/branches"))) {
                    return new Target(route, null, 0);
                }
            }
            return null;
        }
    }

    public Reply serve(String method, String path, UnaryOperator<String> header, InputStream body) {
        Target target = Target.of(method, path, batches != null);
        if (target == null || !method.equals(target.route().method())) {
            return target == null ? NO_PATH : WRONG_METHOD;
        }
        Route route = target.route();
        try {
            Optional<Reply> refusal =
                    route.needsSecret() ? secrets.rejection(header) : Optional.empty();
            if (refusal.isPresent()) {
                return refusal.get();
            }
            if (route == Route.FACTS) {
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
            if (route == Route.BATCH) {
                return batches.serve(parse(text), Routes::parseBatched);
            }
            Parsed parsed = callOf(target, header, parse(text));
            return parsed.call() == null ? parsed.rejection() : dispatcher.answer(parsed.call());
        } catch (JsonProcessingException e) {
            return NO_JSON;
        } catch (IOException e) {
            return Replies.refusal(500, Failure.of(e).reason());
        }
    }

    private static Parsed parseBatched(String path, UnaryOperator<String> header, byte[] text) {
        Target target = Target.of("POST", path, false);
        if (target == null || !target.route().method().equals("POST")) {
            return new Parsed(null, target == null ? NO_PATH : WRONG_METHOD);
        }
        try {
            return callOf(target, header, parse(text));
        } catch (IOException e) {
            return new Parsed(null, NO_JSON);
        }
    }

    private static JsonNode parse(byte[] text) throws IOException {
        return text.length == 0 ? Json.object() : Json.MAPPER.readTree(text);
    }

    private static Parsed callOf(Target target, UnaryOperator<String> header, JsonNode members) {
        if (!(members instanceof ObjectNode body) || !fits(target.route(), body)) {
            return new Parsed(null, NO_CALL);
        }
        return new Parsed(
                Call.of(target.route().operation(), target.xid(), target.branch(), body, header),
                null);
    }

    private static boolean fits(Route route, ObjectNode body) {
        return !route.needsSecret()
                || (body.path("operation").asText().equals(route.operation())
                        && body.path("epoch").canConvertToExactIntegral());
    }
}
