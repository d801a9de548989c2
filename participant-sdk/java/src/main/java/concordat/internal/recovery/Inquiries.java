package concordat.internal.recovery;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;

import concordat.internal.participant.Dialect;
import concordat.internal.participant.Dialects;
import concordat.internal.participant.Functions;
import concordat.internal.participant.Identity;
import concordat.internal.participant.Metrics;
import concordat.internal.shared.Call;
import concordat.internal.shared.Json;
import concordat.internal.shared.Requests;
import concordat.internal.shared.Requests.Response;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Finds the outcomes of branches in doubt during one poll of recovery: from a coordinator, from
 * another participant, or by a ballot. One thread uses it.
 */
final class Inquiries {
    private static final Map<String, String> OPERATIONS =
            Map.of("committed", "commit", "aborted", "abort");

    /** The group was restored from a backup, or may have forgotten the transaction. */
    private static final String UNKNOWN = "unknown";

    private static final String SILENT = "silent";
    private static final Pattern STAMP_PATH = Pattern.compile("/v1/g/[^/]+$");

    /** `operation` is commit or abort. `source` is a label of concordat_branch_recovered_total. */
    record Decision(String operation, String source) {}

    private final RecoverySettings settings;
    private final Requests requests;
    private final Dialects dialects;
    private final Functions functions;
    private final Metrics metrics;
    private final Set<String> silentHosts = new HashSet<>();
    private final List<String> silentPeers = new ArrayList<>();

    Inquiries(RecoverySettings settings, Dialects dialects, Functions functions, Metrics metrics) {
        this.settings = settings;
        this.requests = settings.requests();
        this.dialects = dialects;
        this.functions = functions;
        this.metrics = metrics;
    }

    /**
     * Sends the request unless the host has been silent in this poll. Many branches in doubt would
     * otherwise wait for it one after the other.
     */
    Response request(String base, Supplier<Response> send) {
        String host = STAMP_PATH.matcher(base).replaceFirst("");
        if (silentHosts.contains(host)) {
            return Response.none(host + " does not answer", false);
        }
        Response response = send.get();
        if (response.status() == 0) {
            silentHosts.add(host);
        }
        return response;
    }

    private static Optional<Decision> decision(String outcome, String source) {
        return Optional.ofNullable(OPERATIONS.get(outcome))
                .map(operation -> new Decision(operation, source));
    }

    /** Returns the base URLs that did not answer about the latest branch. */
    List<String> silentPeers() {
        return List.copyOf(silentPeers);
    }

    /** `branch` is an element of the list of branches in doubt. */
    Optional<Decision> decisionFor(JsonNode branch) throws Exception {
        silentPeers.clear();
        Call call = Call.inDoubt(branch);
        long ageMs = branch.path("age_ms").asLong();
        String known =
                branch.hasNonNull("outcome")
                        ? branch.path("outcome").asText()
                        : inquire(call, ageMs, false);
        if (call.body().isEmpty() && !branch.hasNonNull("outcome")) {
            // Joined work that has not voted cannot be part of a commit.
            return known.equals("aborted") ? decision(known, "coordinator") : Optional.empty();
        } else if (!known.equals(UNKNOWN) && !known.equals(SILENT)) {
            return decision(known, "coordinator");
        }
        boolean allAnswer = true;
        for (JsonNode peer : call.body().path("participants")) {
            String state = stateAt(peer, call);
            if (OPERATIONS.containsKey(state)) {
                return decision(state, "peers");
            }
            if (state.isEmpty() && !peer.path("base_url").asText().isEmpty()) {
                silentPeers.add(peer.path("base_url").asText());
            }
            allAnswer &= !state.isEmpty();
        }
        if (call.body().path("protocol").asText().equals("3pc")) {
            return decision(ballot(call, ageMs), "ballot");
        }
        return known.equals(UNKNOWN) && allAnswer
                ? decision(inquire(call, ageMs, true), "coordinator")
                : Optional.empty();
    }

    private static Map<String, String> databaseOf(JsonNode peer) {
        return Identity.headerOf(peer.path("database").asText(""));
    }

    private String stateAt(JsonNode peer, Call call) {
        String base = peer.path("base_url").asText().replaceFirst("/+$", "");
        if (base.isEmpty()) { // a step on hold has a peer without an address
            return "";
        }
        String url = base + "/v1/branches/" + call.xid() + "/" + peer.path("branch").asInt();
        Map<String, String> headers = new HashMap<>(databaseOf(peer));
        headers.put("Concordat-Capability", call.body().path("capability").asText());
        return request(base, () -> requests.participant("GET", url, headers, null))
                .body()
                .path("state")
                .asText();
    }

    /**
     * The group may have moved to the configured nodes. Only a stamp keeps another group there from
     * answering.
     */
    private List<String> coordinatorsOf(Call call) {
        List<String> named = new ArrayList<>();
        call.body().path("coordinators").forEach(one -> named.add(one.asText()));
        if (named.isEmpty()) {
            String use = call.body().path("use").asText("");
            String path = use.isEmpty() ? "" : "/v1/g/" + use.split("[.]", 2)[0];
            return settings.coordinators().stream().map(node -> node + path).toList();
        }
        Matcher stamp = STAMP_PATH.matcher(named.get(0));
        if (stamp.find()) {
            settings.coordinators().forEach(node -> named.add(node + stamp.group()));
        }
        return named.stream().distinct().toList();
    }

    /** The age keeps the group from presuming the abort of a transaction that it has forgotten. */
    private static Map<String, String> ageHeader(long ageMs) {
        return Map.of("Concordat-Branch-Age", Long.toString(Math.max(0, ageMs / 1000)));
    }

    /** Returns committed, aborted, undecided, unknown or silent. */
    private String inquire(Call call, long ageMs, boolean peersAreUndecided) {
        String name =
                call.body()
                        .path("participant")
                        .asText(functions.names().stream().findFirst().orElse(""));
        Map<String, String> headers = new HashMap<>(ageHeader(ageMs));
        if (!call.body().isEmpty()) {
            headers.put("Concordat-Branch", call.branch() + " " + name);
        }
        if (peersAreUndecided) {
            headers.put("Concordat-Peers", "undecided");
        }
        metrics.inquiries.increment();
        String known = SILENT;
        for (String node : coordinatorsOf(call)) {
            Response response =
                    request(
                            node,
                            () ->
                                    requests.coordinator(
                                            "GET",
                                            node + "/v1/inquiry/" + call.xid(),
                                            headers,
                                            null));
            if (response.status() == 200 || response.status() == 202) {
                return response.body().path("outcome").asText("undecided");
            } else if (response.status() == 404) {
                known = UNKNOWN;
            }
        }
        return known;
    }

    /**
     * Carries the messages of one ballot, whose decisions the database makes. Returns the outcome,
     * or an empty text.
     */
    private String ballot(Call call, long ageMs) throws Exception {
        Dialect database = dialects.connect();
        long overdueMs = ageMs - settings.grace().toMillis();
        JsonNode round = database.propose(call, (int) Math.min(overdueMs, Integer.MAX_VALUE));
        if (round.has("requests")) {
            metrics.ballots.increment();
        }
        while (round.has("requests")) {
            ArrayNode answers = Json.array();
            for (JsonNode message : round.path("requests")) {
                deliver(message, call, ageHeader(ageMs))
                        .ifPresent(answer ->
                                answers.addObject()
                                        .put("acceptor", message.path("acceptor").asInt())
                                        .set("answer", answer));
            }
            round = database.tally(call, round.path("ballot").asText(), answers);
        }
        return round.path("outcome").asText();
    }

    /** A message without a base URL is for the group. Only that one gets the token. */
    private Optional<JsonNode> deliver(JsonNode message, Call call, Map<String, String> age) {
        boolean isForPeer = message.has("base_url");
        String body = message.path("body").asText();
        for (String base :
                isForPeer ? List.of(message.path("base_url").asText()) : coordinatorsOf(call)) {
            String url = base + message.path("path").asText();
            Response response =
                    request(
                            base,
                            () ->
                                    isForPeer
                                            ? requests.participant(
                                                    "POST", url, databaseOf(message), body)
                                            : requests.coordinator("POST", url, age, body));
            if (response.status() == 200) {
                return Optional.of(response.body());
            }
        }
        return Optional.empty();
    }
}
