#pragma once

// For each participant, the newest forgotten record in which it has committed something. A recheck
// asks for that commit too: a database that still has it has lost none of the other forgotten ones.
// Only rechecks read this, so nodes that differ in it still decide alike.

#include "coordinator/core/ids.hpp"

#include <memory>
#include <unordered_map>
#include <vector>

namespace concordat::core {

struct TransactionRecord;

class LastCommits {
public:
    using Record = std::shared_ptr<const TransactionRecord>;

    /// Takes a finished record that the table forgets.
    void remember(const Record& record);
    /// Records were forgotten that remember() has not seen.
    void note_gap() noexcept { has_gap_ = true; }
    /// Removes what clients and services have written from the records that have ended earlier.
    void drop_texts(WallTime before);
    [[nodiscard]] bool has_texts(WallTime before) const;

    /// Null: none is known. Without a gap, no commit of the participant is forgotten then.
    [[nodiscard]] const TransactionRecord* of(const ParticipantName& participant) const;
    [[nodiscard]] bool has_gap() const noexcept { return has_gap_; }
    /// No forgotten commit has ended later, unless there is a gap.
    [[nodiscard]] WallTime latest_end() const noexcept { return latest_end_; }
    /// Each record once, in the order of their end.
    [[nodiscard]] std::vector<Record> capture() const;

private:
    void remember(const ParticipantName& participant, const Record& record);

    std::unordered_map<ParticipantName, Record> records_;
    WallTime latest_end_{};
    bool has_gap_ = false;
};

} // namespace concordat::core
