#pragma once

// Chooses a service's handler by the payload: {"operation": NAME, "payload": VALUE}.
//
// Threading: set up by one thread, and then read by many.

#include <concordat/postgres.hpp>

#include <map>
#include <string>

namespace concordat {

struct NamedOperations {
    struct Handlers {
        PostgresWork work;
        PostgresWork undo;
    };
    std::map<std::string, Handlers> named;
    Handlers unnamed; ///< of Service::work(), for payloads without an operation

    /// Runs the work or the undo of the branch's operation.
    [[nodiscard]] VoteCast run(PostgresWork Handlers::* which, PostgresBranch& branch) const;
};

} // namespace concordat
