#include "participant-sdk/src/client/exchange.hpp"
#include "tests/unit/client/scripted_node.hpp"
#include "tests/unit/transport/tls_fixture.hpp"

#include <concordat/client.hpp>
#include <concordat/log.hpp>

#include <gtest/gtest.h>

#include <future>
#include <optional>
#include <thread>

namespace concordat {
namespace {

using namespace std::chrono_literals;
using namespace scripted;

// Purpose: the node holds its answer while a participant is away. That must not hide the decision.
TEST(Client, tells_the_outcome_if_only_the_completion_is_late) {
    Node node({{202, committed}, {silence, ""}});
    Submission waiting = submission();
    waiting.wait_for = WaitFor::completion;
    const auto done = Client(options_for({node.url()}, 2s)).submit(waiting);
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().outcome, Outcome::committed);
    EXPECT_EQ(done.error().code, "outcome-unknown");
    EXPECT_TRUE(done.error().detail.starts_with("the transaction is committed"));
}

std::string with_phases(const std::string& first, const std::string& second) {
    return R"({"xid":"x","state":"committing","outcome":"committed","log_index":5,"branches":[{"phase":")" +
           first + R"("},{"phase":")" + second + R"("}]})";
}

/// Those of a submission with the default wait, which must end with the commit.
std::vector<std::string> requests_after(std::deque<Node::Scripted> answers) {
    Node node(std::move(answers));
    const auto done = Client(options_for({node.url()}, 1h)).submit(submission());
    EXPECT_TRUE(done && done->outcome == Outcome::committed);
    const auto requests = node.requests();
    return {requests.begin() + 1, requests.end()};
}

const std::string repeated_commit = "POST /v1/transactions/x/commit";
const std::string short_poll = "GET /v1/transactions/x?wait_index=5&wait=10ms";

// Purpose: the caller reads its writes right after "committed".
TEST(Client, waits_for_the_commits_of_participants) {
    const std::string half = with_phases("committing", "read_only");
    const std::string whole = with_phases("committed", "read_only");
    EXPECT_EQ(requests_after({{200, half}, {200, whole}}), std::vector{repeated_commit});
    EXPECT_EQ(requests_after({{202, active}, {200, half}, {200, whole}}).back(), repeated_commit);
    const char* const forbidden = R"({"code":"forbidden","effect":"none","retryable":false})";
    EXPECT_EQ(requests_after({{200, half}, {403, forbidden}, {200, whole}}),
              (std::vector{repeated_commit, short_poll}));

    Node node({{200, half}, {200, whole}, {200, half}, {200, whole}});
    Client client(options_for({node.url()}));
    EXPECT_EQ(client.commit(Xid::of("x")).value().branches.at(0).state, "committed");
    EXPECT_EQ(client.commit(Xid::of("x"), {"a"}).value().branches.at(0).state, "committed");
}

// Purpose: a participant that is away delays the result by seconds, and causes no error.
TEST(Client, returns_the_decision_if_the_commits_are_late) {
    EXPECT_EQ(requests_after({{200, with_phases("committing", "committed")}, {silence, ""}}),
              std::vector{repeated_commit});
}

// Purpose: steps after the pivot may take days, and an abort leaves nothing to read.
TEST(Client, waits_for_nothing_but_commits) {
    EXPECT_EQ(requests_after({{200, with_phases("committing", "running")},
                              {200, with_phases("committed", "running")}}),
              std::vector{short_poll});
    Node node(
        {{200,
          R"({"xid":"x","state":"aborting","outcome":"aborted","branches":[{"phase":"aborting"}]})"},
         {200, with_phases("committing", "committing")}});
    Client client(options_for({node.url()}));
    EXPECT_EQ(client.submit(submission()).value().outcome, Outcome::aborted);
    EXPECT_TRUE(client.submit({.wait_for = WaitFor::decision}));
    EXPECT_EQ(node.requests().size(), 2U);
}

// Purpose: a node without a leader, and one that is not there, must only cost an attempt.
TEST(Client, fails_over_to_a_node_that_answers) {
    Node leaderless({{503, no_leader}});
    Node leader({{200, committed}});
    Client client(options_for({"http://127.0.0.1:9", leaderless.url(), leader.url()}));
    const auto done = client.submit(submission());
    ASSERT_TRUE(done) << done.error().detail;
    EXPECT_EQ(done->outcome, Outcome::committed);
    EXPECT_EQ(leaderless.requests().size(), 1U);
    ASSERT_TRUE(client.get(*Xid::parse("x")));
    EXPECT_EQ(leaderless.requests().size(), 1U) << "the node that answered is asked first";
}

// Purpose: a handshake for each refusal keeps a node overloaded, once many orders wait for it.
TEST(Client, keeps_its_connection_to_an_overloaded_node) {
    const auto connections_after = [](const char* refusal) {
        Node node({{503, refusal, std::chrono::steady_clock::now() + 2s}, {200, committed}});
        EXPECT_TRUE(Client(options_for({node.url()}, 1min)).submit(submission()));
        return node.connections();
    };
    EXPECT_EQ(connections_after(R"({"code":"overloaded","effect":"none","retryable":true})"), 1U);
    EXPECT_GT(connections_after(no_leader), 1U) << "a balancer may choose another node";
}

// Purpose: one restart of the nearest node must not send all later requests to a distant one.
TEST(Client, returns_to_the_first_node_when_that_is_healthy) {
    Node near({{503, no_leader}, {503, no_leader}, {200, committed}});
    Node far({{200, committed}});
    client::Exchange exchange(options_for({near.url(), far.url()}), 0ms);
    const auto deadline = std::chrono::steady_clock::now() + 1min;
    const client::Call call{.target = "/v1/cluster", .body = {}, .headers = {}, .xid = {}};
    while (std::ranges::count(near.requests(), "GET /v1/cluster") < 2) {
        ASSERT_TRUE(exchange.run(call, deadline));
    }
    const auto requests = near.requests();
    EXPECT_EQ(requests.at(1), "GET /healthz");
    EXPECT_EQ(requests.at(2), "GET /healthz") << "a node that is not healthy gets no call";
}

// Purpose: retries of a submission must all name the same xid, or one could run twice.
TEST(Client, repeats_a_submission_under_its_first_xid) {
    Node node({{504, unknown}, {0, "gone"}, {200, committed}});
    Client client(options_for({node.url()}));
    Submission anonymous = submission();
    anonymous.xid.reset();
    ASSERT_TRUE(client.submit(anonymous));
    const auto requests = node.requests();
    ASSERT_EQ(requests.size(), 3U);
    EXPECT_EQ(requests[0], requests[1]);
    EXPECT_EQ(requests[1], requests[2]);
    EXPECT_TRUE(requests[0].starts_with("PUT /v1/transactions/"));
}

// Purpose: an invalid id must not become a random one, under which a retry would run again.
TEST(XidOf, throws_for_an_invalid_id) {
    EXPECT_EQ(Xid::of("order-17").value(), "order-17");
    for (const std::string& text :
         std::vector<std::string>{"order:17", "ORD/2026/18", "", "17\r", std::string(65, 'a')}) {
        EXPECT_THROW(static_cast<void>(Xid::of(text)), std::invalid_argument) << text;
    }
}

// Purpose: a released program that submits the unchecked result of Xid::parse() gets a warning.
TEST(Client, warns_of_a_random_xid_in_place_of_an_invalid_one) {
    Node node({{200, committed}});
    Client client(options_for({node.url()}));
    const auto warnings_for = [&client](const char* text) {
        int warnings = 0;
        log_to([&](const LogLine& line) { warnings += line.event == "xid_missing" ? 1 : 0; });
        std::promise<void> answered;
        std::thread([&] { // a new thread has not parsed the ids of other tests
            EXPECT_TRUE(client.submit({.xid = Xid::parse(text)}));
            EXPECT_TRUE(client.begin({.xid = Xid::parse(text)}));
            client.submit_async({.xid = Xid::parse(text)},
                                [&](const auto& /*done*/) { answered.set_value(); });
            EXPECT_TRUE(client.submit({}));
        })
            .join();
        answered.get_future().wait();
        log_to({});
        return warnings;
    };
    EXPECT_EQ(warnings_for("order:17"), 3);
    EXPECT_EQ(warnings_for("order-17"), 0);
    EXPECT_EQ(warnings_for(""), 0);
}

// The error of a submission that ends at its deadline. The deadline grows until the node gets that
// many requests in time, so that a slow machine changes no result.
ClientError error_at_deadline(const std::deque<Node::Scripted>& script, std::size_t requests) {
    for (std::chrono::milliseconds deadline = 100ms; deadline < 30s; deadline *= 2) {
        Node node(script);
        const auto failed = Client(options_for({node.url()}, deadline)).submit(submission());
        if (failed || node.requests().size() >= requests) {
            return failed ? ClientError{} : failed.error();
        }
    }
    return {};
}

// Purpose: once an attempt may have had an effect, a later failure must not claim there was none.
TEST(Client, reports_an_unknown_effect_after_any_unknown_attempt) {
    const ClientError error = error_at_deadline({{504, unknown}, {503, no_leader}}, 3);
    EXPECT_EQ(error.code, "no-leader");
    EXPECT_EQ(error.effect, Effect::unknown);
    EXPECT_EQ(error.xid, "x");
}

// Purpose: if the nodes refuse every attempt until the deadline, the call has had no effect.
TEST(Client, reports_no_effect_after_refusals) {
    const Node node({{503, no_leader}});
    ClientOptions options = options_for({node.url()}, 100ms);
    options.backoff_initial = options.backoff_cap = 1000h; // the deadline comes in a pause
    ClientError error;
    for (; error.code != "no-leader" && options.deadline < 30s; options.deadline *= 2) {
        error = Client(options).submit(submission()).error();
    }
    EXPECT_EQ(error.code, "no-leader");
    EXPECT_EQ(error.effect, Effect::none);
}

// Purpose: an attempt that the client's own deadline cuts off must not hide what the nodes said.
TEST(Client, keeps_the_last_answer_when_its_deadline_ends_an_attempt) {
    const ClientError error = error_at_deadline({{503, no_leader}, {silence, ""}}, 2);
    EXPECT_EQ(error.code, "no-leader");
    EXPECT_EQ(error.http_status, 503);
    EXPECT_EQ(error.effect, Effect::unknown);
}

// Purpose: an enlistment that may have happened must not be repeated: it could enlist two branches.
TEST(Client, does_not_repeat_an_enlistment_blindly) {
    Node node({{503, no_leader}, {504, unknown}, {200, committed}});
    Client client(options_for({node.url()}));
    const auto failed = client.enlist(*Xid::parse("x"), {"p", "{}", {}});
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error().effect, Effect::unknown);
    EXPECT_EQ(node.requests().size(), 2U) << "refused without effect is repeated, unknown is not";
}

// Purpose: errors that a repetition cannot change must come back at once.
TEST(Client, does_not_repeat_final_errors) {
    Node node({{422, R"({"code":"xid-reused","effect":"none","retryable":false})"}});
    Client client(options_for({node.url()}));
    EXPECT_EQ(client.submit(submission()).error().code, "xid-reused");
    EXPECT_EQ(node.requests().size(), 1U);
}

// Purpose: "not decided yet" is followed by long polls until it is.
TEST(Client, waits_on_until_there_is_an_outcome) {
    Node node({{202, active}, {200, active}, {200, committed}});
    Client client(options_for({node.url()}));
    const auto done = client.submit(submission());
    ASSERT_TRUE(done);
    EXPECT_EQ(done->outcome, Outcome::committed);
    ASSERT_EQ(node.requests().size(), 3U);
    EXPECT_TRUE(node.requests()[1].starts_with("GET /v1/transactions/x?wait_index=3&wait="));
}

// Purpose: a saga may take as long as its timeout, whatever the deadline of a call is.
TEST(Client, waits_for_a_saga_as_long_as_its_timeout) {
    Submission trip;
    trip.xid = Xid::parse("x");
    trip.steps = {{.name = "hotel", .participant = "p", .payload = "{}", .nothing_to_undo = true}};
    trip.timeout = 1min;
    constexpr std::chrono::milliseconds deadline = 250ms;
    Node node({{202, active},
               {200, active, std::chrono::steady_clock::now() + 2 * deadline},
               {200, committed}});
    const auto done = Client(options_for({node.url()}, deadline)).submit(trip);
    ASSERT_TRUE(done) << done.error().detail;
    EXPECT_EQ(done->outcome, Outcome::committed);
}

// Purpose: a step counts once, so a leader that dies costs an attempt; also when a node of an
// earlier version says that the request must not be repeated.
TEST(Client, runs_a_step_again_when_the_leader_is_lost) {
    const std::string final = R"({"code":"outcome-unknown","effect":"unknown","retryable":false})";
    Node node(
        {{504, unknown}, {504, final}, {200, R"({"branch":0,"step":"hotel","phase":"done"})"}});
    Client client(options_for({node.url()}));
    const auto done =
        client.run_step(*Xid::parse("x"), {.name = "hotel", .participant = "p", .payload = "{}"});
    ASSERT_TRUE(done) << done.error().detail;
    EXPECT_EQ(done->state, "done");
    EXPECT_EQ(node.requests().size(), 3U);
}

// Purpose: mistakes of the caller must be found before anything is sent.
TEST(Client, refuses_what_cannot_be_sent) {
    Node node({{200, committed}});
    Client client(options_for({node.url()}));
    Submission broken = submission();
    broken.branches[0].payload = "{";
    EXPECT_EQ(client.submit(broken).error().code, "invalid-request");
    EXPECT_TRUE(node.requests().empty());
    Client homeless(options_for({}));
    EXPECT_EQ(homeless.submit(submission()).error().effect, Effect::none);
    Client wrong(options_for({"ftp://x"}));
    EXPECT_EQ(wrong.submit(submission()).error().code, "invalid-request");
}

// Purpose: begin, enlist, commit, abort and registration must go to their routes.
TEST(Client, speaks_the_routes_of_the_api) {
    Node node({{200, committed}});
    Client client(options_for({node.url()}));
    const Xid xid = *Xid::parse("x");
    Submission open;
    open.xid = xid;
    EXPECT_TRUE(client.begin(open));
    EXPECT_TRUE(client.enlist(xid, {"p", "{}", {}}));
    EXPECT_TRUE(client.commit(xid));
    EXPECT_TRUE(client.abort(xid));
    EXPECT_TRUE(client.wait(xid, 1s));
    EXPECT_TRUE(
        client.register_participant(*ParticipantName::parse("p"), {.base_url = "http://p"}));
    EXPECT_EQ(
        node.requests(),
        (std::vector<std::string>{"PUT /v1/transactions/x", "POST /v1/transactions/x/branches",
                                  "POST /v1/transactions/x/commit", "POST /v1/transactions/x/abort",
                                  "GET /v1/transactions/x", "PUT /v1/participants/p"}));
}

// Purpose: a service that stops must not wait for coordinators that are away, neither in a pause
// between two attempts nor later, and must not claim that nothing was begun.
TEST(Client, ends_its_calls_when_it_is_stopped) {
    Node node({{504, unknown}});
    ClientOptions options = options_for({node.url()}, std::chrono::hours(1));
    options.backoff_initial = options.backoff_cap = std::chrono::hours(1);
    Client client(options);
    std::optional<ClientResult<TransactionStatus>> ended;
    std::jthread running([&] { ended = client.submit(submission()); });
    while (node.requests().empty()) {
        std::this_thread::yield();
    }
    client.stop();
    running.join();
    ASSERT_TRUE(ended);
    ASSERT_FALSE(*ended);
    EXPECT_EQ(ended->error().code, "stopped");
    EXPECT_EQ(ended->error().effect, Effect::unknown);
    EXPECT_EQ(ended->error().xid, "x");
    const auto late = client.submit(submission());
    EXPECT_EQ(late.error().code, "stopped");
    EXPECT_EQ(late.error().effect, Effect::none);
    EXPECT_FALSE(late.error().retryable);
}

// Purpose: who misspells a name, or a coordinator's address, reads which one.
TEST(Client, names_what_is_wrong) {
    Client client(options_for({"http://127.0.0.1:9"}, 50ms));
    const auto misspelt = client.register_participant("My Payments", {.base_url = "http://p"});
    ASSERT_FALSE(misspelt);
    EXPECT_EQ(misspelt.error().code, "invalid-request");
    EXPECT_NE(misspelt.error().detail.find("My Payments"), std::string::npos);
    const auto away = client.register_participant("payments", {.base_url = "http://p"});
    ASSERT_FALSE(away);
    EXPECT_NE(away.error().detail.find("127.0.0.1:9"), std::string::npos) << away.error().detail;
}

// Purpose: random ids must be valid and must not repeat.
TEST(Xid, random_ones_are_valid_and_differ) {
    const Xid first = Xid::random();
    EXPECT_TRUE(Xid::parse(first.value()));
    EXPECT_NE(first, Xid::random());
    EXPECT_FALSE(Xid::parse(""));
    EXPECT_FALSE(Xid::parse(std::string(65, 'x')));
    EXPECT_FALSE(Xid::parse("a b"));
}

// Purpose: the node says what a conflict is. No text of the detail counts.
TEST(Client, takes_no_other_text_for_a_conflict) {
    const std::vector<std::pair<std::string, bool>> cases{
        {R"("reason":"participant_refused","detail":"p: locked","conflict":true)", true},
        {R"("reason":"participant_refused","detail":"p: retryable: x","conflict":false)", false},
        {R"("reason":"participant_refused","detail":"p: retryable: x")", false},
        {R"("reason":"participant_refused","detail":"p: declined, not retryable: stolen card")",
         false},
        {R"("reason":"operator_aborted","detail":"ticket 7: retryable: x")", false}};
    for (const auto& [members, expected] : cases) {
        Node node({{200, R"({"xid":"x","state":"aborted","outcome":"aborted",)" + members + "}"}});
        EXPECT_EQ(is_conflict(*Client(options_for({node.url()})).submit(submission())), expected)
            << members;
    }
}

// Purpose: two transactions that met must not both be the caller's trouble, nor run twice.
TEST(Client, runs_anew_what_another_transaction_was_in_the_way_of) {
    const std::string conflict = R"({"xid":"x","state":"aborted","outcome":"aborted",)"
                                 R"("reason":"participant_refused","log_index":5,"conflict":true,)"
                                 R"("detail":"p: retryable: SQLSTATE 40P01: deadlock detected"})";
    const std::string refused = R"({"xid":"x","state":"aborted","outcome":"aborted",)"
                                R"("reason":"participant_refused","log_index":5,)"
                                R"("branches":[{"participant":"p","phase":"aborted"}],)"
                                R"("detail":"p: not retryable: sold out"})";
    Submission one = submission();
    const auto submit = [&one](Node& node) {
        return Client(options_for({node.url()})).submit(one);
    };
    {
        Node node({{200, conflict}, {200, conflict}, {200, committed}});
        EXPECT_TRUE(is_conflict(*submit(node))) << "only when asked to";
        EXPECT_EQ(node.requests().size(), 1U);
    }
    one.conflict_retries = 2;
    {
        Node node({{200, conflict}, {200, conflict}, {200, committed}});
        EXPECT_EQ(submit(node)->outcome, Outcome::committed);
        EXPECT_EQ(node.requests(),
                  (std::vector<std::string>{"PUT /v1/transactions/x", "PUT /v1/transactions/x.2",
                                            "PUT /v1/transactions/x.3"}));
    }
    {
        Node node({{200, conflict}});
        EXPECT_EQ(submit(node)->outcome, Outcome::aborted);
        EXPECT_EQ(node.requests().size(), 3U);
    }
    // The coordinators remember outcomes longer than reasons: whoever has lost the answer and asks
    // again must still find the run that committed, and must start none.
    const std::string forgotten =
        R"({"xid":"x","state":"aborted","outcome":"aborted",)"
        R"("reason":"participant_refused","log_index":5,"branches":[],)"
        R"("detail":"finished long ago: only the outcome is still known"})";
    {
        Node node({{200, forgotten}, {200, committed}, {200, committed}});
        EXPECT_EQ(submit(node)->outcome, Outcome::committed);
        EXPECT_EQ(node.requests(),
                  (std::vector<std::string>{"PUT /v1/transactions/x", "GET /v1/transactions/x.2",
                                            "PUT /v1/transactions/x.2"}));
    }
    {
        Node node({{200, forgotten},
                   {404, R"({"code":"transaction-not-found","effect":"none","retryable":false})"}});
        EXPECT_EQ(submit(node)->outcome, Outcome::aborted);
        EXPECT_EQ(node.requests().size(), 2U);
    }
    {
        Node node({{200, refused}});
        EXPECT_FALSE(is_conflict(*submit(node)));
        EXPECT_EQ(node.requests().size(), 1U);
        one.xid = Xid::parse(std::string(64, 'x'));
        EXPECT_EQ(submit(node).error().code, "invalid-request");
    }
}

// Purpose: coordinators behind https are reached by those who trust their authority.
TEST(Client, speaks_tls_with_coordinators) {
    const transport::test::Certificates certificates;
    transport::IoThreads threads(1, "node");
    threads.start();
    transport::ServerOptions server_options;
    server_options.tls = certificates.load(certificates.issue("node", {"127.0.0.1"}));
    transport::Server node(threads, server_options,
                           [](transport::Request&&, transport::Responder respond) {
                               transport::Response response;
                               response.body = committed;
                               respond(std::move(response));
                           });
    ASSERT_TRUE(node.start());
    ClientOptions options = options_for({"https://127.0.0.1:" + std::to_string(node.port())}, 1s);
    options.tls.ca_file = certificates.path("ca.pem");
    const auto done = Client(options).submit(submission());
    ASSERT_TRUE(done) << done.error().detail;
    EXPECT_EQ(done->outcome, Outcome::committed);

    options.tls.ca_file = certificates.path("missing.pem");
    const auto misled = Client(options).submit(submission());
    ASSERT_FALSE(misled);
    EXPECT_EQ(misled.error().effect, Effect::none);
    EXPECT_NE(misled.error().detail.find("missing.pem cannot be read"), std::string::npos);
    node.stop();
    threads.stop();
}

} // namespace
} // namespace concordat
