#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/src/client/joined_work.hpp"
#include "participant-sdk/src/inbox/waiting.hpp"
#include "participant-sdk/src/joining/joining_messages.hpp"
#include "tests/unit/client/scripted_node.hpp"
#include "tests/unit/participant/called_participant.hpp"
#include "tests/unit/participant/memory_resource.hpp"

#include <concordat/joining.hpp>
#include <concordat/locks.hpp>
#include <concordat/log.hpp>
#include <concordat/participant.hpp>
#include <concordat/saga.hpp>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <future>

namespace concordat {
namespace {

/// Parts without a database send nothing to coordinators.
auto open_joining(JoiningOptions options, const std::shared_ptr<Resource>& resource = {}) {
    return Joining::open("shop", {.coordinators = {"http://127.0.0.1:1"}}, resource,
                         std::move(options));
}

HttpResponse joined_answer(Joining& joining, const char* method, const char* target) {
    return joining.handle({method, target, {{"concordat-transaction", "x"}}})
        .value_or(HttpResponse{.status = 404});
}

HttpResponse joined_answer(const HttpHandler& handler) {
    return joined_answer(*open_joining({.routes = {{"POST /", handler}}}).value(), "POST", "/");
}

// Purpose: settings that cannot work are refused at the start, with their remedy.
TEST(JoiningTest, names_wrong_settings) {
    const auto error_of = [](const auto& opened) { return opened ? "" : opened.error(); };
    EXPECT_TRUE(error_of(Joining::open("shop", {})).contains("ClientOptions::coordinators"));
    EXPECT_TRUE(error_of(open_joining({}, std::make_shared<testing::MemoryResource>()))
                    .contains("with reservations"));
    EXPECT_TRUE(error_of(open_joining({.routes = {{"/debit", HttpHandler()}}}))
                    .contains("a method and a path"));
    EXPECT_TRUE(error_of(open_joining({.routes = {{"GET /", JoinedRoute::WithDatabase()}}}))
                    .contains("has no database"));
}

// Purpose: an instance_url that other replicas cannot use is refused at the start.
TEST(JoiningTest, names_a_wrong_instance_url) {
    const auto error_of = [](const char* url, const char* secret_file) {
        const auto opened = open_joining({.instance_url = url, .secret_file = secret_file});
        return opened ? "" : opened.error();
    };
    EXPECT_TRUE(error_of("http://10.0.0.7/shop", "secret").contains("without a path"));
    EXPECT_TRUE(error_of("http://0.0.0.0:80", "secret").contains("wildcard"));
    EXPECT_TRUE(error_of("http://[::]:80", "secret").contains("wildcard"));
    EXPECT_TRUE(error_of("http://10.0.0.7/", "").contains("set secret_file"));
    EXPECT_TRUE(error_of("http://10.0.0.7/", "no-such-file").contains("no-such-file"));
    const std::string secret = ::testing::TempDir() + Xid::random().value();
    std::ofstream(secret) << "a secret that is long enough";
    const auto opened =
        open_joining({.routes = {{"POST /", HttpHandler(), JoinedRoute::Calls::independent}},
                      .instance_url = "http://10.0.0.7",
                      .secret_file = secret});
    std::filesystem::remove(secret);
    EXPECT_TRUE(!opened && opened.error().contains("POST / is independent"));
}

// Purpose: a released handler with `auto` still gets a PostgresBranch.
TEST(JoiningTest, tells_handlers_apart_by_their_branch) {
    const JoinedRoute::Handler generic = [](auto&, const auto&) { return HttpResponse{}; };
    const JoinedRoute::Handler on_mysql = [](MysqlBranch&, const auto&) { return HttpResponse{}; };
    EXPECT_TRUE(std::holds_alternative<JoinedRoute::WithDatabase>(generic));
    EXPECT_TRUE(open_joining({.routes = {{"GET /", on_mysql}}}).error().contains("MysqlResource"));
}

// Purpose: another HTTP client sends tickets only if it asks for them, and never copied ones.
TEST(JoiningTest, passes_tickets_through_another_http_client) {
    const std::string first = "bank~a~1~http://127.0.0.1:1~" + std::string(32, '0');
    const std::string second = "bank~a~2~http://127.0.0.1:1~" + std::string(32, '0');
    const JoinedCall::Headers copied{{"concordat-open", "old"}, {"Concordat-Forwarded", "1"}};
    const auto handler = [&](const HttpRequest&) {
        const JoinedCall call = JoinedCall::begin("POST", "/debit").value();
        const JoinedCall::Headers sent = call.headers_with(copied);
        EXPECT_EQ(service::header_value(call.headers(), "Concordat-Open"), std::nullopt);
        EXPECT_EQ(service::header_value(sent, "Concordat-Open"), first);
        EXPECT_EQ(service::header_value(sent, "Concordat-Forwarded"), std::nullopt);
        call.finish("a", second);
        return HttpResponse{};
    };
    const HttpResponse response =
        open_joining({.routes = {{"POST /", handler}}})
            .value()
            ->handle({"POST", "/", {{"Concordat-Transaction", "x"}, {"Concordat-Open", first}}})
            .value_or(HttpResponse{});
    EXPECT_EQ(service::header_value(response.headers, "Concordat-Open"), second);
    const TransactionScope scope(TransactionContext::outside());
    EXPECT_TRUE(JoinedCall::begin("POST", "/debit").value().headers_with(copied).empty());
}

// Purpose: a handler runs only for its route, after authentication, and not during a stop.
TEST(JoiningTest, admits_only_authenticated_requests_of_listed_routes) {
    int runs = 0;
    const auto count = [&runs](const HttpRequest&) {
        ++runs;
        return HttpResponse{};
    };
    const auto authenticate = [](const HttpRequest& request) {
        return request.target == "/a/eve" ? std::optional(HttpResponse{401}) : std::nullopt;
    };
    const auto joining =
        open_joining({.routes = {{"GET /a/{id}", count}}, .authenticate = authenticate}).value();
    for (const char* target : {"/a", "/a/", "/a/1/", "/b/1", "//a/1"}) {
        EXPECT_EQ(joined_answer(*joining, "GET", target).status, 400) << target;
    }
    EXPECT_EQ(joined_answer(*joining, "POST", "/a/1").status, 400);
    EXPECT_EQ(joined_answer(*joining, "GET", "/a/eve").status, 401);
    EXPECT_EQ(joined_answer(*joining, "HEAD", "/a/1?next=/b").status, 200);
    joining->drain({});
    EXPECT_EQ(joined_answer(*joining, "GET", "/a/1").status, 503);
    EXPECT_EQ(runs, 1);
}

// Purpose: the service's own HTTP client carries the transaction, but not beyond its end.
TEST(JoiningTest, collects_the_receipts_of_another_http_client) {
    TransactionContext kept;
    const HttpResponse response = joined_answer([&kept](const HttpRequest&) {
        kept = TransactionContext::current();
        const JoinedCall call = JoinedCall::begin("POST", "/debit").value();
        EXPECT_EQ(service::header_value(call.headers(), "Concordat-Transaction"), "x");
        call.finish("a, b");
        return HttpResponse{.headers = {{"concordat-steps", "own"}}};
    });
    EXPECT_EQ(service::header_value(response.headers, "Concordat-Steps"), "a,b");
    const TransactionScope scope(kept);
    EXPECT_FALSE(JoinedCall::begin("POST", "/debit"));
    EXPECT_FALSE(JoinedCall::begin("GET", "/price"));
}

// Purpose: the error for a missing receipt travels to callers, so it must not quote secrets.
TEST(JoiningTest, names_a_call_without_user_and_query) {
    const HttpResponse response = joined_answer([](const HttpRequest&) {
        JoinedCall::begin("PUT", "http://ada:secret@bank/debit?pin=secret").value().finish("");
        return HttpResponse{};
    });
    EXPECT_EQ(response.status, 409);
    EXPECT_TRUE(response.body.contains("PUT /debit has") && !response.body.contains("secret"));
}

/// Counts the ways to begin a transaction that the client refuses with this word. The client is
/// stopped first, so the other calls fail without a request.
int refusals(Client& client, std::string_view word, const Xid& xid = Xid::random()) {
    client.stop();
    std::promise<ClientResult<TransactionStatus>> later;
    client.submit_async({.xid = xid}, [&later](auto done) { later.set_value(std::move(done)); });
    const std::vector<std::string> details{
        client.submit({.xid = xid}).error().detail, client.begin({.xid = xid}).error().detail,
        client.saga(xid, [](Saga&) {}).error().detail, later.get_future().get().error().detail};
    return static_cast<int>(
        std::ranges::count_if(details, [word](const auto& one) { return one.contains(word); }));
}

// Purpose: a transaction that joined work begins would stay after an abort.
TEST(JoiningTest, a_submission_inside_joined_work_needs_outside) {
    Client client({.coordinators = {"http://127.0.0.1:1"}});
    TransactionContext kept;
    joined_answer([&](const HttpRequest&) {
        kept = TransactionContext::current();
        {
            const TransactionScope scope(TransactionContext::outside());
            EXPECT_EQ(refusals(client, "would stay"), 0);
        }
        EXPECT_EQ(refusals(client, "would stay"), 4);
        return HttpResponse{};
    });
    EXPECT_EQ(refusals(client, "would stay"), 0);
    const TransactionScope scope(kept);
    EXPECT_EQ(refusals(client, "would stay"), 0);
}

// Purpose: only the outside block lets a handler begin a transaction, or record a job as done.
TEST(JoiningTest, a_handler_leaves_its_branch_only_in_an_outside_block) {
    Client client({.coordinators = {"http://127.0.0.1:1"}});
    Locks locks({.coordinators = {"http://127.0.0.1:1"}}, {});
    locks.stop();
    const auto refuses_once = [&locks] {
        const auto ran = locks.once("job", "today", {}, [](const Lock&) { return true; });
        return ran.error().detail.starts_with("once: ") &&
               locks.note_done("job", "today").error().detail.starts_with("once: ");
    };
    const client::HandlerScope in_handler;
    {
        const TransactionScope scope(TransactionContext::outside());
        EXPECT_EQ(refusals(client, "would stay"), 0);
        EXPECT_FALSE(refuses_once());
    }
    const TransactionScope scope(TransactionContext::current());
    EXPECT_EQ(refusals(client, "would stay"), 4);
    EXPECT_TRUE(refuses_once());
}

// Purpose: a client that relies on set_strict() still follows the runs after a conflict.
TEST(JoiningTest, strict_reserves_xids_and_cannot_be_turned_off) {
    Client client({.coordinators = {"http://127.0.0.1:1"}});
    const Xid run = Xid::parse("order-17.2").value_or(Xid::random());
    EXPECT_EQ(refusals(client, "is reserved", run), 0);
    set_strict(true);
    EXPECT_THROW(set_strict(false), std::invalid_argument);
    Client lenient({.coordinators = {"http://127.0.0.1:1"}, .require_outside = false});
    EXPECT_EQ(refusals(lenient, "cannot be turned off"), 4);
    EXPECT_EQ(refusals(client, "is reserved", run), 4);
    wire::all_clients_reserve_xids = false;
}

// Purpose: a consumer's record waits after an abort only if the callee was unavailable.
TEST(JoiningTest, an_unavailable_callee_lets_a_record_wait) {
    for (const int status : {503, 409}) {
        const scripted::Node node({{201, scripted::active},
                                   {200, R"({"xid":"x","state":"aborted","outcome":"aborted"})"}});
        const auto joining = Joining::open("shop", {.coordinators = {node.url()}}).value();
        const scripted::Node callee({{status, "{}"}});
        const auto result = joining->transaction(
            "buy", [&] { EXPECT_TRUE(joining->call({.url = callee.url() + "/debit"})); });
        ASSERT_FALSE(result);
        EXPECT_EQ(result.error().kind, TransactionError::Kind::aborted);
        EXPECT_EQ(inbox::asks_to_wait(std::bad_expected_access(result.error())), status == 503);
    }
}

// Purpose: the same if the work passes on the unknown outcome of another transaction.
TEST(JoiningTest, an_unknown_outcome_in_the_work_lets_a_record_wait) {
    using enum TransactionError::Kind;
    for (const auto kind : {unknown, refused}) {
        const scripted::Node node({{201, scripted::active},
                                   {200, R"({"xid":"x","state":"aborted","outcome":"aborted"})"}});
        const auto joining = Joining::open("shop", {.coordinators = {node.url()}}).value();
        const auto result = joining->transaction("buy", [kind]() -> TransactionResult<void> {
            return std::unexpected(TransactionError{kind, "of another transaction"});
        });
        ASSERT_FALSE(result);
        EXPECT_EQ(inbox::must_wait(result.error()), kind == unknown);
    }
}

// Purpose: a record whose call gets too large a response must not block its partition.
TEST(JoiningTest, an_unreadable_response_counts_as_an_attempt) {
    const scripted::Node callee({{200, std::string((16UL << 20) + 1, ' ')}});
    const auto result =
        open_joining({}).value()->call({.method = "GET", .url = callee.url() + "/price"});
    ASSERT_FALSE(result);
    EXPECT_FALSE(inbox::asks_to_wait(std::bad_expected_access(result.error())));
    EXPECT_FALSE(inbox::asks_to_wait(std::bad_expected_access(Error(result.error()))));
    const ClientError of_node{"bad-answer", "no transaction", Effect::unknown, false, 0, {}};
    EXPECT_TRUE(inbox::asks_to_wait(std::bad_expected_access(Error(of_node))));
}

// Purpose: a redirect that has done no work must not count as a successful call.
TEST(JoiningTest, a_redirect_without_a_step_has_no_receipt) {
    const auto response = joined_answer([](const HttpRequest&) { return HttpResponse{302}; });
    EXPECT_EQ(response.status, 302);
    EXPECT_EQ(service::header_value(response.headers, "Concordat-Steps"), std::nullopt);
}

// Purpose: no resource runs its work for a joined step, alone or in a batch, and a stop does not
// put the vote off.
TEST(JoiningTest, a_joined_prepare_runs_no_work) {
    const auto store = std::make_shared<testing::MemoryResource>();
    testing::CalledParticipant participant(store, {.batch_patience = std::chrono::minutes(1)});
    participant.finish_prepares({});
    nlohmann::json call{{"operation", "prepare"}, {"epoch", 1}, {"attempt", 1}, {"joined", true}};
    EXPECT_EQ(participant.call({"POST", "/v1/branches/x/0/prepare", {}, call.dump()}).status, 409);
    nlohmann::json batch;
    for (const int branch : {1, 2, 3}) {
        call.update({{"xid", "x"}, {"branch", branch}});
        batch["operations"].push_back(call);
    }
    const auto answers = participant.call({"POST", "/v1/branches:batch", {}, batch.dump()});
    EXPECT_TRUE(answers.body.contains("cannot join")) << answers.body;
    EXPECT_EQ(participant.figures().refused, 4U);
    EXPECT_TRUE(store->branches.empty());
}

} // namespace
} // namespace concordat
