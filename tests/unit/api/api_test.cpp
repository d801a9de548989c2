#include "participant-sdk/base/transport/secrets.hpp"
#include "tests/unit/api/api_fixture.hpp"

#include <atomic>
#include <thread>

namespace concordat::api {
namespace {

// A full queue is a 503 at once, with Retry-After, never a request that waits.
TEST_F(ApiTest, refuses_when_the_core_is_full) {
    make_node().full = true;
    const auto result = exchange("POST", "/v1/transactions", submission);
    ASSERT_TRUE(result);
    EXPECT_EQ(result->status, 503);
    EXPECT_TRUE(result->headers.contains("Retry-After"));
    EXPECT_NE(result->body.find("\"overloaded\""), std::string::npos);
}

// While the node is behind with its work it refuses new transactions, and nothing else.
TEST_F(ApiTest, refuses_new_transactions_when_it_is_overloaded) {
    ApiOptions options;
    options.max_busy_transactions = 1;
    const auto admitted = std::make_shared<std::atomic<std::size_t>>(0);
    make_node(options).reply =
        [admitted](const core::ClientRequest& request) -> std::optional<core::Reply> {
        if (std::holds_alternative<core::BeginRequest>(request)) {
            ++*admitted;
        }
        if (std::holds_alternative<core::GetRequest>(request)) {
            return core::TransactionReply{};
        }
        if (std::holds_alternative<core::InquiryRequest>(request)) {
            return core::InquiryReply{};
        }
        return std::nullopt; // neither transactions nor probes get anywhere
    };
    std::vector<std::future<transport::Client::Result>> submitted;
    do {
        submitted.push_back(start_exchange("POST", "/v1/transactions", submission));
        // Each request is refused or admitted before the next one, so only the last is refused.
        while (submitted.back().wait_for(20ms) == std::future_status::timeout &&
               *admitted < submitted.size()) {
        }
    } while (submitted.size() < 50 && *admitted == submitted.size());
    ASSERT_EQ(submitted.back().wait_for(0ms), std::future_status::ready);
    const auto refusal = submitted.back().get();
    ASSERT_TRUE(refusal);
    EXPECT_EQ(refusal->status, 503);
    EXPECT_TRUE(refusal->headers.contains("Retry-After"));
    EXPECT_EQ(outcome("PUT", "/v1/transactions/x", submission), "503 overloaded");
    EXPECT_EQ(node_->api->metrics.refusals(), 2U);
    EXPECT_NE(node_->api->metrics.text().find("refused_total{reason=\"processors\"} 2\n"),
              std::string::npos);
    EXPECT_EQ(outcome("GET", "/v1/transactions/x"), "200 ");
    EXPECT_EQ(outcome("GET", "/v1/inquiry/x"), "202 "); // undecided
}

// A read that waits tells a revoked caller nothing. A change keeps its answer, which names its
// effect.
TEST_F(ApiTest, refuses_a_waiting_read_of_a_revoked_caller) {
    ApiOptions options;
    options.access = AccessTable::parse("token client ann " + transport::digest_of("ann"));
    make_node(options).reply = [&](const core::ClientRequest&) -> core::Reply {
        node_->api->replace_access(AccessTable::parse(""));
        core::TransactionReply reply;
        reply.view.state = core::TransactionState::committed;
        return reply;
    };
    transport::Headers ann;
    ann.add("Authorization", "Bearer ann");
    EXPECT_EQ(outcome("GET", "/v1/transactions/x?wait_index=1", {}, ann), "401 unauthenticated");
    node_->api->replace_access(options.access);
    EXPECT_EQ(outcome("PUT", "/v1/transactions/x", submission, ann), "200 ");
    EXPECT_EQ(outcome("PUT", "/v1/transactions/x", submission, ann), "401 unauthenticated");
}

// What the core says reaches the client with its effect.
TEST_F(ApiTest, tells_lost_leadership_as_unknown_outcome) {
    make_node().reply = [](const core::ClientRequest&) -> core::Reply {
        core::Rejected rejected;
        rejected.code = core::RejectCode::outcome_unknown;
        return rejected;
    };
    EXPECT_EQ(outcome("PUT", "/v1/transactions/x", submission), "504 outcome-unknown");
}

// No request goes to the addresses of this test.
TEST_F(ApiTest, registers_an_unspecified_address_only_on_one_machine) {
    FakeGateway& gateway = make_node();
    gateway.reply = [](const core::ClientRequest&) -> core::Reply { return core::Acknowledged{}; };
    const auto put = [this](const std::string& host) {
        return outcome("PUT", "/v1/participants/a", R"({"base_url":"http://)" + host + ":80\"}");
    };
    gateway.view.nodes = {{core::NodeId{1}, "", "", true, true, std::nullopt},
                          {core::NodeId{2}, "http://localhost:1", "", false, false, std::nullopt}};
    EXPECT_EQ(put("0.0.0.0"), "200 ");
    gateway.view.nodes.back().api_url = "http://203.0.113.7:1";
    for (const char* host : {"0.0.0.0", "[::]", "[0:0::0]", "[::ffff:0.0.0.0]"}) {
        EXPECT_EQ(put(host), "400 invalid-request") << host;
    }
    EXPECT_EQ(put("orders"), "200 ");
}

// A reply of the wrong kind is this process's fault, not a success.
TEST_F(ApiTest, answers_500_to_a_reply_of_another_kind) {
    make_node().reply = [](const core::ClientRequest&) -> core::Reply {
        return core::Acknowledged{};
    };
    EXPECT_EQ(outcome("GET", "/v1/transactions/x"), "500 internal-error");
}

// A follower hands a request to the leader with everything that matters, and marks it.
TEST_F(ApiTest, forwards_to_the_leader) {
    leader_ = std::make_unique<Node>(threads_, ApiOptions{});
    std::string key;
    leader_->gateway.reply = [&key](const core::ClientRequest& request) -> core::Reply {
        key = std::get<core::BeginRequest>(request).idempotency_key;
        core::TransactionReply reply;
        reply.view.xid = core::Xid{"x-1"};
        reply.view.state = core::TransactionState::committed;
        reply.created = true;
        return reply;
    };
    make_node();
    follow(leader_->url());
    transport::Headers headers;
    headers.add("Idempotency-Key", "k-1");
    const auto result = exchange("POST", "/v1/transactions", submission, headers);
    ASSERT_TRUE(result);
    EXPECT_EQ(result->status, 200) << result->body;
    EXPECT_EQ(key, "k-1");
    EXPECT_TRUE(result->headers.contains("ETag"));
}

// Reads that wait for the leader are not in the way of what changes something.
TEST_F(ApiTest, forwards_changes_past_waiting_reads) {
    leader_ = std::make_unique<Node>(threads_, ApiOptions{});
    std::promise<void> read;
    leader_->gateway.reply =
        [&read](const core::ClientRequest& request) -> std::optional<core::Reply> {
        if (std::holds_alternative<core::GetRequest>(request)) {
            read.set_value();
            return std::nullopt;
        }
        core::TransactionReply reply;
        reply.view.state = core::TransactionState::committed;
        return reply;
    };
    ApiOptions options;
    options.max_forwards = 1;
    make_node(options);
    follow(leader_->url());
    const auto poll = start_exchange("GET", "/v1/transactions/x?wait_index=1");
    read.get_future().wait();
    EXPECT_EQ(outcome("POST", "/v1/transactions", submission), "200 ");
}

// A leader that froze answers nobody. Clients of the others hear of it when the group has noticed.
TEST_F(ApiTest, gives_up_a_leader_that_fell_silent) {
    std::atomic<int> arrived = 0;
    leader_ = std::make_unique<Node>(threads_, ApiOptions{});
    leader_->gateway.reply = [&arrived](const core::ClientRequest&) -> std::optional<core::Reply> {
        ++arrived;
        return std::nullopt;
    };
    make_node();
    follow(leader_->url());
    node_->api->start();
    auto read = start_exchange("GET", "/v1/transactions/x");
    auto change = start_exchange("POST", "/v1/transactions", submission);
    while (arrived < 2) {
        std::this_thread::yield();
    }
    node_->gateway.is_leaderless = true;
    for (auto* const request : {&read, &change}) {
        ASSERT_EQ(request->wait_for(8s), std::future_status::ready);
    }
    EXPECT_EQ(read.get()->status, 503);
    EXPECT_EQ(change.get()->status, 504);
}

// The ETag is the log index, and phases of an unfinished transaction change without one.
TEST_F(ApiTest, calls_unchanged_only_what_cannot_have_changed) {
    core::TransactionReply reply;
    reply.view.changed_index = core::LogIndex{7};
    reply.view.branches.resize(1);
    FakeGateway& gateway = make_node();
    gateway.reply = [&reply](const core::ClientRequest&) -> core::Reply { return reply; };
    transport::Headers tag;
    tag.add("If-None-Match", "\"7\"");
    EXPECT_EQ(outcome("GET", "/v1/transactions/x", {}, tag), "304 ");
    reply.view.branches[0].phase = core::BranchPhase::prepared;
    EXPECT_EQ(outcome("GET", "/v1/transactions/x", {}, tag), "200 ");
    reply.view.state = core::TransactionState::committed;
    EXPECT_EQ(outcome("GET", "/v1/transactions/x", {}, tag), "304 ");
}

// Two nodes that take each other for the leader do not send a request in circles.
TEST_F(ApiTest, forwards_one_hop_only) {
    leader_ = std::make_unique<Node>(threads_, ApiOptions{});
    make_node();
    follow(leader_->url());
    leader_->gateway.view = node_->gateway.view;
    leader_->gateway.view.self = core::NodeId{2};
    leader_->gateway.view.leader = core::NodeId{1};
    leader_->gateway.reply = [](const core::ClientRequest&) -> core::Reply {
        core::Rejected rejected;
        rejected.code = core::RejectCode::no_leader;
        rejected.leader = core::NodeId{1};
        return rejected;
    };
    EXPECT_EQ(outcome("POST", "/v1/transactions", submission), "503 no-leader");
}

// A group that has shrunk by two leaves two nodes behind, and neither knows that the other one has
// left.
TEST_F(ApiTest, stays_with_a_member_once_the_group_has_let_the_node_go) {
    std::atomic<int> asked_in_vain = 0;
    leader_ = std::make_unique<Node>(threads_, ApiOptions{});
    leader_->gateway.reply = [](const core::ClientRequest&) -> core::Reply {
        core::TransactionReply reply;
        reply.view.state = core::TransactionState::committed;
        return reply;
    };
    Node gone(threads_, ApiOptions{});
    gone.gateway.view.self = core::NodeId{3};
    gone.gateway.view.has_left = true;
    gone.gateway.reply = [&asked_in_vain](const core::ClientRequest&) -> core::Reply {
        ++asked_in_vain;
        core::Rejected rejected;
        rejected.code = core::RejectCode::no_leader;
        return rejected;
    };
    make_node();
    follow(leader_->url());
    ClusterView& view = node_->gateway.view;
    view.leader.reset();
    view.has_left = true;
    view.nodes.insert(view.nodes.begin() + 1,
                      {core::NodeId{3}, gone.url(), "", false, false, std::nullopt});
    for (int request = 0; request < 4; ++request) {
        EXPECT_EQ(outcome("POST", "/v1/transactions", submission), "200 ");
    }
    EXPECT_EQ(asked_in_vain, 1);
}

// After an election the log still names the leader before.
TEST_F(ApiTest, forwards_to_the_newest_leader) {
    leader_ = std::make_unique<Node>(threads_, ApiOptions{});
    FakeGateway& gateway = make_node();
    follow(leader_->url());
    gateway.reply = [](const core::ClientRequest&) -> core::Reply {
        core::Rejected rejected;
        rejected.code = core::RejectCode::no_leader;
        rejected.leader = core::NodeId{3};
        return rejected;
    };
    leader_->gateway.reply = [](const core::ClientRequest&) -> core::Reply {
        return core::TransactionReply{};
    };
    EXPECT_EQ(outcome("GET", "/v1/transactions/x"), "200 ");
}

// A follower hands a ballot to the leader: the group is one acceptor, whichever node is asked.
TEST_F(ApiTest, forwards_ballots_to_the_leader) {
    leader_ = std::make_unique<Node>(threads_, ApiOptions{});
    leader_->gateway.reply = [](const core::ClientRequest& request) -> core::Reply {
        const auto& accept = std::get<core::AcceptRequest>(request);
        core::BallotReply reply;
        reply.xid = accept.xid;
        reply.granted = accept.capability == "c" && accept.value == core::Outcome::committed;
        reply.promised = accept.ballot;
        reply.accepted = accept.ballot;
        reply.accepted_value = accept.value;
        return reply;
    };
    make_node();
    follow(leader_->url());
    const auto result =
        exchange("POST", "/v1/transactions/x/ballots/accept",
                 R"({"ballot":{"round":2,"proposer":1},"value":"committed","capability":"c"})");
    ASSERT_TRUE(result);
    EXPECT_EQ(result->status, 200);
    EXPECT_EQ(result->body,
              R"({"status":200,"granted":true,"promised":{"round":2,"proposer":1},)"
              R"("accepted_ballot":{"round":2,"proposer":1},"accepted_value":"committed"})");
}

// What the group's acceptor says, and what it refuses, has the form of a participant's ballots.
TEST_F(ApiTest, answers_ballots_like_a_participant) {
    static constexpr const char* promise =
        R"({"ballot":{"round":1,"proposer":1},"capability":"c"})";
    static constexpr const char* target = "/v1/transactions/x/ballots/promise";
    FakeGateway& gateway = make_node();
    gateway.reply = [](const core::ClientRequest&) -> core::Reply {
        core::BallotReply reply;
        reply.promised = {7, 2};
        return reply;
    };
    EXPECT_EQ(exchange("POST", target, promise)->body,
              R"({"status":200,"granted":false,"promised":{"round":7,"proposer":2},)"
              R"("reason":"ballot"})");
    gateway.reply = [](const core::ClientRequest&) -> core::Reply {
        return core::InquiryReply{core::Xid{"x"}, core::Outcome::aborted};
    };
    EXPECT_EQ(exchange("POST", target, promise)->body,
              R"({"status":200,"granted":false,"promised":{"round":0,"proposer":0},)"
              R"("outcome":"aborted"})");
    gateway.reply = [](const core::ClientRequest&) -> core::Reply {
        core::Rejected rejected;
        rejected.code = core::RejectCode::outcome_unknown;
        return rejected;
    };
    EXPECT_EQ(outcome("POST", target, promise), "504 outcome-unknown");
    EXPECT_EQ(outcome("POST", target, "{}"), "400 invalid-request");
}

// Nothing was sent: no effect, try again. Something was sent and no answer came: unknown.
TEST_F(ApiTest, tells_a_dead_leader_from_a_silent_one) {
    ApiOptions impatient;
    impatient.max_wait = 50ms;
    impatient.forward_margin = 50ms;
    make_node(impatient);
    follow("http://127.0.0.1:1");
    EXPECT_EQ(outcome("POST", "/v1/transactions", submission), "503 no-leader");
    leader_ = std::make_unique<Node>(threads_, ApiOptions{}); // its core never answers
    follow(leader_->url());
    EXPECT_EQ(outcome("POST", "/v1/transactions", submission), "504 outcome-unknown");
    EXPECT_EQ(outcome("GET", "/v1/transactions/x"), "503 no-leader");
}

// Clients do not notice that the leader changes: their requests wait for the next one.
TEST_F(ApiTest, keeps_requests_until_somebody_leads) {
    ApiOptions patient;
    patient.leader_wait = 1h;
    FakeGateway& gateway = make_node(patient);
    const auto refuse_once = [&gateway](core::RejectCode code) {
        gateway.reply = [code, tries = 0](const core::ClientRequest&) mutable -> core::Reply {
            if (tries++ == 0) {
                core::Rejected rejected;
                rejected.code = code;
                return rejected;
            }
            core::TransactionReply reply;
            reply.view.state = core::TransactionState::committed;
            return reply;
        };
    };
    refuse_once(core::RejectCode::no_leader);
    EXPECT_EQ(outcome("POST", "/v1/transactions", submission), "200 ");
    // What may have had an effect is taken again only where twice is the same as once.
    refuse_once(core::RejectCode::outcome_unknown);
    EXPECT_EQ(outcome("POST", "/v1/transactions", submission), "504 outcome-unknown");
    refuse_once(core::RejectCode::outcome_unknown);
    EXPECT_EQ(outcome("PUT", "/v1/transactions/x", submission), "200 ");
    transport::Headers key;
    key.add("Idempotency-Key", "k-1");
    refuse_once(core::RejectCode::outcome_unknown);
    EXPECT_EQ(outcome("POST", "/v1/transactions", submission, key), "200 ");
    // A forwarded request goes back: the node that the client asked keeps it.
    transport::Headers forwarded;
    forwarded.add("Concordat-Forwarded", "2");
    refuse_once(core::RejectCode::no_leader);
    EXPECT_EQ(outcome("POST", "/v1/transactions", submission, forwarded), "503 no-leader");
    // Not where this node was elected: it alone knows when it is ready.
    gateway.view.leader = gateway.view.self;
    refuse_once(core::RejectCode::no_leader);
    EXPECT_EQ(outcome("POST", "/v1/transactions", submission, forwarded), "200 ");
}

// A group that lost its majority refuses at once, except for the first moment.
TEST_F(ApiTest, waits_once_for_a_leader_that_stays_away) {
    ApiOptions patient;
    patient.leader_wait = 300ms;
    FakeGateway& gateway = make_node(patient);
    int asked = 0;
    gateway.reply = [&asked](const core::ClientRequest&) -> core::Reply {
        ++asked;
        core::Rejected rejected;
        rejected.code = core::RejectCode::no_leader;
        return rejected;
    };
    EXPECT_EQ(outcome("GET", "/v1/transactions/x"), "503 no-leader");
    EXPECT_GT(asked, 1);
    asked = 0;
    EXPECT_EQ(outcome("GET", "/v1/transactions/x"), "503 no-leader");
    EXPECT_EQ(asked, 1);
}

// A request that fails again and again ends, although the leader answers all others.
TEST_F(ApiTest, gives_up_a_request_that_alone_fails) {
    ApiOptions patient;
    patient.max_wait = 100ms;
    patient.leader_wait = 200ms;
    FakeGateway& gateway = make_node(patient);
    gateway.view.leader = core::NodeId{1};
    gateway.reply = [](const core::ClientRequest& request) -> core::Reply {
        if (std::holds_alternative<core::GetRequest>(request)) {
            return core::TransactionReply{};
        }
        core::Rejected rejected;
        rejected.code = core::RejectCode::no_leader;
        return rejected;
    };
    auto failing = start_exchange("POST", "/v1/transactions", submission);
    int others = 0;
    while (others < 5'000 && failing.wait_for(1ms) != std::future_status::ready) {
        EXPECT_EQ(outcome("GET", "/v1/transactions/y"), "200 ");
        ++others;
    }
    ASSERT_LT(others, 5'000);
    EXPECT_EQ(failing.get()->status, 503);
}

// A request that may have had an effect once is never refused as one that had none.
TEST_F(ApiTest, remembers_that_an_effect_is_unknown) {
    ApiOptions patient;
    patient.leader_wait = 1h;
    FakeGateway& gateway = make_node(patient);
    gateway.reply = [tries = 0](const core::ClientRequest&) mutable -> core::Reply {
        core::Rejected rejected;
        rejected.code =
            tries++ == 0 ? core::RejectCode::outcome_unknown : core::RejectCode::overloaded;
        return rejected;
    };
    EXPECT_EQ(outcome("PUT", "/v1/transactions/x", submission), "504 outcome-unknown");
}

// Without a leader the answer says whether somebody looks for one.
TEST_F(ApiTest, says_why_there_is_no_leader) {
    FakeGateway& gateway = make_node();
    follow("");
    EXPECT_EQ(outcome("GET", "/v1/transactions/x"), "503 no-leader") << "its URL is not configured";
    gateway.reply = [](const core::ClientRequest&) -> core::Reply {
        core::Rejected rejected;
        rejected.code = core::RejectCode::no_leader;
        return rejected;
    };
    gateway.view.leader.reset();
    EXPECT_EQ(outcome("GET", "/v1/transactions/x"), "503 no-leader");
    gateway.view.role = "candidate";
    EXPECT_EQ(outcome("GET", "/v1/transactions/x"), "503 no-quorum");
}

// Ready means replayed, part of a group and not draining; a leader is not asked for.
TEST_F(ApiTest, is_ready_without_a_leader) {
    FakeGateway& gateway = make_node();
    gateway.view.role = "candidate";
    EXPECT_EQ(outcome("GET", "/readyz"), "200 ");
    gateway.view.replayed = false;
    EXPECT_EQ(outcome("GET", "/readyz"), "503 not-ready");
    gateway.view.replayed = true;
    gateway.view.waits_for = "the other members refuse this node";
    EXPECT_EQ(outcome("GET", "/readyz"), "503 not-ready");
    gateway.view.waits_for.clear();
    gateway.view.draining = true;
    EXPECT_EQ(outcome("GET", "/readyz"), "503 not-ready");
    EXPECT_EQ(outcome("GET", "/livez"), "200 ");
}

// Operations on the node reach it, and what it refuses is told.
TEST_F(ApiTest, passes_operations_on) {
    FakeGateway& gateway = make_node();
    gateway.view.nodes = {{core::NodeId{1}, "", "", true, true, std::nullopt}};
    EXPECT_EQ(outcome("POST", "/v1/node/drain", "{}"), "202 ");
    EXPECT_TRUE(gateway.drained);
    EXPECT_EQ(outcome("POST", "/v1/cluster/transfer", "{}"), "409 transfer-refused");
    EXPECT_EQ(outcome("POST", "/v1/cluster/transfer", R"({"to":7})"), "400 invalid-request");
}

// Where events are missing the stream ends, so that its reader looks again.
TEST_F(ApiTest, ends_a_stream_that_would_have_a_gap) {
    FakeGateway& gateway = make_node();
    auto stream = start_exchange("GET", "/v1/events");
    while (gateway.subscriptions == 0) {
        std::this_thread::yield();
    }
    gateway.publish("{}");
    gateway.publish("");
    const auto whole = stream.get();
    ASSERT_TRUE(whole) << whole.error().detail;
    EXPECT_NE(whole->body.find("data: {}\n\n: events are missing here\n\n"), std::string::npos)
        << whole->body;
}

// The number of event streams is bounded, and a closed one gives its subscription back.
TEST_F(ApiTest, bounds_event_streams) {
    ApiOptions options;
    options.max_event_streams = 0;
    FakeGateway& gateway = make_node(options);
    EXPECT_EQ(outcome("GET", "/v1/events"), "503 overloaded");
    EXPECT_EQ(gateway.subscriptions, 0);
}

// Probes and scrapers add parameters that mean something elsewhere.
TEST_F(ApiTest, answers_probes_with_any_query) {
    make_node();
    for (const char* const target : {"/livez?x=1", "/readyz?verbose", "/metrics?name[]=up"}) {
        EXPECT_EQ(outcome("GET", target), "200 ") << target;
    }
    EXPECT_EQ(outcome("GET", "/v1/cluster?x=1"), "400 invalid-request");
}

// What the node cannot do as it was asked is not done.
TEST_F(ApiTest, refuses_codings_and_conditions) {
    make_node();
    transport::Headers packed;
    packed.add("Content-Encoding", "gzip");
    const auto refused = exchange("POST", "/v1/transactions", "\x1f\x8b", packed);
    ASSERT_TRUE(refused);
    EXPECT_EQ(refused->status, 415);
    EXPECT_EQ(refused->headers.find("Accept-Encoding"), "identity");
    transport::Headers conditional;
    conditional.add("If-Match", "\"1\"");
    EXPECT_EQ(outcome("POST", "/v1/transactions/x/abort", "{}", conditional),
              "400 invalid-request");
}

} // namespace
} // namespace concordat::api
