#pragma once

// Which statements of the service write the same rows in a shared transaction as in their own.
//
// An examination does not run the statement. EXPLAIN locks its tables, and one query then searches
// them and the text for obstacles (docs/internals/shared-commits.md).
//
// A migration can add an obstacle at any time. So each examination prepares a check, which names
// the tables and has the literal 'now'. The server analyses a prepared statement again after any
// change of a table that it names, and only then reads that literal anew. The check follows the
// statement in its transaction, so it sees every change that the statement has seen.
//
// Threading: one thread at a time.

#include "participant-sdk/src/postgres/libpq/pipeline.hpp"

#include <chrono>
#include <optional>
#include <string>
#include <unordered_map>

namespace concordat::postgres {

class Examinations {
public:
    /// See Connection::examine().
    [[nodiscard]] std::optional<Command> check_of(Pipeline& pipeline, const Command& statement);
    void forget();

private:
    struct Verdict {
        std::optional<Command> check;
        std::chrono::steady_clock::time_point due{}; ///< without a check: the next examination
    };
    std::unordered_map<std::string, Verdict> verdicts_; ///< by the texts
};

} // namespace concordat::postgres
