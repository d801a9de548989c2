#pragma once

// One service's share of a joined transaction while its work runs: its calls and their receipts.
//
// Threading: every member from any thread. Ownership: shared with the contexts of threads and with
// calls, which may outlive the work.

#include "participant-sdk/src/postgres/joined_branches.hpp"
#include "participant-sdk/src/service/joining_messages.hpp"

#include <concordat/joining.hpp>
#include <concordat/tracing.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <thread>

namespace concordat::service {

class Part : public std::enable_shared_from_this<Part> {
public:
    /// The branch is null for work without a database.
    using Work = std::function<postgres::PartResult(PostgresBranch*)>;

    /// `callers` ends with this service. `place` names its endpoint or function.
    Part(Xid xid, NameList callers, std::string_view place)
        : xid_(std::move(xid)), callers_(std::move(callers)), place_(place) {}
    /// Null if the calling thread has none.
    [[nodiscard]] static std::shared_ptr<Part> current();
    [[nodiscard]] const Xid& xid() const noexcept { return xid_; }

    /// Runs `work` in this part's context, and ends the part. Once, on the thread that created it.
    [[nodiscard]] postgres::PartResult run(const Work& work, PostgresBranch* branch);
    /// Runs a transaction that `participant` has opened inside this part.
    [[nodiscard]] postgres::PartResult run_inner(const Work& work, bool uses_database,
                                                 const std::string& participant);
    [[nodiscard]] NameList receipts() const;

    /// For an outgoing call, with the trace of the calling thread or else that of the part.
    [[nodiscard]] HeaderList headers() const;
    /// Begins a call or an inner transaction. Unless settle() follows, the part fails with
    /// `complaint`, or has it as a doubt if the call only reads. Nothing: the part has ended.
    [[nodiscard]] std::optional<std::uint64_t> expect(std::string complaint, bool reads = false);
    void settle(std::uint64_t number, const NameList& receipts);

private:
    postgres::PartResult end();

    const Xid xid_;
    const NameList callers_;
    const std::string place_;
    const TraceContext trace_ = current_trace();
    const std::thread::id thread_ = std::this_thread::get_id();
    PostgresBranch* branch_ = nullptr; ///< only for that thread
    mutable std::mutex mutex_;         ///< guards what follows
    bool has_ended_ = false;
    std::uint64_t last_number_ = 0;
    std::map<std::uint64_t, std::string> complaints_;
    std::map<std::uint64_t, std::string> doubts_;
    NameList receipts_;
};

} // namespace concordat::service
