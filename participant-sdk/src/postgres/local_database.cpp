#include "participant-sdk/src/postgres/local_database.hpp"

#include "participant-sdk/src/client/joined_work.hpp"
#include "participant-sdk/src/postgres/libpq/branch_work.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"
#include "participant-sdk/src/postgres/protocol/branch_store.hpp"

#include <stdexcept>
#include <utility>

namespace concordat::postgres {
namespace {

using ErrorKind = TransactionError::Kind;

LibpqConnection& session_of(const ConnectionPool::Lease& lease) {
    return dynamic_cast<LibpqConnection&>(*lease);
}

std::unexpected<TransactionError> not_committed(ErrorKind kind, std::string detail) {
    return std::unexpected(TransactionError{kind, std::move(detail)});
}

std::unexpected<TransactionError> refusal_or_conflict(const VoteCast& no) {
    const bool is_conflict = no.reason.starts_with(vocabulary::conflict_mark);
    return is_conflict ? not_committed(ErrorKind::aborted, no.reason)
                       : TransactionError::refusal(no.reason, no.code, no.details);
}

// The caller's reset rolls back what this leaves open.
TransactionResult<void> end_local(Connection& connection, const Worked& worked,
                                  const ErrorSink& errors, const BranchKey& key) {
    if (worked.later) {
        return not_committed(ErrorKind::aborted, worked.later->reason);
    }
    if (worked.vote.vote == Vote::no) {
        return refusal_or_conflict(worked.vote);
    }
    if (!connection.is_in_transaction()) {
        return not_committed(ErrorKind::refused, work_had_failed);
    }
    const bool writes = worked.vote.vote == Vote::yes;
    const SqlDone ended =
        connection.end({.undo = writes ? Commands() : Commands{{"ROLLBACK AND CHAIN"}}});
    if (ended) {
        return {};
    }
    const SqlError& error = ended.error();
    if (error.source == SqlError::Source::session) {
        return not_committed(ErrorKind::aborted, reason_of(error));
    }
    tell(errors, key, error.message);
    if (error.connection_lost) {
        return not_committed(ErrorKind::unknown,
                             "the connection to the database broke at the commit");
    }
    return sqlstate::is_unavailable(error.sqlstate)
               ? not_committed(ErrorKind::aborted, reason_of(error))
               : refusal_or_conflict(vote_no(reason_of(error)));
}

} // namespace

LocalDatabase::LocalDatabase(PostgresOptions options, std::size_t connections)
    : options_(std::move(options)),
      pool_(libpq_sessions(options_), connections, options_.acquire_timeout) {}

std::expected<ConnectionPool::Lease, SqlError> LocalDatabase::acquire() {
    return pool_.acquire(is_inside_work() ? ConnectionPool::Use::nested
                                          : ConnectionPool::Use::other);
}

// The server may have closed an idle connection, and a commit must not be sent twice. If one is
// dead, the pool drops all its idle connections.
std::expected<ConnectionPool::Lease, SqlError> LocalDatabase::connect() {
    if (auto lease = acquire(); !lease || session_of(*lease).is_alive()) {
        return lease;
    }
    return acquire();
}

// Unlike connect(), this does not test the connection of a read, because that may be sent twice.
StatementResult LocalDatabase::query(const Statement& statement) {
    for (bool is_first = true;; is_first = false) {
        const auto lease = acquire();
        if (!lease) {
            throw NoConnection(lease.error().message);
        }
        LibpqConnection& session = session_of(*lease);
        const bool may_repeat = is_first && session.only_reads(statement.sql);
        if (is_first && !may_repeat && !session.is_alive()) {
            continue;
        }
        try {
            return run_alone(session, statement);
        } catch (const pqxx::failure&) {
            if (!may_repeat || session.is_usable()) {
                throw;
            }
        }
    }
}

TransactionResult<void> LocalDatabase::transaction(const PostgresWork& work) {
    if (is_inside_work() || client::works_for_a_branch()) {
        throw std::logic_error("local_transaction() cannot run inside a handler or another local "
                               "transaction, because its writes would remain after an abort: write "
                               "through the branch");
    }
    const BranchKey key{Xid::random(), 0};
    Worked worked = vote_read_only();
    TransactionResult<void> result;
    if (const auto lease = connect()) {
        Connection& connection = **lease;
        result = connection.with_retry([&] {
            connection.begin({begin_with(options_.isolation)});
            worked = run_work(work, options_.on_error, connection, {.key = key, .payload = {}},
                              PutOff::waits_for_the_end);
            return end_local(connection, worked, options_.on_error, key);
        });
        if (result) {
            on_libpq(options_.after_commit)(connection);
        }
    } else {
        tell(options_.on_error, key, lease.error().message); // it names hosts and users
        return not_committed(ErrorKind::not_begun, "no connection to the database is available");
    }
    const bool is_known = result || result.error().kind != ErrorKind::unknown;
    if (is_known && !worked.later && worked.vote.vote != Vote::read_only) {
        store::run_hooks(key, result ? Outcome::committed : Outcome::aborted, worked.hooks);
    }
    return result;
}

} // namespace concordat::postgres
