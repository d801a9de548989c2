#pragma once

// One service's share of a joined transaction while the work of one request runs: its calls, their
// receipts, and the tickets that it knows.
//
// Threading: every member from any thread. Ownership: shared with the contexts of threads and with
// calls, which may outlive the work.

#include "participant-sdk/src/client/joined_work.hpp"
#include "participant-sdk/src/joining/joining_messages.hpp"
#include "participant-sdk/src/joining/tickets.hpp"
#include "participant-sdk/src/store/joined_work.hpp"

#include <concordat/joining.hpp>
#include <concordat/tracing.hpp>

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <thread>

namespace concordat::service {

/// What a caller learns from work that has succeeded.
struct Receipts {
    NameList steps{};
    Tickets tickets{};
};

struct PartOrder {
    std::string endpoint{};  ///< or the name of the function
    store::AnyBranch kind{}; ///< of the branch that the work takes
    store::JoinAccess access = store::JoinAccess::write;
    NameList callers{};
    bool takes_tickets = true; ///< false: the caller's library is older than they are
    Tickets tickets{};
    bool is_caller = false;
    bool continues = false; ///< it is a further request, or runs in one
    Entrance entrance{};
    std::shared_ptr<Part> outer{}; ///< the work that uses this one as its second database
};

class Part final : public client::JoinedWork, public std::enable_shared_from_this<Part> {
public:
    Part(Xid xid, std::string participant, PartOrder order);
    /// Null if the calling thread has none.
    [[nodiscard]] static std::shared_ptr<Part> current();
    [[nodiscard]] const Xid& xid() const noexcept { return xid_; }

    /// Runs `work` in this part's context, and ends the part. Once, on the thread that created it.
    [[nodiscard]] store::PartResult run(const store::PartWork& work, store::AnyBranch branch);
    [[nodiscard]] bool has_ended() const override;
    [[nodiscard]] Receipts receipts() const;

    /// The branch that this work, or work around it, has at `participant`. Nothing: it has none.
    /// An empty branch: the calling thread may not use it.
    [[nodiscard]] std::optional<store::AnyBranch> branch_at(const std::string& participant) const;
    /// For a second database, as if this work called its service.
    [[nodiscard]] PartOrder order_for(std::string_view endpoint, store::AnyBranch kind);

    /// For an outgoing call, with the trace of the calling thread or else that of the part.
    [[nodiscard]] HeaderList headers() const;
    /// The value of Concordat-Open for an outgoing call, or an empty text.
    [[nodiscard]] std::string tickets_header() const;
    /// Begins a call or an inner transaction. Unless settle() follows, the part fails with
    /// `complaint`, or has it as a doubt if the call only reads. Nothing: the part has ended.
    [[nodiscard]] std::optional<std::uint64_t> expect(std::string complaint, bool reads = false);
    void settle(std::uint64_t number, const Receipts& receipts);
    /// A callee has answered 503. The work around this one learns it too.
    void note_unavailable_callee();
    [[nodiscard]] bool has_unavailable_callee() const { return has_unavailable_callee_; }

private:
    store::PartResult end();
    [[nodiscard]] NameList chain() const;

    const Xid xid_;
    const std::string participant_;
    const PartOrder order_;
    const TraceContext trace_ = current_trace();
    const std::thread::id thread_ = std::this_thread::get_id();
    std::atomic<bool> has_unavailable_callee_ = false;
    store::AnyBranch branch_;  ///< only for that thread
    mutable std::mutex mutex_; ///< guards what follows
    bool has_ended_ = false;
    std::uint64_t last_number_ = 0;
    std::map<std::uint64_t, std::string> complaints_;
    std::map<std::uint64_t, std::string> doubts_;
    Receipts receipts_;
};

} // namespace concordat::service
