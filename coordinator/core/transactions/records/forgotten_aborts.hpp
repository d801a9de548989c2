#pragma once

// Why transactions were aborted whose records ReplicatedState has forgotten. Commits need no
// explanation, and there are many more of them: without them, aborts are remembered for much
// longer.
//
// For readers alone. Nothing that the log decides may depend on it: nodes of earlier versions do
// not have it. A function of the log like the rest of the replicated state.

#include "coordinator/core/ids.hpp"
#include "coordinator/core/shared_pages.hpp"

#include <cstddef>
#include <memory>
#include <set>
#include <string_view>
#include <unordered_map>

namespace concordat::core {

struct TransactionRecord;

class ForgottenAborts {
public:
    using Record = std::shared_ptr<const TransactionRecord>;
    using Records = SharedPages<Record>;

    /// Keeps the newest records: at most so many, and of their texts so many bytes.
    ForgottenAborts(std::size_t most, std::size_t most_text_bytes)
        : most_(most), most_text_bytes_(most_text_bytes) {}

    void set_limits(std::size_t most, std::size_t most_text_bytes) noexcept {
        most_ = most;
        most_text_bytes_ = most_text_bytes;
    }

    void remember(Record aborted);
    void forget_oldest();
    /// The xid is used anew.
    void drop(const Xid& xid);
    [[nodiscard]] const TransactionRecord* find(const Xid& xid) const;
    /// In order, for lists.
    [[nodiscard]] const std::set<std::string_view>& xids() const noexcept { return xids_; }

    [[nodiscard]] const Records& capture() const noexcept { return order_; }
    void restore(const Records& records);

private:
    void let_go(const TransactionRecord& record);

    std::size_t most_;
    std::size_t most_text_bytes_;
    std::size_t text_bytes_ = 0;
    Records order_;
    std::unordered_map<std::string_view, Record> records_; ///< by their own xids
    std::set<std::string_view> xids_;                      ///< the same
};

} // namespace concordat::core
