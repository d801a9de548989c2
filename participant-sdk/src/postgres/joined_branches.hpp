#pragma once

// The database's side of joined transactions (docs/internals/joining.md): work that runs before its
// branch has a number, and the vote on it.
//
// It takes the same locks as the functions of migration 000021, but does not call them. So it keeps
// PostgresOptions::gid_prefix and the SDK's guard.
//
// Threading: any thread.

#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/store/joined_work.hpp"

#include <expected>
#include <memory>
#include <string>

namespace concordat::postgres {

/// The share of PostgresResource that joined transactions use.
class JoinableBranches : public StoredBranches<PostgresResource>, public store::Joinable {
public:
    std::expected<VoteCast, NotDone> vote_joined(const PrepareOrder& order) final;
    std::unique_ptr<store::JoinedDatabase> open_for_joining(std::string participant,
                                                            std::size_t connections) final;

protected:
    JoinableBranches(const PostgresOptions& options, SessionFactory sessions,
                     SessionFactory decisions)
        : StoredBranches(options, std::move(sessions), Style::prepared_transaction,
                         std::move(decisions)),
          options_(options) {}

private:
    std::expected<VoteCast, NotDone> store_vote(const PrepareOrder& order);

    const PostgresOptions options_;
};

} // namespace concordat::postgres
