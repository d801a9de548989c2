#pragma once

// For the tests of a service, with any framework: no coordinator and no HTTP, with a database or
// without one.
//
//   concordat::testing::TemporaryDatabase database({.url = url}, tables);
//   database.query({"INSERT INTO wallet VALUES ('eve', 100)"});
//   EXPECT_EQ(database.vote(charge, R"({"account": "eve", "amount": 120})").reason, "no money");
//
// What require() refuses, and what the work throws, is a no.

#include <concordat/postgres.hpp>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::testing {

/// What a coordinator's call brings beside the payload.
struct Call {
    BranchMetadata metadata{};
    std::map<std::string, std::string> headers{}; ///< for call_header()
    bool result = false; ///< the client asks for the result, so a yes has it
};

/// A new database, in which the service's functions run exactly as they do in production, with real
/// commits and hooks. The destructor drops it. Use it from one thread at a time.
///
/// Where a coordinator would call again, the vote is a no whose reason begins with "later: ".
class TemporaryDatabase {
public:
    /// `server` names any database of the server, and a role with CREATEDB. The new database gets
    /// Concordat's tables, and then runs the SQL of `tables`. Throws std::runtime_error.
    ///
    /// With a `role`, handlers run under it, so row-level security applies. It may read and write
    /// all tables, unless `tables` revokes that. A missing role is created, and stays on the
    /// server.
    explicit TemporaryDatabase(const PostgresOptions& server, const std::string& tables = {},
                               const std::string& role = {});
    ~TemporaryDatabase();
    TemporaryDatabase(const TemporaryDatabase&) = delete;
    TemporaryDatabase& operator=(const TemporaryDatabase&) = delete;

    /// Prepares a branch of two-phase commit, and commits it after a yes.
    [[nodiscard]] VoteCast vote(const PostgresWork& work, std::string_view payload,
                                const Call& call = {});
    /// Runs a step of a saga. A yes has the step's result.
    [[nodiscard]] VoteCast step(const PostgresWork& work, std::string_view payload,
                                const Call& call = {});
    /// Runs the undo of a step that gave `result`.
    [[nodiscard]] VoteCast undo(const PostgresWork& work, std::string_view payload,
                                std::string_view result = {}, const Call& call = {});
    /// As Service::query(), under the owner's role: to fill tables, and to see what has become of
    /// them.
    StatementResult query(const Statement& statement);
    /// The connection string of the new database, for a Service or for torment().
    [[nodiscard]] const std::string& url() const noexcept;

private:
    struct State;
    std::unique_ptr<State> state_;
};

/// Runs the service's functions in one transaction of libpqxx, which is rolled back at the end. It
/// needs no right to create databases, but its votes can differ from those of production: each
/// statement runs at once, no deferred constraint is checked, and the session is never reset.
/// TemporaryDatabase supersedes it.
class Database {
public:
    explicit Database(const std::string& url);
    /// What a no has changed is undone. `result`: of the step, for a function that undoes it.
    [[nodiscard]] VoteCast vote(const PostgresWork& work, std::string_view payload,
                                std::string_view result = {});
    /// To fill tables, and to see what has become of them.
    [[nodiscard]] pqxx::transaction_base& transaction() noexcept { return transaction_; }

private:
    pqxx::connection connection_;
    pqxx::work transaction_;
};

/// Without a database: `answer` says what each statement gives.
[[nodiscard]] VoteCast vote(const PostgresWork& work, std::string_view payload,
                            const std::function<StatementResult(const Statement&)>& answer,
                            std::string_view result = {});

struct Torment {
    /// Of one participant; called anew where its process dies and another one takes its place.
    std::function<std::shared_ptr<Resource>()> open;
    std::string payload; ///< JSON text that the work accepts, however often
    /// How often the work is in effect by now, as the service's own tables say.
    std::function<long()> effects;
    /// The service has an undo: steps of sagas, too.
    bool is_undone = false;
};
/// Delivers the calls for a branch in every order that faults lead to: twice, late, at the same
/// time, the abort first, with a process that dies in between. Returns what was wrong, a line each.
/// It ends early at a call that fails 100 times.
[[nodiscard]] std::vector<std::string> torment(const Torment& service);

} // namespace concordat::testing
