// The scene service of the C++ SDK, as tests/scenes/README.md specifies it.
//
// The store "statements" uses run() and add() of the branch, and "libpqxx" its transaction().
// The stores on MySQL and MariaDB have only the first way.

#include "tests/integration/postgres/programs/scene_clients.hpp"
#include "tests/integration/postgres/programs/scene_joining.hpp"

#include <concordat/call_headers.hpp>
#include <concordat/client.hpp>
#include <concordat/fence.hpp>
#include <concordat/mysql_outbox.hpp>
#include <concordat/outbox.hpp>
#include <concordat/participant.hpp>
#include <concordat/postgres.hpp>
#include <concordat/typed.hpp>

#include <nlohmann/json.hpp>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <list>
#include <memory>
#include <mutex>
#include <semaphore>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace {

using namespace concordat;
using Json = nlohmann::json;
using std::chrono::milliseconds;

/// The name in the call that this thread works on.
thread_local std::string called_participant;

struct Goods {
    std::string id;
    long quantity = 0;
};

void from_json(const Json& json, Goods& goods) {
    json.at("id").get_to(goods.id);
    json.at("quantity").get_to(goods.quantity);
}

template <class Branch>
VoteCast price(const Branch& /*branch*/, const Goods& goods) {
    return vote_yes(Json{{"id", goods.id},
                         {"amount", 12.5},
                         {"uuid", "0f8fad5b-d9cb-469f-a165-70867728950e"},
                         {"date", "2026-12-24"}});
}

template <class Value, class Error>
Value value_of(std::expected<Value, Error> result) {
    if (!result) {
        throw std::runtime_error(result.error().detail);
    }
    return std::move(*result);
}

/// Serves the names of a store on one port: reservations at one resource, the rest at the other.
class BothStyles final : public Resource {
public:
    BothStyles(std::shared_ptr<Resource> prepared, std::shared_ptr<Resource> seats)
        : prepared_(std::move(prepared)), seats_(std::move(seats)) {}

    std::expected<VoteCast, NotDone> prepare(const PrepareOrder& order) override {
        return choose(order).prepare(order);
    }
    std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder& order) override {
        return choose(order).commit_one_phase(order);
    }
    std::expected<void, NotDone> commit(const BranchKey& key) override {
        return of(key).commit(key);
    }
    std::expected<void, NotDone> abort(const BranchKey& key) override { return of(key).abort(key); }
    std::expected<void, NotDone> abort_use(const BranchKey& key, const std::string& use) override {
        return of(key).abort_use(key, use);
    }
    std::expected<DatabaseIds, NotDone> database_ids(const std::string& earlier) override {
        return prepared_->database_ids(earlier);
    }
    std::expected<AcceptorState, NotDone> change_acceptor(const BranchKey& key,
                                                          const AcceptorRule& rule) override {
        return of(key).change_acceptor(key, rule);
    }
    std::expected<std::vector<InDoubtBranch>, NotDone> in_doubt(milliseconds age,
                                                                std::size_t limit) override {
        auto branches = prepared_->in_doubt(age, limit);
        if (const auto reserved = seats_->in_doubt(age, limit); branches && reserved) {
            branches->insert(branches->end(), reserved->begin(), reserved->end());
        }
        return branches;
    }
    std::expected<VoteCast, NotDone> vote_joined(const PrepareOrder& order) override {
        return choose(order).vote_joined(order);
    }
    std::string problem() override { return prepared_->problem(); }
    [[nodiscard]] bool holds_locks() const override { return prepared_->holds_locks(); }
    Blockers blockers() override { return prepared_->blockers(); }
    std::expected<std::string, NotDone> database_facts() override {
        return prepared_->database_facts();
    }
    std::expected<std::string, NotDone> stored_result(const BranchKey& key) override {
        return of(key).stored_result(key);
    }

private:
    Resource& choose(const PrepareOrder& order) {
        called_participant = order.context.participant;
        if (called_participant.ends_with("-seats")) {
            const std::lock_guard lock(mutex_);
            reservations_.insert(order.key);
        }
        return of(order.key);
    }
    Resource& of(const BranchKey& key) {
        const std::lock_guard lock(mutex_);
        return reservations_.contains(key) ? *seats_ : *prepared_;
    }

    const std::shared_ptr<Resource> prepared_;
    const std::shared_ptr<Resource> seats_;
    std::mutex mutex_;
    std::set<BranchKey> reservations_;
};

Submission submission_of(const Json& call) {
    Submission submission{.conflict_retries = call.value("conflict_retries", 0U)};
    call.value("metadata", Json::object()).get_to(submission.metadata);
    for (const Json& one : call.value("branches", Json())) {
        submission.branches.push_back(branch(one.at("participant"), one.at("payload"),
                                             {.result = one.value("result", false)}));
    }
    for (const Json& one : call.value("steps", Json())) {
        submission.steps.push_back({.name = one.at("name"),
                                    .participant = one.at("participant"),
                                    .payload = one.at("payload").dump(),
                                    .compensation = Compensation{}});
    }
    if (call.value("wait_for", "") == "completion") {
        submission.wait_for = WaitFor::completion;
    } else if (call.value("wait_for", "") == "decision") {
        submission.wait_for = WaitFor::decision;
    }
    return submission;
}

ClientResult<TransactionStatus> ask(const Json& call, const Xid& xid) {
    const milliseconds deadline(call.at("deadline_ms").get<long>());
    Client client({.coordinators = call.at("coordinators"),
                   .deadline = deadline,
                   .reserve_retry_xids = call.value("reserve_retry_xids", false)});
    const std::string method = call.at("method");
    if (method == "status") {
        return client.get(xid);
    }
    if (method == "abort") {
        const auto ended = client.abort(xid);
        return !ended && ended.error().code == "already-decided" ? client.get(xid) : ended;
    }
    Submission submission = submission_of(call);
    submission.xid = xid;
    if (method == "submit") {
        return client.submit(submission);
    }
    submission.wait_for = WaitFor::begun;
    const auto begun = client.submit(submission);
    return begun ? client.wait(xid, deadline) : begun;
}

Json call_client(const Json& call) {
    const auto xid = Xid::parse(call.at("xid").get<std::string>());
    if (!xid) {
        return {{"result", "not_begun"}};
    }
    const auto done = ask(call, *xid);
    if (!done && done.error().code == "transaction-not-found") {
        return {{"result", "not_found"}};
    }
    if (!done) {
        return {{"result", done.error().effect == Effect::none ? "not_begun" : "unknown"},
                {"xid", done.error().xid},
                {"error", done.error().detail}};
    }
    const std::optional<Outcome> outcome = done->outcome;
    const std::string result(outcome ? name_of(*outcome) : "undecided");
    Json answer{{"result", is_conflict(*done) ? "conflict" : result},
                {"xid", done->xid},
                {"completed", done->state == result}};
    for (const BranchStatus& step : done->branches) {
        if (!step.result.empty() && !step.step.empty()) {
            answer["results"][step.step] = Json::parse(step.result);
        }
    }
    for (std::size_t number = 0; number < call.value("branches", Json()).size(); ++number) {
        Json found = Json::array();
        if (const auto value = result_of(*done, number)) {
            found.push_back(*value);
        }
        answer["branch_results"].push_back(found);
    }
    answer["code"] = done->code;
    answer["details"] = done->details.empty() ? Json() : Json::parse(done->details);
    return answer;
}

class Store {
public:
    Store(const std::string& name, const Json& settings)
        : uses_libpqxx_(name == "libpqxx"),
          url_(settings.at("database")),
          participant_(url_.starts_with("postgres") ? open(settings)
                                                    : open_mysql(name.ends_with("-mysql")),
                       {.workers = 4,
                        .recovery = {.interval = milliseconds(300),
                                     .grace = milliseconds(300),
                                     .coordinators = scenes::coordinators_in(settings),
                                     .token_file = settings.value("token_file", "")},
                        .secret_file = settings.value("secret_file", ""),
                        .groups = settings.contains("groups") ? settings["groups"].size() : 1,
                        .metadata = settings.value("metadata", std::vector<std::string>())}),
          joined_(name.ends_with("-mariadb")
                      ? nullptr
                      : std::make_unique<scenes::JoinedScenes>(
                            settings, prepared_, std::bind_front(&Store::act_joined, this))),
          server_(participant_,
                  {.port = settings.at("port"),
                   .service = [this](const HttpRequest& request) { return serve(request); },
                   .not_ready = [this] { return std::string(is_ready_ ? "" : "it migrates"); }}) {
        if (const auto started = server_.start(); !started) {
            throw std::runtime_error(started.error());
        }
        migrate();
        is_ready_ = true;
    }

private:
    std::shared_ptr<Resource> open(const Json& settings) {
        PostgresOptions options{.url = url_};
        settings.value("settings", Json::object()).get_to(options.settings);
        const auto list = [this](const char* name) {
            return [this, name](PostgresBranch& branch) { return work(branch, name); };
        };
        const auto any_work = [this](PostgresBranch& branch) {
            return called_participant.ends_with("-typed") ? typed(price<PostgresBranch>)(branch)
                                                          : work(branch, "do");
        };
        prepared_ = value_of(PostgresResource::open(options, any_work, list("do")));
        return std::make_shared<BothStyles>(
            prepared_, value_of(ReservationResource::open(options, {.reserve = list("reserve"),
                                                                    .confirm = list("confirm"),
                                                                    .release = list("release"),
                                                                    .release_when_begun = true})));
    }

    std::shared_ptr<Resource> open_mysql(bool has_xa) {
        const auto list = [this](const char* name) {
            return [this, name](MysqlBranch& branch) { return work(branch, name); };
        };
        const auto any_work = [this](MysqlBranch& branch) {
            return called_participant.ends_with("-typed")
                       ? price(branch, typing::read<Goods>(branch.payload(), "the payload"))
                       : work(branch, "do");
        };
        mysql_ =
            std::make_unique<MysqlDatabase>(MysqlOptions{.url = url_,
                                                         .max_connections = 6,
                                                         .lock_timeout = std::chrono::minutes(4),
                                                         .answer_timeout = {}});
        if (has_xa) {
            prepared_ = value_of(MysqlResource::open({.url = url_}, any_work, list("do")));
        } else {
            prepared_ = value_of(MysqlReservationResource::open(
                {.url = url_}, {.reserve = any_work, .undo = list("do")}));
        }
        return std::make_shared<BothStyles>(
            prepared_,
            value_of(MysqlReservationResource::open({.url = url_}, {.reserve = list("reserve"),
                                                                    .confirm = list("confirm"),
                                                                    .release = list("release"),
                                                                    .release_when_begun = true})));
    }

    void migrate() {
        if (!mysql_) {
            run_apart("ALTER TABLE item ADD COLUMN IF NOT EXISTS label text");
        } else if (!mysql_->run({"SELECT label FROM item LIMIT 0"})) {
            run_apart("ALTER TABLE item ADD COLUMN label text");
        }
    }

    VoteCast work(const auto& branch, const char* list) {
        const Json payload = Json::parse(branch.payload());
        VoteCast vote = vote_yes();
        for (const Json& action : payload.value("payload", payload).value(list, Json())) {
            if (action.at(0) == "refuse") {
                return action.size() > 2 ? vote_no(action.at(1), action.at(2), action.at(3))
                                         : vote_no(action.at(1));
            }
            if (action.at(0) == "describe") {
                return vote_yes(Json{{"xid", branch.key().xid.value()},
                                     {"branch", branch.key().branch},
                                     {"participant", called_participant},
                                     {"is_step", branch.is_step()},
                                     {"results", payload.value("results", Json())},
                                     {"tenant", call_header("X-Tenant").value_or("")}});
            }
            if (action.at(0) != "echo") {
                act(branch, action);
            } else if (!action.at(1).is_null()) {
                vote = vote_yes(action.at(1));
            }
        }
        return vote;
    }

    void act_joined(scenes::JoinedScenes::Branch branch, const Json& action) {
        if (branch == scenes::JoinedScenes::Branch() || action.at(0) == "refuse") {
            throw std::runtime_error(action.dump());
        }
        std::visit([this, &action](const auto* own) { this->act(*own, action); }, branch);
    }

    void act(const auto& branch, const Json& action) {
        const std::string name = action.at(0);
        if (name == "try") {
            try {
                act(branch, action.at(1));
            } catch (...) { // NOLINT(bugprone-empty-catch): this is what the action is for
            }
        } else if (name == "hooks") {
            const std::string note = "INSERT INTO note VALUES ('" + action.at(1).get<std::string>();
            branch.after_commit([this, note] { run_apart(note + ":commit')"); });
            branch.after_abort([this, note] { run_apart(note + ":abort')"); });
        } else if (name == "note-tenant") {
            note(branch, action.at(1).get<std::string>() + ":" +
                             branch.metadata("tenant").value_or("-") + ":" +
                             call_header("X-Tenant").value_or("-"));
        } else if (name == "call" || name == "outside" || name == "submit") {
            joined_->act_in_function(&branch, action);
        } else if (name == "conflict") {
            throw Conflict();
        } else if (name == "later") {
            throw TryLater(milliseconds(action.at(1).get<long>()));
        } else if (name == "fail") {
            fail(action);
        } else if (name == "fence") {
            fence(branch, action.at(1), action.at(2));
        } else if (name == "publish") {
            publish(branch, {.topic = action.at(1),
                             .key = action.at(2).get<std::string>(),
                             .payload = action.at(3).dump()});
        } else if (name == "publish-all") {
            std::vector<outbox::Message> messages;
            for (const auto& payload : action.at(3)) {
                messages.push_back({.topic = action.at(1),
                                    .key = action.at(2).get<std::string>(),
                                    .payload = payload.dump()});
            }
            publish_all(branch, messages);
        } else {
            run_statement(branch, name, action);
        }
    }

    static void note(const MysqlBranch& branch, const std::string& text) {
        branch.add({"INSERT INTO note VALUES (?)", {text}});
    }

    static void note(const PostgresBranch& branch, const std::string& text) {
        branch.add(sql("INSERT INTO note VALUES ($1)", text));
    }

    void run_statement(const MysqlBranch& branch, const std::string& name, const Json& action) {
        if (name == "insert") {
            branch.add({"INSERT INTO item (id) VALUES (?)", {action.at(1).get<std::string>()}});
        } else if (action.back() == "KILL CONNECTION_ID()") { // a branch refuses to send it
            const TransactionScope scope(TransactionContext::outside());
            run_apart("KILL " + branch.run({"SELECT CONNECTION_ID()"}).rows[0][0].value_or(""));
            static_cast<void>(branch.run({"SELECT 1"}));
        } else {
            static_cast<void>(branch.run({action.back()}));
        }
    }

    void run_statement(const PostgresBranch& branch, const std::string& name,
                       const Json& action) const {
        if (uses_libpqxx_) {
            act_with_libpqxx(branch.transaction(), name, action.back());
        } else if (name == "insert") {
            branch.add(sql("INSERT INTO item (id) VALUES ($1)", action.at(1).get<std::string>()));
        } else if (name == "sql") {
            static_cast<void>(branch.run({action.at(1)}));
        } else { // "commit" or "rollback"
            branch.add({name});
        }
    }

    static void act_with_libpqxx(pqxx::transaction_base& transaction, const std::string& name,
                                 const std::string& text) {
        if (name == "insert") {
            transaction.exec_params("INSERT INTO item (id) VALUES ($1)", text);
        } else if (name == "commit") {
            transaction.commit();
        } else if (name == "rollback") {
            transaction.abort();
        } else {
            transaction.exec(text);
        }
    }

    static void fail(const Json& action) {
        if (action.at(1) == "network") { // the error is of the type that a broken session has
            const std::string url = action.at(2);
            const pqxx::connection other("postgresql" + url.substr(url.find(':')));
        } else if (action.at(1) == "eof") {
            throw std::ios_base::failure("end of stream");
        } else if (action.at(1) == "text") {
            throw std::runtime_error(action.at(2).get<std::string>());
        }
        throw std::bad_optional_access();
    }

    void publish(const PostgresBranch& branch, const outbox::Message& message) const {
        if (uses_libpqxx_) {
            value_of(outbox::publish(branch.transaction(), message));
        } else {
            branch.add(value_of(outbox::statement(message)));
        }
    }

    static void publish(const MysqlBranch& branch, const outbox::Message& message) {
        value_of(outbox::publish(branch, message));
    }

    static void publish_all(const PostgresBranch& branch, std::span<const outbox::Message> all) {
        for (Statement& statement : value_of(outbox::statements(all))) {
            branch.add(std::move(statement));
        }
    }

    static void publish_all(const MysqlBranch& branch, std::span<const outbox::Message> all) {
        value_of(outbox::publish_all(branch, all));
    }

    /// Through the application's pool. On PostgreSQL it opens a connection for each use.
    void run_apart(const std::string& statement) {
        free_connections_.acquire();
        const auto give_back = [](Store* store) { store->free_connections_.release(); };
        const std::unique_ptr<Store, decltype(give_back)> lease(this, give_back);
        if (mysql_) {
            value_of(mysql_->run({statement}));
            return;
        }
        pqxx::connection connection(url_);
        pqxx::nontransaction(connection).exec(statement);
    }

    HttpResponse serve(const HttpRequest& request) {
        if (auto response = joined_ ? joined_->serve(request) : std::nullopt) {
            return std::move(*response);
        }
        if (request.target == "/saga") {
            return {.body = scenes::call_saga(Json::parse(request.body)).dump()};
        }
        if (request.target == "/cut") {
            return {.body = scenes::call_cut(Json::parse(request.body)).dump()};
        }
        if (request.target == "/groups") {
            return {.body = scenes::call_groups(Json::parse(request.body)).dump()};
        }
        if (request.target == "/node") {
            return {.body = scenes::run_node(Json::parse(request.body), kept_node_).dump()};
        }
        if (request.target == "/locks") {
            return {.body = lock_owners_.serve(Json::parse(request.body)).dump()};
        }
        if (request.target == "/metrics") {
            return {.headers = {{"Content-Type", "text/plain"}}, .body = participant_.metrics()};
        }
        if (request.target == "/client") {
            return {.body = call_client(Json::parse(request.body)).dump()};
        }
        if (request.target == "/sql") {
            run_apart(Json::parse(request.body).at("sql"));
        } else if (request.target.starts_with("/stop")) {
            if (joined_) {
                joined_->drain(std::chrono::seconds(request.target == "/stop?now" ? 0 : 10));
            }
            participant_.drain(std::chrono::seconds(10));
        } else {
            return {.status = 404, .body = "{}"};
        }
        return {.body = "{}"};
    }

    const bool uses_libpqxx_;
    const std::string url_;
    std::counting_semaphore<> free_connections_{6};
    std::atomic<bool> is_ready_ = false;
    scenes::LockOwners lock_owners_;
    std::unique_ptr<testing::DevNode> kept_node_;
    std::shared_ptr<Resource> prepared_;
    std::unique_ptr<MysqlDatabase> mysql_;
    Participant participant_;
    std::unique_ptr<scenes::JoinedScenes> joined_;
    ParticipantServer server_;
};

} // namespace

int main() {
    const char* const settings = std::getenv("STORES");
    const Json all = Json::parse(settings != nullptr ? settings : "{}");
    std::list<Store> stores;
    for (const auto& store : all.items()) {
        stores.emplace_back(store.key(), store.value());
    }
    ::pause(); // until the test kills the process
}
