#pragma once

// The seam between the commit protocols and the store that holds a participant's data.
//
// What: a Resource makes branches prepared, committed or aborted, durably. The SDK brings two for
// PostgreSQL (<concordat/postgres.hpp>); a service with another store implements this interface.
// Why: the participant side of the protocols (deliveries, votes, acceptors, termination) is the
// same for every store and is tested without one.
//
// Contract of every operation:
//   - idempotent, also when it is delivered late, twice, or at the same time to several replicas of
//     the service: the truth is in the store, never in the memory of a process;
//   - what it reports is durable before it returns;
//   - it throws nothing.
// Threading: called from several threads at once, also for the same branch.

#include <concordat/branch.hpp>
#include <concordat/cxx23.hpp>
#include <concordat/identifiers.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace concordat {

/// The metadata that a participant has declared, by key. Nothing: the transaction has no value.
using BranchMetadata = std::map<std::string, std::optional<std::string>>;

/// What a branch must remember beside its data, to be finished without its coordinator.
struct BranchContext {
    std::string participant{}; ///< the name under which the coordinator knows this one
    Protocol protocol = Protocol::two_phase;
    std::vector<Peer> peers{}; ///< all participants, this one included
    std::uint16_t quorum = 0;
    bool coordinator_is_acceptor = false;
    std::string capability{};                ///< secret shared by the peers of this transaction
    std::vector<std::string> coordinators{}; ///< base URLs to inquire at
    /// Tells the uses of one xid apart: `GROUP-RUN.NONCE.DIGEST`, or empty. See FirstUse.
    std::string use{};
    BranchMetadata metadata{};
    std::map<std::string, std::string> headers{}; ///< that carry metadata, with names in lower case
    bool operator==(const BranchContext&) const = default;
};

struct PrepareOrder {
    BranchKey key;
    std::uint64_t epoch = 0; ///< of the sender; lower than one seen before: refused
    std::string payload{};   ///< raw JSON text; "" = absent
    BranchContext context{};
    bool is_announced = false; ///< by announce(), which has returned true
    /// In one phase: a step of a saga, or the undo of one. It stays committed although the saga may
    /// abort.
    bool is_step = false;
    /// For an undo: the time since its step was done in this store. While the store surely keeps
    /// outcomes of that age, it refuses the undo unless the step is committed.
    std::optional<std::chrono::seconds> step_age{};
    /// The client asks for the result. The store keeps it with the work, `null` if there is none,
    /// and votes yes in place of read-only.
    bool wants_result = false;
};

/// The use under which a prepared or committed branch did its work. A store need not keep uses. It
/// must report only the stored one, never that of the call: coordinators take it as proof.
struct FirstUse {
    std::string use{}; ///< empty: none is stored
    BranchState state = BranchState::unknown;
};

/// The ids of a store's database, sorted. Nothing: this kind of store has no ids, and serves every
/// call. An empty list: the database has no id, and serves only calls that name none.
using DatabaseIds = std::optional<std::vector<std::string>>;

/// Why an operation did not do its work.
struct NotDone {
    enum class Kind : std::uint8_t {
        refused, ///< for good: repeating it changes nothing
        later,   ///< nothing was done; the same operation may succeed after `retry_after`
        unknown, ///< it may have been done; repeat it to find out
    };
    Kind kind = Kind::unknown;
    std::string reason{};             ///< for people
    std::optional<Outcome> outcome{}; ///< of this branch, when known
    std::chrono::milliseconds retry_after{0};
    FirstUse first_use{}; ///< with a refusal
};

struct VoteCast {
    Vote vote = Vote::no;
    std::string reason{}; ///< of a no; see escaped_reason()
    /// JSON text of at most 16 KiB, for a client that asks, and for a step's undo and later steps.
    std::string result{};
    FirstUse first_use{};  ///< set by the Resource, not by the work
    std::string code{};    ///< of a no, for the client's program
    std::string details{}; ///< of a no: JSON text, or empty
};

/// What a Resource stores and returns when the service's work refuses with `reason`. A stored
/// reason may be a mark on which coordinators act, such as "settled" or "undone". A text that could
/// be taken for one gets the prefix "refused: ". One that begins with "retryable: " stays a
/// conflict. Do not pass AcceptorState::reason: store that as it is.
[[nodiscard]] std::string escaped_reason(std::string reason);
/// The same for a no that may have a code and details. They become a second line of the text.
[[nodiscard]] std::string stored_reason(const VoteCast& no);

/// Result of commit_one_phase: the branch is finished either way.
struct OnePhaseResult {
    Outcome outcome = Outcome::aborted;
    std::string reason{};
    std::string result{}; ///< as in VoteCast, also when it is asked again
    std::string use{};    ///< of a committed branch: see FirstUse
};

/// A branch as an acceptor of the decision (Gray & Lamport 2006; Keidar & Dolev 1998).
struct AcceptorState {
    BranchState state = BranchState::unknown;
    std::string capability{}; ///< empty while no PREPARE arrived
    Ballot promised{};
    std::optional<Ballot> accepted{};
    Outcome accepted_value = Outcome::aborted; ///< meaningful with `accepted`
    std::string reason{}; ///< of an aborted branch, where it is known; of a tombstone to be written
    std::string result{}; ///< of a committed branch, where it has one
    std::string use{};    ///< of a prepared or committed branch: see FirstUse
    bool operator==(const AcceptorState&) const = default;
};

/// A prepared branch that waits for its outcome.
struct InDoubtBranch {
    BranchKey key;
    std::chrono::milliseconds age{0}; ///< on the clock of the store
    std::optional<BranchContext> context{};
    /// Prepared for a joined transaction, and its vote was never asked for. It can only abort.
    bool has_not_voted = false;
};

/// The transactions whose prepared branches hold a lock for which other work waits.
struct Blockers {
    std::vector<Xid> xids{};
    bool are_certain = true; ///< false: the store only knows that they have a prepared branch
};

class Resource {
public:
    virtual ~Resource() = default;

    /// These orders are prepared next, each by a call of its own. A store that writes something
    /// about each of them before the work may do so here for all at once, and returns true then.
    virtual bool announce(std::span<const PrepareOrder> orders) {
        static_cast<void>(orders);
        return false;
    }
    /// Runs the service's work and makes it durable but undecided. A no writes a tombstone before
    /// it is returned: the branch can never be prepared afterwards. A repeated prepare of a
    /// prepared or committed branch votes yes again without running the work.
    /// refused: a later epoch has been seen, or the branch is prepared with another payload.
    virtual std::expected<VoteCast, NotDone> prepare(const PrepareOrder& order) = 0;
    /// refused: with an outcome, the branch is aborted; without one, the prepared branch is gone,
    /// which is an alarm.
    virtual std::expected<void, NotDone> commit(const BranchKey& key) = 0;
    /// Several at once, where that costs a store less: as many results.
    virtual std::vector<std::expected<void, NotDone>> commit_all(std::span<const BranchKey> keys) {
        std::vector<std::expected<void, NotDone>> done;
        for (const BranchKey& key : keys) {
            done.push_back(commit(key));
        }
        return done;
    }
    /// Also before the prepare: then the tombstone refuses it. refused: the branch is committed.
    virtual std::expected<void, NotDone> abort(const BranchKey& key) = 0;
    /// The only branch of its transaction: work and decision in one local transaction.
    /// later: neither this nor any other delivery of it is at work; otherwise unknown, because the
    /// coordinator may abort by itself what it believes was never begun. refused: the branch is
    /// prepared, for another transaction of the same xid.
    virtual std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder& order) = 0;

    /// Reads the state of a branch and passes it to `rule`, which returns what it shall be; changes
    /// are durable before the call returns the new state. The only change of `state` that a rule
    /// may ask for is unknown → aborted (a tombstone). Atomic against other calls for this branch.
    using AcceptorRule = std::function<AcceptorState(const AcceptorState&)>;
    virtual std::expected<AcceptorState, NotDone> change_acceptor(const BranchKey& key,
                                                                  const AcceptorRule& rule) = 0;
    /// For several branches at once, where that costs a store less: each that is prepared and has
    /// promised and accepted nothing accepts "committed" at ballot 0, durably. Returns for each
    /// whether it did; change_acceptor() is asked about the others.
    virtual std::vector<bool> accept_first(std::span<const BranchKey> keys) {
        return std::vector<bool>(keys.size());
    }

    /// Prepared branches at least this old, oldest first, at most `limit`.
    virtual std::expected<std::vector<InDoubtBranch>, NotDone>
    in_doubt(std::chrono::milliseconds min_age, std::size_t limit) = 0;
    /// Removes records that nobody can need any more. Called now and then on a thread of its own,
    /// and again at once if it returns 1,000 or more. The result is the number of records.
    virtual std::expected<std::size_t, NotDone> forget_finished() { return 0; }
    /// Empty when the store can take work; otherwise what is wrong with it, for readiness.
    virtual std::string problem() { return {}; }
    /// True if prepared branches hold locks in the store. Participant::drain() then waits for them.
    [[nodiscard]] virtual bool holds_locks() const { return false; }
    /// Returns when the hooks of all branches that have ended here have run.
    virtual void wait_for_hooks() {}
    /// Takes the place of prepare() for a step of a joined transaction (<concordat/joining.hpp>).
    /// It runs no work: it stores the context, and votes yes if a request has prepared the branch.
    /// later: the request has not done so yet. A resource that wraps another passes it on.
    virtual std::expected<VoteCast, NotDone> vote_joined(const PrepareOrder& /*order*/) {
        return std::unexpected(NotDone{
            NotDone::Kind::refused,
            "this participant cannot join: that needs a PostgresResource or a MysqlResource"});
    }
    /// abort() for a call with a use. refused, with `first_use`: the branch is prepared under
    /// another stamp, or committed. A resource that wraps another passes it on.
    virtual std::expected<void, NotDone> abort_use(const BranchKey& key,
                                                   const std::string& /*use*/) {
        return abort(key);
    }
    /// Reads the ids. A database without any durably gets `earlier`, or a random id if that is
    /// empty. refused: the participant answers each call with 503 and this reason, until a read
    /// succeeds. A resource that wraps another passes it on.
    virtual std::expected<DatabaseIds, NotDone> database_ids(const std::string& /*earlier*/) {
        return DatabaseIds{};
    }
    /// Asked while all workers stand still, if holds_locks(). The calls of these transactions then
    /// pass the queue. Empty after an error. A resource that wraps another passes both on.
    virtual Blockers blockers() { return {}; }
    /// For `concordat check`: the JSON text of concordat_facts(), or empty if the store has no such
    /// function. An error's reason names the remedy. A resource that wraps another passes it on.
    virtual std::expected<std::string, NotDone> database_facts() { return {}; }
    /// The result of a prepared or committed branch, or empty. It is asked for if a call wants the
    /// result, and the answer of the store lacks it. A resource that wraps another passes it on.
    virtual std::expected<std::string, NotDone> stored_result(const BranchKey& /*key*/) {
        return {};
    }
    /// The keys that the store needs beside ParticipantOptions::metadata. A resource that wraps
    /// another passes it on.
    [[nodiscard]] virtual std::vector<std::string> metadata_keys() const { return {}; }
};

} // namespace concordat
