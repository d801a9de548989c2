#pragma once

// A service's own use of its database, outside distributed transactions.
//
// Branches have another pool, so work that waits here for a prepared row cannot take the connection
// of the decision that frees it. A query inside a handler or a local transaction never waits for
// the pool, whose other connections may all be waiting for that work.
//
// Threading: any thread. Errors: as Service::query() and Service::local_transaction().

#include "participant-sdk/src/postgres/connection_pool.hpp"

#include <concordat/postgres.hpp>
#include <concordat/transaction.hpp>

#include <cstddef>
#include <expected>

namespace concordat::postgres {

class LocalDatabase {
public:
    LocalDatabase(PostgresOptions options, std::size_t connections);

    StatementResult query(const Statement& statement);
    [[nodiscard]] TransactionResult<void> transaction(const PostgresWork& work);

private:
    [[nodiscard]] std::expected<ConnectionPool::Lease, SqlError> acquire();
    [[nodiscard]] std::expected<ConnectionPool::Lease, SqlError> connect();

    const PostgresOptions options_;
    ConnectionPool pool_;
};

} // namespace concordat::postgres
