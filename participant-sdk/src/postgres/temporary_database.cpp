#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/base/wire/refusal_text.hpp"
#include "participant-sdk/src/postgres/libpq/connection_string.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"
#include "participant-sdk/src/postgres/local_database.hpp"

#include <concordat/testing.hpp>

#include <fmt/format.h>

#include <stdexcept>
#include <utility>

namespace concordat::testing {
namespace {

std::runtime_error failure(const std::string& cause) {
    return std::runtime_error("the temporary database cannot be used: " + cause);
}

void run_script(const PostgresOptions& options, const std::string& statements) {
    const auto session = postgres::libpq_sessions(options)();
    if (!session) {
        throw failure(session.error().message);
    }
    if (const auto done = (*session)->run(statements); !done) {
        throw failure(done.error().message);
    }
}

VoteCast put_off(const NotDone& why) {
    return vote_no((why.kind == NotDone::Kind::refused ? "" : "later: ") + why.reason);
}

VoteCast refusal_in(std::string_view stored) {
    wire::RefusalText text = wire::split_refusal(stored);
    return vote_no(std::move(text.reason), std::move(text.code), std::move(text.details));
}

PrepareOrder order_of(std::uint16_t branch, std::string_view payload, const Call& call) {
    return {.key = {Xid::random(), branch},
            .payload = std::string(payload),
            .context = {.metadata = call.metadata, .headers = call.headers},
            .wants_result = call.result};
}

std::string quoted_name(std::string_view name) {
    std::string text = "\"";
    for (const char c : name) {
        text.append(c == '"' ? 2 : 1, c);
    }
    return text + '"';
}

// Roles belong to the server, so a test that runs beside this one may create the same.
std::string sql_for_role(const std::string& quoted) {
    const std::string create = fmt::format(
        "BEGIN IF to_regrole({}) IS NULL THEN CREATE ROLE {} ROLE CURRENT_USER; END IF; "
        "EXCEPTION WHEN duplicate_object OR unique_violation THEN NULL; END",
        postgres::quoted_literal(quoted), quoted);
    return fmt::format(
        "DO {0}; ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO {1}; "
        "ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO {1}; "
        "ALTER DEFAULT PRIVILEGES GRANT USAGE, SELECT ON SEQUENCES TO {1}",
        postgres::quoted_literal(create), quoted);
}

} // namespace

struct TemporaryDatabase::State {
    explicit State(const PostgresOptions& given) : server(given), options(given) {
        options.url = postgres::with_defaults(given.url, {}, {{"dbname", name}});
        local = std::make_unique<postgres::LocalDatabase>(options, 2);
        run_script(server, fmt::format(R"(CREATE DATABASE "{}")", name));
    }
    State(const State&) = delete;
    State& operator=(const State&) = delete;
    ~State() {
        resource.reset();
        local.reset();
        try {
            run_script(server, fmt::format(R"(DROP DATABASE "{}" WITH (FORCE))", name));
        } catch (const std::exception& error) {
            wire::log({LogLevel::warning, "test_database_left", name + ": " + error.what()});
        }
    }

    VoteCast run_step(const PostgresWork& handler, PrepareOrder order) {
        work = &handler;
        order.is_step = true;
        const auto done = resource->commit_one_phase(order);
        resource->wait_for_hooks();
        if (!done) {
            return put_off(done.error());
        }
        return done->outcome == Outcome::committed ? vote_yes(done->result)
                                                   : refusal_in(done->reason);
    }

    const std::string name = "concordat_test_" + Xid::random().value();
    const PostgresOptions server;
    PostgresOptions options;
    std::unique_ptr<postgres::LocalDatabase> local;
    const PostgresWork* work = nullptr; ///< of the present call
    std::shared_ptr<Resource>
        resource; ///< serves all calls, so they share sessions as in a service
};

TemporaryDatabase::TemporaryDatabase(const PostgresOptions& server, const std::string& tables,
                                     const std::string& role)
    : state_(std::make_unique<State>(server)) {
    if (!role.empty()) {
        run_script(state_->options, sql_for_role(quoted_name(role)));
    }
    if (const auto made = complete_participant_schema(url(), server.password_file); !made) {
        throw failure(made.error().detail);
    }
    run_script(state_->options, tables);
    const auto work = [this, role](PostgresBranch& branch) {
        if (!role.empty()) {
            branch.add({"SET LOCAL ROLE " + quoted_name(role)});
        }
        return (*state_->work)(branch);
    };
    auto opened = PostgresResource::open(state_->options, work, work);
    if (!opened) {
        throw failure(opened.error().detail);
    }
    state_->resource = std::move(*opened);
}

TemporaryDatabase::~TemporaryDatabase() = default;

VoteCast TemporaryDatabase::vote(const PostgresWork& work, std::string_view payload,
                                 const Call& call) {
    state_->work = &work;
    const PrepareOrder order = order_of(0, payload, call);
    const auto voted = state_->resource->prepare(order);
    if (voted && voted->vote == Vote::yes) {
        if (const auto committed = state_->resource->commit(order.key); !committed) {
            throw failure(committed.error().reason);
        }
    }
    state_->resource->wait_for_hooks();
    if (!voted) {
        return put_off(voted.error());
    }
    return voted->vote == Vote::no ? refusal_in(voted->reason) : *voted;
}

VoteCast TemporaryDatabase::step(const PostgresWork& work, std::string_view payload,
                                 const Call& call) {
    return state_->run_step(work, order_of(0, payload, call));
}

VoteCast TemporaryDatabase::undo(const PostgresWork& work, std::string_view payload,
                                 std::string_view result, const Call& call) {
    const std::string order =
        fmt::format(R"({{"compensates":"step","branch":0,"payload":{},"result":{}}})",
                    payload.empty() ? "null" : payload, result.empty() ? "null" : result);
    if (!wire::decode_undo(order)) {
        throw std::invalid_argument("the payload and the result of an undo must be JSON text");
    }
    return state_->run_step(work, order_of(wire::first_undo_branch, order, call));
}

StatementResult TemporaryDatabase::query(const Statement& statement) {
    return state_->local->query(statement);
}

const std::string& TemporaryDatabase::url() const noexcept {
    return state_->options.url;
}

} // namespace concordat::testing
