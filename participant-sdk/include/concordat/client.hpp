#pragma once

// The client of a coordinator: starts transactions and learns their outcome.
//
//   concordat::Client client({.coordinators = {"http://127.0.0.1:7001", …}});
//   auto done = client.submit({.branches = {{"orders", R"({"sku":"a"})"}, …}});
//   if (!done) …                                  // done.error().effect says what is known
//   else if (done->outcome == Outcome::committed) …
//
// Every submission carries an xid chosen here before the first attempt and travels as PUT, so that
// each retry, at whatever node, is the same submission: a lost answer can never start it twice.
//
// Threading: every member from any thread; calls block the caller up to their deadline, except
// submit_async().
// Errors: ClientError, with its effect. Nothing throws.

#include <concordat/component.hpp>
#include <concordat/cxx23.hpp>
#include <concordat/identifiers.hpp>
#include <concordat/tls.hpp>
#include <concordat/transaction.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace concordat {

struct ClientError;
class Saga;

struct ClientOptions {
    /// Base URLs, the nearest first. The one that answered last is asked first, but the client
    /// returns to the first URL about a minute after that node is healthy again.
    std::vector<std::string> coordinators{};
    std::string bearer_token{}; ///< empty = none
    std::chrono::milliseconds connect_timeout{1000};
    /// Of one attempt, beyond the time that the coordinator was asked to wait.
    std::chrono::milliseconds attempt_timeout{5000};
    /// Of a call with all its attempts. It ends in an error whose effect is unknown if an attempt
    /// may have had one. submit() waits for the outcome of a saga as long as the saga's timeout in
    /// addition. The default outlasts a transaction's usual 30 s, so that its abort still arrives.
    std::chrono::milliseconds deadline{35000};
    std::chrono::milliseconds backoff_initial{50}; ///< full jitter, doubled per round of nodes
    std::chrono::milliseconds backoff_cap{2000};
    std::size_t max_connections = 64; ///< per coordinator
    TlsFiles tls{};                   ///< for coordinators behind https
    /// Calls of submit_async() whose callback has not begun. Further ones get "overloaded".
    std::size_t max_in_progress = 1000;
    /// A file whose token takes the place of `bearer_token`. A change counts within a second.
    std::string token_file{};
    /// Hears why all coordinators have failed once more, before a call asks them again. It runs on
    /// any thread, and must neither block nor throw.
    std::function<void(const ClientError&)> on_retry{};
    /// get(), wait() and abort() follow the runs of `conflict_retries`. For that, no new xid may
    /// end like ".2", so set it on all clients of the cluster. set_strict() implies it.
    bool reserve_retry_xids = false;
    bool require_outside = true; ///< with `false`, the client refuses each new transaction
};

struct BranchOrder {
    std::string participant{};                          ///< registered name
    std::string payload{};                              ///< JSON text, passed through untouched
    std::optional<std::chrono::milliseconds> timeout{}; ///< per call to this participant
    bool result = false;                                ///< asks for the result of its work
};

/// How a step of a saga is undone. What is empty is the step's own.
struct Compensation {
    std::string participant{};
    std::string payload{}; ///< JSON text
    std::optional<std::chrono::milliseconds> timeout{};
};

/// A step of a saga: it takes effect at once, and is undone when the saga fails.
struct StepOrder {
    std::string name{};                                 ///< `[a-z0-9-]{1,32}`, once in a saga
    std::string participant{};                          ///< registered name
    std::string payload{};                              ///< JSON text, passed through untouched
    std::optional<std::chrono::milliseconds> timeout{}; ///< per call to this participant
    /// Of each step before the pivot, unless there is nothing to undo.
    std::optional<Compensation> compensation{};
    bool nothing_to_undo = false;
    /// It is reserved only, and confirmed or released when the saga is decided (TCC).
    bool hold = false;
    /// Earlier steps that must be done first. Absent, it is the one before; empty, none.
    std::optional<std::vector<std::string>> after{};
    std::vector<std::string> uses{}; ///< earlier steps whose results it gets, and comes after
    bool pivot = false; ///< the point of no return: those behind it are tried until they are done
    std::optional<std::chrono::milliseconds> delay{}; ///< from the end of the steps before it
    bool result = false; ///< asks for the result of a step on hold. Other steps always give theirs
};

enum class WaitFor : std::uint8_t {
    begun,      ///< BEGIN is durable; the outcome is still open
    decision,   ///< committed or aborted is durable
    completion, ///< all participants have acknowledged
    /// The decision, and after a commit up to 3 s until the participants have committed too, so
    /// that you can read your writes. It does not wait for the steps after a pivot.
    brief_completion,
};

/// A lock between services (docs/guides/locks.md).
struct TransactionLock {
    std::string name{}; ///< `[A-Za-z0-9._:/-]{1,128}`
    bool shared = false;
    /// That of your own hold, which the transaction joins: nobody gets the lock before it has
    /// ended, whatever becomes of your session. 0: the transaction waits for the lock.
    std::uint64_t token = 0;
};

struct Submission {
    /// Set it with Xid::of(), so that you can safely submit again. Without it, each call begins a
    /// new transaction under a random id.
    std::optional<Xid> xid{};
    Protocol protocol = Protocol::two_phase;
    std::vector<BranchOrder> branches{};
    std::optional<std::chrono::milliseconds> timeout{}; ///< until it must be decided
    std::map<std::string, std::string> metadata{};
    WaitFor wait_for = WaitFor::brief_completion;
    std::string traceparent{}; ///< W3C trace context; empty = current_trace()
    std::string tracestate{};  ///< the same
    /// So many times it is run anew when it was aborted because of another transaction, see
    /// is_conflict(). Each run has an xid of its own, "x.2" after "x", so the same submission may
    /// still be repeated by whoever has lost the answer.
    unsigned conflict_retries = 0;
    /// A saga, whatever `protocol` says. It has no branches.
    std::vector<StepOrder> steps{};
    /// It starts when it has all of them, and holds them until its participants are done: nobody
    /// else who asks for one of them sees it half done. `timeout` counts meanwhile.
    std::vector<TransactionLock> locks{};
};

struct BranchStatus {
    std::string participant;
    std::string state; ///< as the API names it
    std::string last_error;
    std::string step{};    ///< of a saga: its name
    std::string result{};  ///< JSON text of a step, or of a branch that was asked; empty: absent
    std::string code{};    ///< of its refusal
    std::string details{}; ///< of its refusal: JSON text, or empty
};

struct TransactionStatus {
    std::string xid;
    std::string state;              ///< as the API names it
    std::optional<Outcome> outcome; ///< empty while undecided
    std::string reason;             ///< why it was decided so
    std::string detail;             ///< for people, e.g. who refused and why
    std::vector<BranchStatus> branches;
    std::uint64_t changed_index = 0; ///< grows with every change
    bool waits_for_locks = false;
    std::optional<bool> conflict{}; ///< as the node sent it; call is_conflict() instead
    std::string code{};             ///< of the refusal that has aborted it
    std::string details{};          ///< of that refusal: JSON text, or empty
    bool details_expired = false;   ///< only the outcome is still known, and no result
};

/// Aborted, and only because another transaction was in the way: a deadlock, a lock that was not
/// free in time, a serialization failure. The same work may succeed as a new transaction.
[[nodiscard]] bool is_conflict(const TransactionStatus& status);

struct ClientError {
    /// Of the API, or "unreachable", "bad-answer", "invalid-request", "stopped".
    std::string code;
    std::string detail; ///< for people
    Effect effect = Effect::unknown;
    bool retryable = false; ///< the same call may succeed later
    int http_status = 0;    ///< 0: no answer
    std::string xid;        ///< to submit the same again when the effect is unknown
    /// Set if the transaction was decided, and only the wait for its completion has failed.
    std::optional<Outcome> outcome{};
};

template <class T>
using ClientResult = std::expected<T, ClientError>;

struct ParticipantRegistration {
    std::string base_url{};
    std::optional<std::chrono::milliseconds> call_timeout{};
    std::optional<std::uint32_t> max_concurrent_calls{};
    /// From Participant::database_ids(). With them, calls for this name reach no other database.
    std::vector<std::string> database_ids{};
    std::vector<std::string> metadata_keys{}; ///< are added to those that the cluster has
};

struct CutOptions {
    std::vector<std::string> participants{}; ///< registered names; empty = all
    /// How long commits may be held: 500 ms if absent, 2 s at most. After that the cut is broken.
    std::optional<std::chrono::milliseconds> limit{};
    unsigned attempts = 5; ///< cuts that are tried; at least 1
};

/// A short time in which no transaction is half committed at the chosen participants.
struct Cut {
    std::string id;
    std::vector<std::string> sagas; ///< xids of unfinished sagas, which snapshots may show in part
    /// The group was restored, so branches may commit without it. List the prepared branches before
    /// the snapshots, and discard the snapshots if only some show one of these xids as committed.
    bool restored = false;
};

class Client {
public:
    CONCORDAT_OF_CLIENT explicit Client(ClientOptions options);
    /// Calls stop(), and waits for the callbacks of submit_async(). Not from such a callback.
    ~Client();
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;

    /// Runs a transaction. A value has an outcome unless only `begun` was waited for. With
    /// `conflict_retries` it is that of the last run, whose xid it names.
    [[nodiscard]] ClientResult<TransactionStatus> submit(const Submission& submission);

    using Callback = std::move_only_function<void(ClientResult<TransactionStatus>)>;
    /// submit() without a thread that waits. `callback` gets the result exactly once, never within
    /// this call. One thread of the client runs all callbacks in turn; they may call the client,
    /// and what they throw is logged. `stop` ends this call alone, with the error "stopped". It
    /// does not abort the transaction: the error's effect says whether that may have started.
    void submit_async(Submission submission, Callback callback, std::stop_token stop = {});

    /// Interactive: open, enlist branch after branch, then decide. With locks it returns when the
    /// transaction has them; the error "lock-taken" says that they were not free in time.
    [[nodiscard]] ClientResult<TransactionStatus> begin(const Submission& submission = {});
    /// After an unknown effect abort, and begin anew under another xid: the branch may still come.
    [[nodiscard]] ClientResult<TransactionStatus> enlist(const Xid& xid, const BranchOrder& branch);
    [[nodiscard]] ClientResult<TransactionStatus>
    commit(const Xid& xid, WaitFor wait_for = WaitFor::brief_completion);
    /// An interactive saga, begun with Protocol::saga: runs the step and tells its state: "done",
    /// "refused" or, on hold, "prepared". A program that died may begin anew under the same xid,
    /// and gets what became of the steps that it has run. Only the step's own participant can undo
    /// it.
    [[nodiscard]] ClientResult<BranchStatus> run_step(const Xid& xid, const StepOrder& step);
    /// Ends it. `steps` are all that are done, as far as the program knows; if others are, too, the
    /// error is "steps-differ", and nothing is committed.
    [[nodiscard]] ClientResult<TransactionStatus>
    commit(const Xid& xid, const std::vector<std::string>& steps,
           WaitFor wait_for = WaitFor::brief_completion);
    /// Also for a submitted transaction that is still undecided.
    [[nodiscard]] ClientResult<TransactionStatus> abort(const Xid& xid);

    /// Runs `work` as a saga (<concordat/saga.hpp>). It takes a Saga&, and returns void, a value or
    /// a TransactionResult. The result is a TransactionResult with that value, after the commit and
    /// up to 3 s for its completion. A refusal that `work` returns, or throws with value(), aborts
    /// the saga. Other exceptions pass and decide nothing, so another run can continue.
    template <class Work>
    [[nodiscard]] auto saga(const Xid& xid, Work work, const TransactionOptions& options = {}) {
        return client::with_value_of<Saga&>(
            work, [&](const auto& plain) { return run_saga(xid, plain, options); });
    }

    /// Runs `work` during a cut. It takes a const Cut&, starts one snapshot in each database, and
    /// returns void or a value. Commits wait meanwhile, so read the snapshots after this call.
    /// The result is a ClientResult with the value of a confirmed cut. The value of a broken cut is
    /// destroyed, and `work` runs again. After the last attempt the error is "cut-broken",
    /// "cut-busy" or "participant-behind". An exception of `work` releases the hold and passes.
    template <class Work>
    [[nodiscard]] auto cut(Work work, const CutOptions& options = {}) {
        using Value = std::remove_cvref_t<std::invoke_result_t<Work&, const Cut&>>;
        if constexpr (std::is_void_v<Value>) {
            return run_cut(std::ref(work), options);
        } else {
            std::optional<Value> value;
            auto done = run_cut(
                [&](const Cut& current) {
                    value.reset(); // the old snapshots end before the new ones start
                    value.emplace(work(current));
                },
                options);
            // NOLINTNEXTLINE(bugprone-unchecked-optional-access): a cut succeeds after the work
            return done ? ClientResult<Value>(std::in_place, std::move(*value))
                        : ClientResult<Value>(std::unexpect, std::move(done.error()));
        }
    }

    /// Linearizable: what is returned was true during the call.
    [[nodiscard]] ClientResult<TransactionStatus> get(const Xid& xid);
    /// get() until there is an outcome. After `limit` the last status, without an outcome.
    [[nodiscard]] ClientResult<TransactionStatus> wait(const Xid& xid,
                                                       std::chrono::milliseconds limit);

    /// Tells the coordinator where a participant is. Idempotent.
    [[nodiscard]] ClientResult<void> register_participant(const ParticipantName& name,
                                                          const ParticipantRegistration& where);
    /// The same with a name that is still to be checked: "invalid-request" when it is none.
    [[nodiscard]] ClientResult<void> register_participant(std::string_view name,
                                                          const ParticipantRegistration& where);

    /// Ends all calls at once, those that run and later ones, with the error "stopped". What had
    /// been sent may take effect: the error says so. For a service that stops; idempotent.
    void stop();

private:
    [[nodiscard]] TransactionResult<void>
    run_saga(const Xid& xid, const std::function<TransactionResult<void>(Saga&)>& work,
             const TransactionOptions& options);
    [[nodiscard]] ClientResult<void> run_cut(const std::function<void(const Cut&)>& work,
                                             const CutOptions& options);

    class Impl;
    std::unique_ptr<Impl> impl_;
};

} // namespace concordat
