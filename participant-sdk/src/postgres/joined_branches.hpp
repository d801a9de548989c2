#pragma once

// The database's side of joined transactions (docs/internals/joining.md): work that runs before its
// branch has a number, and the vote on it.
//
// It takes the same locks as the functions of migration 000021, but does not call them. So it keeps
// PostgresOptions::gid_prefix and the SDK's guard, and works with the tables of earlier versions.
//
// Threading: any thread. Errors: PartFailure.

#include "participant-sdk/src/postgres/branch_store.hpp"

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <string>

namespace concordat::postgres {

/// The share of PostgresResource that joined transactions use.
class JoinableBranches : public StoredBranches<PostgresResource> {
public:
    std::expected<VoteCast, NotDone> vote_joined(const PrepareOrder& order) final;

protected:
    JoinableBranches(const PostgresOptions& options, SessionFactory sessions)
        : StoredBranches(options, std::move(sessions), Style::prepared_transaction),
          options_(options) {}

private:
    friend class JoinedWork;
    std::expected<VoteCast, NotDone> store_vote(const PrepareOrder& order);

    const PostgresOptions options_;
};

/// Why a service's part of a transaction has no receipt.
struct PartFailure {
    enum class Kind : std::uint8_t {
        already_joined,
        transaction_closed,
        part_failed,
        unavailable,
        outcome_unknown, ///< of a local transaction
    };
    Kind kind = Kind::part_failed;
    std::string detail;
};
using PartResult = std::expected<void, PartFailure>;

[[nodiscard]] inline std::unexpected<PartFailure> part_failure(PartFailure::Kind kind,
                                                               std::string detail) {
    return std::unexpected(PartFailure{kind, std::move(detail)});
}

enum class JoinAccess : std::uint8_t { write, read, independent };

/// Runs the work of requests on connections of its own, so that decisions never wait for them.
class JoinedWork {
public:
    /// What it throws passes, after the rollback.
    using Work = std::function<PartResult(PostgresBranch&)>;
    /// Adds the step to the transaction, and returns its branch.
    using AddStep = std::function<std::expected<std::uint16_t, PartFailure>()>;

    JoinedWork(std::shared_ptr<JoinableBranches> resource, std::string participant,
               std::size_t connections);

    /// Runs `work`. If it has written or has hooks, calls `add_step` and prepares that branch.
    [[nodiscard]] PartResult prepare(const Xid& xid, JoinAccess access, const Work& work,
                                     const AddStep& add_step);
    /// Runs `work` in a local transaction.
    [[nodiscard]] PartResult commit(const Work& work);

private:
    /// Ends the transaction of successful work. Hooks that it leaves run as after an abort.
    using End = std::function<PartResult(Connection&, store::Hooks&)>;
    [[nodiscard]] std::expected<ConnectionPool::Lease, PartFailure>
    begin(ConnectionPool& pool, const Xid& xid, JoinAccess access) const;
    [[nodiscard]] PartResult run(Connection& connection, const Xid& xid, const Work& work,
                                 const End& end) const;
    [[nodiscard]] std::expected<bool, PartFailure>
    has_written(Connection& connection, const Xid& xid, JoinAccess access) const;
    [[nodiscard]] PartResult claim(Connection& connection, const BranchKey& key,
                                   store::Hooks& hooks) const;
    /// Raises the doubt if an independent request holds the lock that the probe has missed.
    [[nodiscard]] PartResult check_unseen_write(Connection& connection, const Xid& xid) const;
    [[nodiscard]] std::string lock_name(const Xid& xid) const;
    [[nodiscard]] Command try_lock(const Xid& xid, JoinAccess access) const;
    [[nodiscard]] std::unexpected<PartFailure> failure(const Xid& xid, const SqlError& error) const;

    const std::shared_ptr<JoinableBranches> resource_;
    const std::string participant_;
    ConnectionPool joined_;
    ConnectionPool local_; ///< its requests may wait for joined work, or open a transaction
};

} // namespace concordat::postgres
