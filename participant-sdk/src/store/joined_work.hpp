#pragma once

// What joined transactions ask of a database: docs/internals/joining.md and open-parts.md.
//
// The protocol is in src/joining. A database only runs work whose branch has no number yet, keeps
// its transaction open between requests, and prepares it.
//
// Errors: PartFailure. After one, destroy the session.

#include "participant-sdk/src/store/branch_hooks.hpp"

#include <concordat/resource.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <variant>

namespace concordat {
class MysqlBranch;
class PostgresBranch;
} // namespace concordat

namespace concordat::store {

/// Why a service's part of a transaction has no receipt.
struct PartFailure {
    enum class Kind : std::uint8_t {
        already_joined,
        transaction_closed,
        part_failed,
        unavailable,
        invalid_ticket,
        out_of_turn,
        part_lost,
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

// The failures that all databases have.
[[nodiscard]] std::unexpected<PartFailure> already_joined(const std::string& participant);
[[nodiscard]] std::unexpected<PartFailure> reader_cannot_write();
[[nodiscard]] std::unexpected<PartFailure> claim_is_refused();
[[nodiscard]] std::unexpected<PartFailure> commit_is_unknown();
/// Raises the doubt `unseen-write`.
[[nodiscard]] PartResult doubt_unseen_write(const std::string& participant);

enum class JoinAccess : std::uint8_t { write, read, independent };

/// The branch that work gets. With a null pointer it names a kind of database.
using AnyBranch = std::variant<std::monostate, PostgresBranch*, MysqlBranch*>;
using PartWork = std::function<PartResult(AnyBranch)>;

/// One connection with the open transaction of a part. Its destructor rolls back what is neither
/// prepared nor committed, and the abort hooks then run.
///
///   first request     run(), finish(), and then prepare() or limit_idle_time()
///   further request   resume(), run(), suspend()
///   local work        run(), commit()
///
/// Threading: one thread at a time.
class PartSession {
public:
    enum class Need : std::uint8_t {
        nothing,
        step_for_hooks, ///< a reader that has given up its lock, and so cannot stay open
        step,
    };
    using Time = std::chrono::milliseconds;

    virtual ~PartSession();
    PartSession(const PartSession&) = delete;
    PartSession& operator=(const PartSession&) = delete;

    /// What `work` throws passes.
    [[nodiscard]] PartResult run(const PartWork& work);
    [[nodiscard]] virtual std::expected<Need, PartFailure> finish() = 0;
    /// The database ends the session if it stays idle for this long.
    [[nodiscard]] virtual PartResult limit_idle_time(Time limit) = 0;
    /// Gives the next request a session as new.
    [[nodiscard]] virtual PartResult resume(Time limit) = 0;
    /// True if that request has written, or has registered a hook.
    [[nodiscard]] std::expected<bool, PartFailure> request_has_effect() {
        return hooks_.size() > earlier_hooks_ ? true : request_has_written();
    }
    /// Ends that request as a commit would, or as a rollback would with `undoes`.
    [[nodiscard]] PartResult suspend(Time limit, bool undoes);
    [[nodiscard]] virtual PartResult prepare(std::uint16_t branch) = 0;
    [[nodiscard]] virtual PartResult commit() = 0;

protected:
    using Voter = std::function<VoteCast(AnyBranch)>;

    PartSession(Xid xid, BranchHooks& keeper) : xid_(std::move(xid)), keeper_(keeper) {}
    /// Calls `vote` with a branch, and passes its hooks to add_hooks().
    [[nodiscard]] virtual PartResult perform(const Voter& vote) = 0;
    /// True for the error of a require(), which has the same effect wherever its statement is sent.
    [[nodiscard]] virtual bool is_refusal(const std::exception& error) const = 0;
    [[nodiscard]] virtual std::expected<bool, PartFailure> request_has_written() = 0;
    [[nodiscard]] virtual PartResult end_request(Time limit, bool undoes) = 0;

    [[nodiscard]] const Xid& xid() const noexcept { return xid_; }
    [[nodiscard]] bool has_hooks() const noexcept { return !hooks_.empty(); }
    void add_hooks(Hooks hooks);
    /// The branch is prepared, or may be. The hooks wait for its outcome.
    void keep_hooks(std::uint16_t branch) { keeper_.keep({xid_, branch}, take_hooks()); }
    void run_commit_hooks() { keeper_.keep({xid_, 0}, take_hooks(), Outcome::committed); }
    void drop_hooks() noexcept { hooks_.clear(); }

private:
    [[nodiscard]] Hooks take_hooks() { return std::exchange(hooks_, {}); }

    const Xid xid_;
    BranchHooks& keeper_;
    Hooks hooks_;
    std::size_t earlier_hooks_ = 0; ///< how many of them belong to earlier requests
};

/// The connections for joined work. Decisions never wait for them. Threading: any thread.
/// Ownership: its resource outlives it, and it outlives its sessions.
class JoinedDatabase {
public:
    using Begun = std::expected<std::unique_ptr<PartSession>, PartFailure>;

    JoinedDatabase() = default;
    virtual ~JoinedDatabase() = default;
    JoinedDatabase(const JoinedDatabase&) = delete;
    JoinedDatabase& operator=(const JoinedDatabase&) = delete;

    [[nodiscard]] virtual AnyBranch kind() const = 0;
    /// How long a request may wait for a place.
    [[nodiscard]] virtual std::chrono::milliseconds patience() const = 0;
    [[nodiscard]] virtual Begun begin(const Xid& xid, JoinAccess access) = 0;
    /// For a request without a transaction. It has other connections, because it may wait for
    /// joined work, or open a transaction.
    [[nodiscard]] virtual Begun begin_local() = 0;
};

/// A Resource whose database can join.
class Joinable {
public:
    virtual ~Joinable() = default;
    [[nodiscard]] virtual std::unique_ptr<JoinedDatabase>
    open_for_joining(std::string participant, std::size_t connections) = 0;
};

} // namespace concordat::store
