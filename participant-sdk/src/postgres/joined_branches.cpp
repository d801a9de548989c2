#include "participant-sdk/src/postgres/joined_branches.hpp"

#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/base/wire/json_value.hpp"
#include "participant-sdk/src/postgres/branch_work.hpp"
#include "participant-sdk/src/postgres/libpq_connection.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <exception>
#include <utility>

namespace concordat::postgres {

std::expected<VoteCast, NotDone> JoinableBranches::vote_joined(const PrepareOrder& order) {
    return store_.with_storable(order, [this](const PrepareOrder& one) { return store_vote(one); });
}

// The branch may be prepared, so an error of the database must never become a refusal.
std::expected<VoteCast, NotDone> JoinableBranches::store_vote(const PrepareOrder& order) {
    auto lease = store_.connect();
    if (!lease) {
        return std::unexpected(not_done(lease.error(), NotDone::Kind::unknown));
    }
    const auto looked = (*lease)->execute(store_.look(order.key));
    if (!looked) {
        return std::unexpected(not_done(looked.error(), NotDone::Kind::unknown));
    }
    BranchFacts facts = BranchStore::seen(*looked);
    if (!facts.prepared && !facts.outcome) {
        return std::unexpected(later("the branch is being worked on"));
    }
    // This commit also waits until a synchronous standby has what the look has seen.
    const std::string work = wire::digest_of_value("null");
    const auto stored = (*lease)->execute(BranchStore::upsert(order, work));
    if (!stored) {
        return std::unexpected(not_done(stored.error(), NotDone::Kind::unknown));
    }
    facts.use = use_in(stored->back());
    if (stored->back().number(0, 0) > order.epoch) {
        return std::unexpected(
            refused("a later epoch has been seen", std::nullopt, facts.first_use()));
    }
    if (facts.outcome == Outcome::aborted) {
        return vote_no(facts.reason);
    }
    if (stored->back().text(0, 1) != work || store::digests_differ(facts.use, order.context.use)) {
        return std::unexpected(refused(other_work, facts.outcome, facts.first_use()));
    }
    return VoteCast{.vote = Vote::yes, .first_use = facts.first_use()};
}

JoinedWork::JoinedWork(std::shared_ptr<JoinableBranches> resource, std::string participant,
                       std::size_t connections)
    : resource_(std::move(resource)),
      participant_(std::move(participant)),
      joined_(libpq_sessions(resource_->options_), connections,
              resource_->options_.acquire_timeout),
      local_(libpq_sessions(resource_->options_), connections,
             resource_->options_.acquire_timeout) {}

PartResult JoinedWork::prepare(const Xid& xid, JoinAccess access, const Work& work,
                               const AddStep& add_step) {
    const auto lease = begin(joined_, xid, access);
    if (!lease) {
        return std::unexpected(lease.error());
    }
    return run(**lease, xid, work, [&](Connection& connection, store::Hooks& hooks) -> PartResult {
        const auto written = has_written(connection, xid, access);
        if (!written) {
            return std::unexpected(written.error());
        }
        if (!*written && hooks.empty()) {
            return {};
        }
        if (!*written && access == JoinAccess::read) { // without its lock, others may still write
            connection.reset();
            if (const auto begun =
                    connection.execute(connection.guarded({resource_->store_.begin()}));
                !begun) {
                return failure(xid, begun.error());
            }
        }
        const auto branch = add_step();
        return branch ? claim(connection, {xid, *branch}, hooks) : std::unexpected(branch.error());
    });
}

PartResult JoinedWork::commit(const Work& work) {
    const Xid xid = Xid::random();
    const auto lease = begin(local_, xid, JoinAccess::independent);
    if (!lease) {
        return std::unexpected(lease.error());
    }
    return run(**lease, xid, work, [&](Connection& connection, store::Hooks& hooks) -> PartResult {
        const auto committed = connection.finish(sql_after_work() + "COMMIT");
        if (!committed && committed.error().connection_lost) {
            hooks.clear();
            return part_failure(PartFailure::Kind::outcome_unknown,
                                "the connection to the database broke during the commit");
        }
        if (!committed) {
            return failure(xid, committed.error());
        }
        resource_->hooks_.keep({xid, 0}, std::exchange(hooks, {}), Outcome::committed);
        on_libpq(resource_->options_.after_commit)(connection);
        return {};
    });
}

std::string JoinedWork::lock_name(const Xid& xid) const {
    return resource_->options_.gid_prefix + " joined " + participant_ + ' ' + xid.value();
}

// The second column is true if no independent request can hold the neighbouring lock.
Command JoinedWork::try_lock(const Xid& xid, JoinAccess access) const {
    const std::string key = " FROM hashtextextended($1::text, 0) AS key";
    if (access == JoinAccess::independent) {
        return {"SELECT true, true, pg_advisory_xact_lock_shared(key # 1)" + key, {lock_name(xid)}};
    }
    return {
        (access == JoinAccess::read ? "SELECT pg_try_advisory_xact_lock_shared(key), "
                                    : "SELECT pg_try_advisory_xact_lock(key), ") +
            ("CASE WHEN pg_try_advisory_lock(key # 1) THEN pg_advisory_unlock(key # 1) END" + key),
        {lock_name(xid)}};
}

PartResult JoinedWork::check_unseen_write(Connection& connection, const Xid& xid) const {
    const auto holders = connection.execute(
        {{"SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock' "
          "AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = "
          "hashtextextended($1::text, 0) # 1)",
          {lock_name(xid)}}});
    if (!holders) {
        return failure(xid, holders.error());
    }
    if (!holders->back().is_true(0, 0)) {
        return {};
    }
    auto passed = wire::raise_doubt(wire::Doubt::unseen_write, participant_,
                                    "an independent request of this transaction has written, and "
                                    "this request cannot see its rows: read before that request");
    if (!passed) {
        return part_failure(PartFailure::Kind::part_failed, std::move(passed.error()));
    }
    return {};
}

std::expected<ConnectionPool::Lease, PartFailure>
JoinedWork::begin(ConnectionPool& pool, const Xid& xid, JoinAccess access) const {
    for (bool may_be_stale = true;; may_be_stale = false) {
        auto lease = pool.acquire();
        if (!lease) {
            return failure(xid, lease.error());
        }
        // This turns prepared statements off. Work that meets an outdated one must run again, which
        // a handler cannot do after its calls.
        static_cast<LibpqConnection&>(**lease).mark_as_lent();
        Commands commands = (*lease)->guarded({resource_->store_.begin()});
        commands.push_back(try_lock(xid, access));
        const auto begun = (*lease)->execute(commands);
        if (begun && begun->back().is_true(0, 0)) {
            if (auto seen =
                    begun->back().is_true(0, 1) ? PartResult() : check_unseen_write(**lease, xid);
                !seen) {
                return std::unexpected(std::move(seen.error()));
            }
            return std::move(*lease);
        }
        if (begun) {
            return part_failure(PartFailure::Kind::already_joined,
                                participant_ + " already takes part in this transaction: do its "
                                               "work in one request");
        }
        if (!begun.error().connection_lost || !may_be_stale) {
            return failure(xid, begun.error());
        }
    }
}

PartResult JoinedWork::run(Connection& connection, const Xid& xid, const Work& work,
                           const End& end) const {
    const BranchKey key{xid, 0};
    PartResult result;
    std::exception_ptr thrown;
    const auto with_vote = [&](PostgresBranch& branch) {
        try {
            result = work(branch);
        } catch (const store::Refusal&) {
            throw; // require() has the same effect wherever its statement is sent
        } catch (...) {
            thrown = std::current_exception();
        }
        return result && !thrown ? vote_yes() : vote_no({});
    };
    Worked worked =
        run_work(with_vote, resource_->options_.on_error, connection, {.key = key, .payload = {}});
    if (result && worked.later) {
        result = part_failure(PartFailure::Kind::unavailable, worked.later->reason);
    } else if (result && worked.vote.vote == Vote::no) {
        result = part_failure(PartFailure::Kind::part_failed, worked.vote.reason);
    } else if (result) {
        result = end(connection, worked.hooks);
    }
    connection.reset();
    resource_->hooks_.keep(key, std::move(worked.hooks), Outcome::aborted);
    if (thrown) {
        std::rethrow_exception(thrown);
    }
    return result;
}

std::expected<bool, PartFailure> JoinedWork::has_written(Connection& connection, const Xid& xid,
                                                         JoinAccess access) const {
    // The guard's cursor proves that this is still the transaction in which the work began.
    const auto asked = connection.run("MOVE 0 IN concordat_guard; " + sql_after_work() +
                                      "SELECT pg_current_xact_id_if_assigned() IS NOT NULL");
    if (!asked) {
        return failure(xid, asked.error());
    }
    if (!asked->back().is_true(0, 0)) {
        // A write to a foreign table takes no transaction id. The prepare will refuse it.
        const auto foreign = connection.run(
            "SELECT CASE WHEN EXISTS (SELECT FROM pg_foreign_table) THEN EXISTS (SELECT FROM "
            "pg_locks JOIN pg_foreign_table ON ftrelid = relation WHERE pid = pg_backend_pid() AND "
            "mode = 'RowExclusiveLock') END");
        if (!foreign) {
            return failure(xid, foreign.error());
        }
        return foreign->back().is_true(0, 0);
    }
    if (access != JoinAccess::read) {
        return true;
    }
    // Later readers would see old values.
    const auto locked = connection.execute({try_lock(xid, JoinAccess::write)});
    if (!locked) {
        return failure(xid, locked.error());
    }
    if (!locked->back().is_true(0, 0)) {
        return part_failure(
            PartFailure::Kind::part_failed,
            "a GET request has written while another request of its transaction was reading");
    }
    return true;
}

PartResult JoinedWork::claim(Connection& connection, const BranchKey& key,
                             store::Hooks& hooks) const {
    const BranchStore& store = resource_->store_;
    const auto prepared = connection.prepare({store.claim_new(key)}, store.gid(key));
    if (prepared || prepared.error().connection_lost) { // the hooks' poll finds out
        resource_->hooks_.keep(key, std::exchange(hooks, {}));
    }
    if (prepared) {
        return {};
    }
    // The work's own constraints are checked by now, so this is a tombstone or its lock.
    constexpr std::string_view integrity_violation = "23";
    return prepared.error().sqlstate.starts_with(integrity_violation)
               ? part_failure(PartFailure::Kind::transaction_closed, "the transaction is aborted")
               : failure(key.xid, prepared.error());
}

std::unexpected<PartFailure> JoinedWork::failure(const Xid& xid, const SqlError& error) const {
    tell(resource_->options_.on_error, {xid, 0}, error.message);
    if (error.connection_lost) { // the message names hosts and users
        return part_failure(PartFailure::Kind::unavailable, "the database cannot be reached");
    }
    const bool may_pass = error.sqlstate.empty() || sqlstate::is_unavailable(error.sqlstate);
    return part_failure(may_pass ? PartFailure::Kind::unavailable : PartFailure::Kind::part_failed,
                        reason_of(error.sqlstate, error.message));
}

} // namespace concordat::postgres
