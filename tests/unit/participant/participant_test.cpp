#include "participant-sdk/base/transport/latch.hpp"
#include "participant-sdk/src/participant/outbound.hpp"
#include "tests/unit/participant/called_participant.hpp"
#include "tests/unit/participant/memory_resource.hpp"
#include "tests/unit/transport/tls_fixture.hpp"

#include <concordat/call_headers.hpp>
#include <concordat/client.hpp>
#include <concordat/participant.hpp>
#include <concordat/tracing.hpp>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <array>
#include <fstream>
#include <future>
#include <latch>
#include <mutex>
#include <thread>

namespace concordat {
namespace {

using nlohmann::json;
using testing::CalledParticipant;
using testing::MemoryResource;

class ParticipantTest : public ::testing::Test {
protected:
    HttpResponse post(const std::string& operation, json body = json::object(),
                      const std::string& xid = "x") {
        body.update({{"operation", operation}, {"epoch", 1}, {"attempt", 1}});
        return participant.call(
            {"POST", "/v1/branches/" + xid + "/0/" + operation, {}, body.dump()});
    }
    static json body_of(const HttpResponse& response) { return json::parse(response.body); }

    std::vector<Alarm> alarms;
    std::shared_ptr<MemoryResource> store = std::make_shared<MemoryResource>();
    CalledParticipant participant{
        store, {.workers = 2, .max_queued = 64, .recovery = {}, .on_alarm = [this](const Alarm& a) {
                    alarms.push_back(a);
                }}};
};

// Purpose: a branch must go through both phases over the contract, with repetitions.
TEST_F(ParticipantTest, serves_prepare_and_commit_idempotently) {
    for (int attempt = 0; attempt < 2; ++attempt) {
        EXPECT_EQ(body_of(post("prepare")).at("vote"), "yes");
    }
    for (int attempt = 0; attempt < 2; ++attempt) {
        EXPECT_EQ(post("commit").status, 200);
    }
    EXPECT_EQ(store->branches.begin()->second.prepared_times, 1);
    EXPECT_EQ(participant.figures().committed, 2U);
}

// Purpose: the work must read the headers of its own call, and neither a secret nor those of
// another call.
TEST_F(ParticipantTest, gives_the_work_the_headers_of_its_call) {
    std::vector<std::string> read;
    store->before_prepare = [&read](const BranchKey&) {
        read.push_back(call_header("X-Tenant").value_or("none") +
                       call_header("Authorization").value_or("") +
                       call_header("Concordat-Secret").value_or(""));
    };
    const json body{{"operation", "prepare"}, {"epoch", 1}, {"attempt", 1}};
    const HttpRequest request{"POST",
                              "/v1/branches/y/0/prepare",
                              {{"x-tenant", "acme"}, {"concordat-secret", "a"}},
                              body.dump()};
    EXPECT_EQ(participant.call(request).status, 200);
    EXPECT_EQ(post("prepare").status, 200);
    EXPECT_EQ(read, (std::vector<std::string>{"acme", "none"}));
    EXPECT_EQ(call_header("X-Tenant"), std::nullopt);
}

TEST(StoredReason, has_a_second_line_only_for_a_code) {
    EXPECT_EQ(stored_reason({.reason = "no\n{\"code\": \"a\"}"}), R"(no {"code": "a"})");
    EXPECT_EQ(stored_reason({.reason = "settled", .code = "a", .details = "1"}),
              "refused: settled\n{\"code\": \"a\", \"details\": 1}");
}

// Purpose: a service's text must not be stored as a mark on which coordinators act.
TEST(EscapedReason, differs_from_every_mark_but_that_of_a_conflict) {
    for (const std::string text : {"settled", "settled payments cannot be voided", "undone",
                                   "the transaction was aborted", "the transaction\twas aborted"}) {
        EXPECT_EQ(escaped_reason(text), "refused: " + text);
    }
    for (const std::string text :
         {"", "sold out", "undone by hand", "retryable: locked", "refused: settled"}) {
        EXPECT_EQ(escaped_reason(text), text);
    }
}

// Purpose: the answers of any Resource name the kind of the stored reason. Coordinators before
// 0.5.0 must not read "settled" at the beginning of a service's reason.
TEST_F(ParticipantTest, names_the_kind_of_a_stored_reason) {
    const std::vector<std::array<std::string, 3>> cases{
        {"sold out", "sold out", "service"},
        {"retryable: locked", "retryable: locked", "conflict"},
        {"settled", "settled", "settled"},
        {"undone", "undone", "undone"},
        {"settled payments stay", "refused: settled payments stay", "service"}};
    const auto about_step = [this](const std::string& operation) {
        const json body{{"operation", operation}, {"epoch", 1}, {"attempt", 1}};
        return body_of(participant.call(
            {"POST", "/v1/branches/x/0/" + operation, {{"Concordat-Results", "1"}}, body.dump()}));
    };
    EXPECT_EQ(about_step("seal").value("kind", ""), "service");
    AcceptorState& state = store->branches.begin()->second.acceptor;
    for (const auto& [stored, reason, kind] : cases) {
        state.reason = stored;
        store->fail_next = NotDone{NotDone::Kind::refused, stored, {}, {}};
        for (const auto* const operation : {"prepare", "seal"}) {
            const json answer = about_step(operation);
            EXPECT_EQ(answer.at("reason"), reason) << operation;
            EXPECT_EQ(answer.value("kind", ""), kind) << operation;
        }
    }
    state.reason.clear();
    EXPECT_FALSE(about_step("seal").contains("kind")) << "it may have been a conflict";
    store->fail_next = NotDone{NotDone::Kind::later, "retryable: locked", {}, {}};
    EXPECT_FALSE(about_step("prepare").contains("kind")) << "the branch is not refused";
}

// Purpose: the coordinator need not derive the kind of a refusal from its reason.
TEST_F(ParticipantTest, names_the_kind_outside_sagas_too) {
    EXPECT_EQ(post("abort").status, 200);
    const json no{{"status", 200}, {"vote", "no"}, {"reason", "aborted"}, {"kind", "service"}};
    EXPECT_EQ(body_of(post("prepare")), no);
    const json order{
        {"xid", "x"}, {"branch", 0}, {"operation", "prepare"}, {"epoch", 1}, {"attempt", 1}};
    const json batch{{"operations", json::array({order})}};
    const HttpResponse answers = participant.call({"POST", "/v1/branches:batch", {}, batch.dump()});
    EXPECT_EQ(body_of(answers).at("answers").at(0), no);
}

// Purpose: each kind of failure must have its own status, so that the coordinator knows what to do.
TEST_F(ParticipantTest, maps_failures_to_statuses) {
    store->fail_next = NotDone{NotDone::Kind::later, "busy", {}, std::chrono::milliseconds(50)};
    const HttpResponse later = post("prepare");
    EXPECT_EQ(later.status, 503);
    EXPECT_EQ(body_of(later).at("retry_after_ms"), 50);
    store->fail_next = NotDone{NotDone::Kind::unknown, "lost", {}, {}};
    EXPECT_EQ(post("prepare").status, 500);
    store->fail_next = NotDone{NotDone::Kind::refused, "epoch", {}, {}};
    EXPECT_EQ(post("prepare").status, 409);
}

// Purpose: commit of a branch that is not there is never a success and raises an alarm.
TEST_F(ParticipantTest, raises_alarms_for_refused_second_phases) {
    EXPECT_EQ(post("commit").status, 409);
    EXPECT_EQ(post("abort", {}, "y").status, 200);
    EXPECT_EQ(post("commit", {}, "y").status, 409);
    ASSERT_EQ(alarms.size(), 2U);
    EXPECT_EQ(alarms[0].kind, Alarm::Kind::prepared_branch_lost);
    EXPECT_EQ(alarms[1].kind, Alarm::Kind::heuristic_outcome);
}

// Purpose: requests outside the contract must be refused before they reach the store.
TEST_F(ParticipantTest, refuses_requests_outside_the_contract) {
    EXPECT_EQ(participant.call({"POST", "/v1/branches/x/0/prepare", {}, "{}"}).status, 400);
    EXPECT_EQ(participant.call({"GET", "/v1/branches/x/0/prepare", {}, ""}).status, 405);
    EXPECT_EQ(participant.call({"POST", "/v1/other", {}, ""}).status, 404);
    const std::string commit = R"({"operation":"commit","epoch":1,"attempt":1})";
    EXPECT_EQ(participant.call({"POST", "/v1/branches/x/0/prepare", {}, commit}).status, 400);
    EXPECT_TRUE(store->branches.empty());
}

// Purpose: an operation that is dropped from a batch, because no worker was free, is told so and
// never run; one that runs is not called dropped: its effect is unknown until it is repeated.
TEST(ParticipantBatch, never_runs_what_it_said_it_would_not) {
    const auto store = std::make_shared<MemoryResource>();
    std::promise<void> release;
    store->before_prepare = [gate = release.get_future().share()](const BranchKey&) {
        gate.wait();
    };
    CalledParticipant busy(store, {.workers = 1,
                                   .max_queued = 64,
                                   .batch_patience = std::chrono::milliseconds(1),
                                   .recovery = {},
                                   .on_alarm = {}});
    json operations = json::array();
    for (const char* xid : {"runs", "dropped"}) {
        operations.push_back(
            {{"xid", xid}, {"branch", 0}, {"operation", "prepare"}, {"epoch", 1}, {"attempt", 1}});
    }
    const HttpResponse response =
        busy.call({"POST", "/v1/branches:batch", {}, json{{"operations", operations}}.dump()});
    const json answers = json::parse(response.body).at("answers");
    EXPECT_EQ(answers[0].at("reason"), "still running");
    EXPECT_EQ(answers[1].at("reason"), "no worker was free in time");
    EXPECT_EQ(answers[1].at("status"), 503);
    release.set_value();
    busy.stop();
    ASSERT_EQ(store->branches.size(), 1U);
    EXPECT_EQ(store->branches.begin()->first.xid.value(), "runs");
}

// Purpose: all workers may wait for a lock that a prepared branch holds. Its vote, if it was lost,
// must be heard all the same, or nobody would go on before the lock's time-out.
TEST(Participant, answers_repetitions_while_all_workers_wait) {
    const auto store = std::make_shared<MemoryResource>();
    std::promise<void> committed;
    store->before_prepare = [lock = committed.get_future().share()](const BranchKey& key) {
        if (key.xid.value() == "waits") {
            lock.wait();
        }
    };
    CalledParticipant participant(store, {.workers = 1, .recovery = {}, .on_alarm = {}});
    const auto prepare = [&participant](const char* xid) {
        const auto answer = std::make_shared<std::promise<std::string>>();
        const json body{
            {"operation", "prepare"}, {"epoch", 1}, {"attempt", 1}, {"capability", "secret"}};
        participant.call_async(
            {"POST", "/v1/branches/" + std::string(xid) + "/0/prepare", {}, body.dump()},
            [answer](const HttpResponse& response) { answer->set_value(response.body); });
        return answer->get_future();
    };
    const std::string first = prepare("holds").get();
    std::vector<std::future<std::string>> waiting;
    for (int attempt = 0; attempt < 3; ++attempt) {
        waiting.push_back(prepare("waits"));
    }
    auto again = prepare("holds");
    ASSERT_EQ(again.wait_for(std::chrono::seconds(30)), std::future_status::ready);
    EXPECT_EQ(again.get(), first);
    committed.set_value();
    for (auto& answer : waiting) {
        EXPECT_EQ(answer.get(), first);
    }
    for (const auto& [key, branch] : store->branches) {
        EXPECT_EQ(branch.prepared_times, 1) << key.xid.value();
    }
}

// Purpose: the operations of a batch are answered one by one, in order.
TEST_F(ParticipantTest, answers_batches_in_order) {
    const auto operation = [](const char* xid, const char* name) {
        return json{{"xid", xid}, {"branch", 0}, {"operation", name}, {"epoch", 1}, {"attempt", 1}};
    };
    const json batch = {
        {"operations",
         {operation("a", "prepare"), operation("b", "commit"), operation("c", "abort")}}};
    const HttpResponse response =
        participant.call({"POST", "/v1/branches:batch", {}, batch.dump()});
    ASSERT_EQ(response.status, 200);
    const json answers = body_of(response).at("answers");
    ASSERT_EQ(answers.size(), 3U);
    EXPECT_EQ(answers[0].at("vote"), "yes");
    EXPECT_EQ(answers[1].at("status"), 409);
    EXPECT_EQ(answers[2].at("outcome"), "aborted");
    EXPECT_EQ(participant.call({"POST", "/v1/branches:batch", {}, R"({"operations":[]})"}).status,
              200);
}

// Purpose: what a service does in a branch belongs to the trace of its transaction, alone or in a
// batch.
TEST_F(ParticipantTest, works_within_the_trace_of_the_transaction) {
    const std::string trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    std::mutex mutex;
    std::map<std::string, TraceContext> seen;
    store->before_prepare = [&](const BranchKey& key) {
        const std::lock_guard lock(mutex);
        seen[key.xid.value()] = current_trace();
    };
    const auto order = [](const char* xid) {
        return json{
            {"xid", xid}, {"branch", 0}, {"operation", "prepare"}, {"epoch", 1}, {"attempt", 1}};
    };
    json alone = order("alone");
    alone.erase("xid");
    alone.erase("branch");
    const auto send = [this](const char* target, const std::string& header,
                             const std::string& value, const json& body) {
        EXPECT_EQ(participant.call({"POST", target, {{header, value}}, body.dump()}).status, 200);
    };
    send("/v1/branches/alone/0/prepare", "Traceparent", trace, alone);
    send("/v1/branches:batch", "concordat-traces", "-," + trace + ";a=1%2Cb=2",
         {{"operations", {order("untraced"), order("traced")}}});
    EXPECT_EQ(seen, (std::map<std::string, TraceContext>{
                        {"alone", {trace, ""}}, {"traced", {trace, "a=1,b=2"}}, {"untraced", {}}}));
}

// Purpose: peers need the capability of the transaction for ballots and for the state.
TEST_F(ParticipantTest, asks_peers_for_the_capability) {
    post("prepare", {{"capability", "secret"}});
    const auto ballot = [this](const char* capability) {
        const json body = {{"ballot", {{"round", 1}, {"proposer", 2}}}, {"capability", capability}};
        return participant.call({"POST", "/v1/branches/x/0/ballots/promise", {}, body.dump()});
    };
    EXPECT_EQ(ballot("guess").status, 403);
    EXPECT_EQ(body_of(ballot("secret")).at("granted"), true);
    const auto state = [this](const char* capability) {
        return participant.call(
            {"GET", "/v1/branches/x/0", {{"concordat-capability", capability}}, ""});
    };
    EXPECT_EQ(state("guess").status, 403);
    EXPECT_EQ(body_of(state("secret")).at("state"), "prepared");
}

// Purpose: who merely reaches the port must end no branch; peers have the capability instead.
TEST(Participant, obeys_only_who_shows_its_secret) {
    const std::string file = ::testing::TempDir() + "participant-secret";
    std::ofstream(file) << "the secret of now\nthe secret before\n";
    ParticipantOptions options;
    options.secret_file = file;
    Participant participant(std::make_shared<MemoryResource>(), options);
    const std::string prepare = R"({"operation":"prepare","epoch":1,"attempt":1})";
    const auto status = [&](const std::string& target, const std::string& authorization) {
        return participant.handle({"POST", target, {{"authorization", authorization}}, prepare})
            .status;
    };
    for (const char* stranger : {"", "Bearer a secret that is wrong", "Basic the secret of now"}) {
        EXPECT_EQ(status("/v1/branches/x/0/prepare", stranger), 401) << stranger;
        EXPECT_EQ(status("/v1/branches:batch", stranger), 401) << stranger;
    }
    EXPECT_EQ(status("/v1/branches/x/0/prepare", "Bearer the secret of now"), 200);
    EXPECT_EQ(status("/v1/branches/x/0/prepare", "Bearer the secret before"), 200);
    EXPECT_EQ(status("/v1/branches/x/0/ballots/promise", ""), 400) << "peers are asked otherwise";
    EXPECT_EQ(participant.problem(), "");

    options.secret_file = "/nonexistent/secret";
    Participant misled(std::make_shared<MemoryResource>(), options);
    EXPECT_NE(misled.problem().find("/nonexistent/secret cannot be read"), std::string::npos);
    EXPECT_EQ(misled.handle({"POST", "/v1/branches/x/0/prepare", {}, prepare}).status, 401);

    // A body need not be read for that.
    const auto refusal = participant.refusal_of({"POST", "/v1/branches:batch", {}, ""});
    ASSERT_TRUE(refusal);
    EXPECT_EQ(refusal->status, 401);
    const std::pair<std::string, std::string> known{"Authorization", "Bearer the secret of now"};
    EXPECT_FALSE(participant.refusal_of({"POST", "/v1/branches:batch", {known}, ""}));
}

// Purpose: ballots need no secret, so a web page in a browser near the service must not send any.
TEST(Participant, takes_no_ballots_from_pages) {
    Participant participant(std::make_shared<MemoryResource>(), {});
    const std::string promise = R"({"ballot":{"round":1,"proposer":1},"capability":"c"})";
    const auto status = [&](const std::string& name, const std::string& value) {
        return participant
            .handle({"POST",
                     "/v1/branches/x/0/ballots/promise",
                     {{"Host", "service:9000"}, {name, value}},
                     promise})
            .status;
    };
    EXPECT_EQ(status("Sec-Fetch-Site", "cross-site"), 403);
    EXPECT_EQ(status("Origin", "http://evil.example"), 403);
    EXPECT_EQ(status("User-Agent", "Mozilla/5.0"), 200);
}

// Purpose: an alarm handler that throws must not take the participant down.
TEST(Participant, survives_an_alarm_handler_that_throws) {
    CalledParticipant participant(std::make_shared<MemoryResource>(),
                                  {.recovery = {}, .on_alarm = [](const Alarm&) { throw 1; }});
    const std::string commit = R"({"operation":"commit","epoch":1,"attempt":1})";
    EXPECT_EQ(participant.call({"POST", "/v1/branches/x/0/commit", {}, commit}).status, 409);
}

// Purpose: beyond its queue a participant must say "later" at once instead of piling up work.
TEST(Participant, answers_later_when_its_queue_is_full) {
    auto store = std::make_shared<MemoryResource>();
    CalledParticipant participant(store,
                                  {.workers = 1, .max_queued = 1, .recovery = {}, .on_alarm = {}});
    std::unique_lock blocked(store->mutex);
    std::mutex mutex;
    std::vector<int> statuses;
    const std::string prepare = R"({"operation":"prepare","epoch":1,"attempt":1})";
    for (int number = 0; number < 8; ++number) {
        participant.call_async(
            {"POST", "/v1/branches/x" + std::to_string(number) + "/0/prepare", {}, prepare},
            [&](const HttpResponse& response) {
                const std::lock_guard lock(mutex);
                statuses.push_back(response.status);
            });
    }
    {
        const std::lock_guard lock(mutex);
        EXPECT_GE(statuses.size(), 6U); // one runs, one waits, the rest was turned away at once
        for (const int status : statuses) {
            EXPECT_EQ(status, 503);
        }
    }
    blocked.unlock();
    participant.stop();
    EXPECT_EQ(statuses.size(), 8U);
    EXPECT_EQ(participant.figures().overloaded, 8U - participant.figures().votes_yes);
}

// Purpose: over real sockets, the participant, the service's own routes and probes share a server.
TEST(ParticipantServer, serves_branches_and_the_services_routes) {
    CalledParticipant participant(std::make_shared<MemoryResource>(), {});
    ParticipantServerOptions options;
    std::string heard;
    options.on_service_error = [&heard](const HttpRequest& request, const std::string& error) {
        heard = request.target + " " + error;
        throw std::runtime_error("the log is full");
    };
    options.service = [](const HttpRequest& request) -> HttpResponse {
        if (request.target == "/throws") {
            throw std::runtime_error("card 4111");
        }
        return {.status = 200, .headers = {}, .body = "{\"own\":true}"};
    };
    ParticipantServer server(participant, options);
    ASSERT_TRUE(server.start());
    const std::string url = "http://127.0.0.1:" + std::to_string(server.port());
    const std::string commit = R"({"operation":"commit","epoch":1,"attempt":1})";
    const auto replies = participant::make_http_outbound()->exchange(
        {{url, "GET", "/own", {}, ""},
         {url, "GET", "/throws", {}, ""},
         {url, "GET", "/livez", {}, ""},
         {url, "GET", "/readyz", {}, ""},
         {url, "POST", "/v1/branches/x/0/commit", {testing::as_coordinator()}, commit}},
        std::chrono::seconds(10));
    std::vector<int> statuses;
    for (const auto& reply : replies) {
        ASSERT_TRUE(reply);
        statuses.push_back(reply->status);
    }
    EXPECT_EQ(statuses, (std::vector<int>{200, 500, 200, 200, 409}));
    EXPECT_EQ(replies[0]->body, "{\"own\":true}");
    EXPECT_EQ(heard, "/throws card 4111");
    EXPECT_EQ(replies[1]->body.find("4111"), std::string::npos) << replies[1]->body;
    server.stop();
    server.stop();
}

int status_of(const ParticipantServer& server, const char* target) {
    const auto reply = participant::make_http_outbound()->exchange(
        {{"http://127.0.0.1:" + std::to_string(server.port()), "GET", target, {}, ""}},
        std::chrono::minutes(1))[0];
    return reply ? reply->status : 0;
}

TEST(ParticipantServer, is_ready_while_its_routes_are_busy_and_drops_what_has_waited_too_long) {
    CalledParticipant participant(std::make_shared<MemoryResource>(), {});
    std::latch busy(2);
    std::latch released(1);
    ParticipantServerOptions options{.service_threads = 2, .max_queued_service_requests = 1};
    options.max_queue_time = std::chrono::milliseconds(50);
    options.service = [&](const HttpRequest& request) {
        if (request.target == "/slow") {
            busy.count_down();
            transport::wait_for(released);
        }
        return HttpResponse{};
    };
    ParticipantServer server(participant, options);
    ASSERT_TRUE(server.start());
    const auto occupy = [&] {
        while (status_of(server, "/slow") == 503) {
        }
    };
    const std::array slow{std::jthread(occupy), std::jthread(occupy)};
    transport::wait_for(busy);
    // The queue takes one of these. When the other is rejected, the first is known to wait.
    std::promise<void> answered;
    std::once_flag first;
    const auto order = [&] {
        EXPECT_EQ(status_of(server, "/order"), 503);
        std::call_once(first, [&] { answered.set_value(); });
    };
    const std::array orders{std::jthread(order), std::jthread(order)};
    answered.get_future().wait();
    EXPECT_EQ(status_of(server, "/readyz"), 200);
    std::this_thread::sleep_for(2 * options.max_queue_time); // it must grow older than the limit
    released.count_down();
}

// Purpose: each caller gets one answer, whatever a route does with its Respond.
TEST(ParticipantServer, answers_for_routes_that_do_not) {
    CalledParticipant participant(std::make_shared<MemoryResource>(), {});
    std::promise<Respond> kept;
    ParticipantServerOptions options;
    options.async_service = [&](const HttpRequest& request, const Respond& respond) {
        if (request.target == "/twice") {
            respond({.status = 201});
            respond({.status = 202});
        } else if (request.target == "/keeps") {
            kept.set_value(respond);
        }
    };
    auto server = std::make_unique<ParticipantServer>(participant, options);
    ASSERT_TRUE(server->start());
    EXPECT_EQ(status_of(*server, "/twice"), 201);
    EXPECT_EQ(status_of(*server, "/drops"), 500);
    std::jthread waiting([&] { EXPECT_EQ(status_of(*server, "/keeps"), 503); });
    const Respond late = kept.get_future().get();
    server->stop(std::chrono::milliseconds(100));
    waiting.join();
    server.reset();
    late({});
}

// Purpose: a service that waits for silent coordinators in one of its routes must end when it is
// told to, and its caller must get an answer.
TEST(ParticipantServer, interrupts_a_route_that_waits_for_coordinators) {
    std::promise<void> arrived;
    CalledParticipant silent(std::make_shared<MemoryResource>(), {});
    ParticipantServerOptions coordinator;
    std::promise<void> end;
    coordinator.service = [&](const HttpRequest&) -> HttpResponse {
        arrived.set_value();
        end.get_future().wait();
        return {};
    };
    ParticipantServer node(silent, coordinator);
    ASSERT_TRUE(node.start());
    Client client({.coordinators = {"http://127.0.0.1:" + std::to_string(node.port())},
                   .attempt_timeout = std::chrono::hours(1),
                   .deadline = std::chrono::hours(1)});
    CalledParticipant participant(std::make_shared<MemoryResource>(), {});
    ParticipantServerOptions options;
    options.service = [&client](const HttpRequest&) -> HttpResponse {
        const auto done = client.get(*Xid::parse("x"));
        return {.status = 202, .headers = {}, .body = '"' + done.error().code + '"'};
    };
    options.interrupt_service = [&client] { client.stop(); };
    ParticipantServer server(participant, options);
    ASSERT_TRUE(server.start());
    participant::OutboundResult answer;
    std::jthread caller([&answer, port = server.port()] {
        answer = participant::make_http_outbound()->exchange(
            {{"http://127.0.0.1:" + std::to_string(port), "GET", "/order", {}, ""}},
            std::chrono::minutes(5))[0];
    });
    arrived.get_future().wait();
    server.stop(std::chrono::seconds(8)); // the route has the last quarter of it to answer
    caller.join();
    end.set_value();
    ASSERT_TRUE(answer);
    EXPECT_EQ(answer->body, "\"stopped\"");
}

// Purpose: with a certificate it is behind https, and what it asks others is checked as well.
TEST(ParticipantServer, speaks_tls) {
    const transport::test::Certificates certificates;
    const auto made = certificates.issue("service", {"127.0.0.1"});
    const TlsFiles files{made.certificate_file, made.key_file, made.ca_file};
    Participant participant(std::make_shared<MemoryResource>(), {});
    ParticipantServerOptions options;
    options.tls = files;
    ParticipantServer server(participant, options);
    ASSERT_TRUE(server.start());
    const std::vector<participant::OutboundCall> calls{
        {"https://127.0.0.1:" + std::to_string(server.port()), "GET", "/livez", {}, ""}};
    const auto replies =
        participant::make_http_outbound(files)->exchange(calls, std::chrono::seconds(10));
    ASSERT_TRUE(replies[0]);
    EXPECT_EQ(replies[0]->status, 200);

    // Purpose: where certificates say who is who, only those of coordinators end branches.
    options.coordinator_names = {"node1.internal"};
    ParticipantServer strict(participant, options);
    ASSERT_TRUE(strict.start());
    EXPECT_EQ(participant.problem(), "") << "it needs no secret file";
    const auto node = certificates.issue("node", {"node1.internal"}, "serverAuth");
    const std::vector<participant::OutboundCall> orders{
        {"https://127.0.0.1:" + std::to_string(strict.port()),
         "POST",
         "/v1/branches/x/0/commit",
         {},
         R"({"operation":"commit","epoch":1,"attempt":1})"}};
    const auto status_for = [&](const TlsFiles& caller) {
        return participant::make_http_outbound(caller)
            ->exchange(orders, std::chrono::seconds(10))[0]
            ->status;
    };
    EXPECT_EQ(status_for({node.certificate_file, node.key_file, node.ca_file}), 409);
    EXPECT_EQ(status_for(files), 401) << "another service";
    EXPECT_EQ(status_for({.ca_file = node.ca_file}), 401) << "nobody";
    EXPECT_EQ(participant.handle({"POST", orders[0].target, {}, orders[0].body}).status, 503)
        << "a request that has not passed this server";
    options.tls.ca_file.clear();
    EXPECT_FALSE(ParticipantServer(participant, options).start());
    options.tls.ca_file = made.ca_file;

    options.tls.key_file = certificates.path("missing.key");
    const auto started = ParticipantServer(participant, options).start();
    ASSERT_FALSE(started);
    EXPECT_NE(started.error().find("missing.key cannot be read"), std::string::npos);
    ParticipantOptions misled{.secret_file = testing::secret_file()};
    misled.recovery.tls = options.tls;
    EXPECT_NE(Participant(std::make_shared<MemoryResource>(), misled).problem().find("missing.key"),
              std::string::npos);
}

} // namespace
} // namespace concordat
