// PostgresResource: the decisions for prepared branches. first_phase.cpp prepares them.

#include "participant-sdk/src/postgres/protocol/prepared_branches.hpp"

#include "participant-sdk/base/failpoint/failpoint.hpp"
#include "participant-sdk/src/postgres/joined_branches.hpp"
#include "participant-sdk/src/postgres/protocol/first_phase.hpp"
#include "participant-sdk/src/postgres/protocol/shared_steps.hpp"

#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace concordat::postgres {

namespace {

constexpr int lookup_attempts = 5;

// A branch of another login waits for a replica that has that login.
NotDone not_ended(const SqlError& error) {
    return not_done(error, error.sqlstate == sqlstate::insufficient_privilege
                               ? NotDone::Kind::later
                               : NotDone::Kind::unknown);
}

class PreparedBranches final : public JoinableBranches, public store::HasSharedCommits {
public:
    PreparedBranches(const PostgresOptions& options, SessionFactory sessions, BranchWork work,
                     AfterCommit after_commit, SessionFactory decisions)
        : JoinableBranches(options, std::move(sessions), std::move(decisions)),
          work_(std::move(work)),
          after_commit_(std::move(after_commit)),
          is_read_committed_(options.isolation == Isolation::read_committed),
          first_phase_(store_, hooks_, options, after_commit_) {}

    store::SharedCommits* shared_commits() override {
        return is_read_committed_ ? &shared_steps_ : nullptr;
    }

    [[nodiscard]] bool holds_locks() const override { return true; }
    Blockers blockers() override { return store_.blockers(); }

    bool announce(std::span<const PrepareOrder> orders) override {
        return first_phase_.announce(orders);
    }
    std::expected<VoteCast, NotDone> prepare(const PrepareOrder& order) override {
        return first_phase_.prepare(order, work_);
    }
    std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder& order) override {
        return first_phase_.commit_one_phase(order, work_);
    }

    std::expected<void, NotDone> commit(const BranchKey& key) override {
        auto lease = store_.connect();
        if (!lease) {
            return std::unexpected(nothing_done(lease.error()));
        }
        for (int attempt = 0; attempt < lookup_attempts; ++attempt) {
            CONCORDAT_FAILPOINT("branch.commit_prepared.before");
            const auto done = store_.end_prepared(**lease, key, "COMMIT");
            CONCORDAT_FAILPOINT("branch.commit_prepared.after");
            if (done) {
                hooks_.ended(key, Outcome::committed);
                after_commit_(**lease);
                return {};
            }
            const std::string& state = done.error().sqlstate;
            if (state != sqlstate::undefined_object &&
                state != sqlstate::not_in_prerequisite_state) {
                return std::unexpected(not_ended(done.error()));
            }
            const auto facts = store_.facts(**lease, key);
            if (!facts) {
                return std::unexpected(nothing_done(facts.error()));
            }
            if (facts->outcome == Outcome::committed || facts->is_read_only) {
                return {};
            }
            if (facts->outcome == Outcome::aborted) {
                store_.record_alarm(**lease, key, "heuristic_outcome",
                                    "commit was decided, the branch is aborted");
                return std::unexpected(refused("the branch is aborted", Outcome::aborted));
            }
            if (!facts->prepared && state == sqlstate::undefined_object) {
                store_.record_alarm(**lease, key, "prepared_branch_lost",
                                    "commit was decided, the prepared transaction is gone");
                return std::unexpected(refused("the prepared transaction is lost", std::nullopt));
            }
        }
        return std::unexpected(later("the prepared transaction is busy"));
    }

    // When one cannot be committed, what came before it is, and commit() finds that out.
    std::vector<std::expected<void, NotDone>> commit_all(std::span<const BranchKey> keys) override {
        return commit_together(keys) ? std::vector<std::expected<void, NotDone>>(keys.size())
                                     : PostgresResource::commit_all(keys);
    }

    std::expected<void, NotDone> abort(const BranchKey& key) override {
        auto lease = store_.connect();
        if (!lease) {
            return std::unexpected(nothing_done(lease.error()));
        }
        for (int attempt = 0; attempt < tombstone_attempts; ++attempt) {
            CONCORDAT_FAILPOINT("branch.rollback_prepared.before");
            const auto done = store_.end_prepared(**lease, key, "ROLLBACK");
            CONCORDAT_FAILPOINT("branch.rollback_prepared.after");
            if (!done && done.error().sqlstate != sqlstate::undefined_object &&
                done.error().sqlstate != sqlstate::not_in_prerequisite_state) {
                return std::unexpected(not_ended(done.error()));
            }
            const auto facts =
                store_.write_tombstone(**lease, key, "the transaction was aborted", tombstone_wait);
            if (!facts) {
                return std::unexpected(not_done(facts.error(), NotDone::Kind::unknown));
            }
            CONCORDAT_FAILPOINT("branch.abort_tombstone.after");
            if (facts->outcome == Outcome::aborted || facts->is_read_only) {
                hooks_.ended(key, Outcome::aborted);
                return {};
            }
            if (facts->outcome == Outcome::committed) {
                store_.record_alarm(**lease, key, "heuristic_outcome",
                                    "abort was decided, the branch is committed");
                return std::unexpected(
                    refused("the branch is committed", Outcome::committed, facts->first_use()));
            }
        }
        return std::unexpected(later("the branch is still being worked on"));
    }

    std::expected<void, NotDone> abort_use(const BranchKey& key, const std::string& use) override {
        const auto facts = store_.check_abort(key, use);
        if (facts && facts->outcome == Outcome::aborted) {
            hooks_.ended(key, Outcome::aborted);
            return {};
        }
        return facts ? abort(key) : std::unexpected(facts.error());
    }

private:
    bool commit_together(std::span<const BranchKey> keys) {
        auto lease = store_.connect();
        if (!lease) {
            return false;
        }
        CONCORDAT_FAILPOINT("branch.commit_prepared.before");
        const auto done = (*lease)->execute(store_.commit_prepared(keys));
        CONCORDAT_FAILPOINT("branch.commit_prepared.after");
        for (const BranchKey& key : keys.first(done ? keys.size() : 0)) {
            hooks_.ended(key, Outcome::committed);
            after_commit_(**lease);
        }
        return done.has_value();
    }

    const BranchWork work_;
    const AfterCommit after_commit_;
    const bool is_read_committed_;
    FirstPhase first_phase_;
    SharedSteps shared_steps_{store_, hooks_, first_phase_, work_, after_commit_};
};

} // namespace

std::shared_ptr<PostgresResource> prepared_branches(const PostgresOptions& options,
                                                    SessionFactory sessions, BranchWork work,
                                                    AfterCommit after_commit,
                                                    SessionFactory decisions) {
    return std::make_shared<PreparedBranches>(options, std::move(sessions), std::move(work),
                                              std::move(after_commit), std::move(decisions));
}

} // namespace concordat::postgres
