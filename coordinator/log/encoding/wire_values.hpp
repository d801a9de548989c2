#pragma once

// Values of the core as protobuf messages and back: what entries and snapshots have in common.

#include "coordinator/core/commands.hpp"
#include "coordinator/core/levels.hpp"
#include "coordinator/log/encoding/command.pb.h"

#include <fmt/core.h>

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

namespace concordat::log::wire {

inline constexpr std::size_t frame_header_bytes = 8;

/// The first four bytes of an entry ("CCE1") or a snapshot ("CCS1") of level 1; the digit is the
/// level, so that a node refuses what it would not understand.
enum class Frame : std::uint32_t { entry = 0x454343U, snapshot = 0x534343U };
[[nodiscard]] std::uint32_t frame_of(Frame kind, core::Level level);
/// The level, or why this node cannot read it.
[[nodiscard]] std::expected<core::Level, std::string> level_in(std::uint32_t found, Frame kind);

[[nodiscard]] std::int64_t to_milliseconds(core::WallTime time);
[[nodiscard]] core::WallTime wall_time(std::int64_t milliseconds);

/// Reads numbers as enumerators and remembers the first one that does not exist.
class Checked {
public:
    template <class Word>
    Word word(std::uint32_t number) {
        if (number >= vocabulary::all<Word>.size()) {
            fail("an enumerator");
            return Word{};
        }
        return vocabulary::all<Word>[number];
    }
    void fail(std::string_view what) {
        if (!error_) {
            error_ = fmt::format("{} is not known here; a newer version wrote it", what);
        }
    }
    [[nodiscard]] const std::optional<std::string>& error() const { return error_; }

private:
    std::optional<std::string> error_;
};

void put(const core::BranchSpec& branch, wire::BranchSpec& out);
void put(const core::StepBegun& begun, wire::StepBegun& out);
void put(const core::StepEnded& ended, wire::StepEnded& out);
void put(const core::Begin& begin, wire::Begin& out);
void put(const core::Decide& decide, wire::Decide& out);
void put(const core::ParticipantDefinition& definition, wire::ParticipantDefinition& out);
void put(const core::OperatorAction& action, wire::OperatorAction& out);
void put(const core::Ballot& ballot, wire::Ballot& out);
void put(const core::RetentionLimits& limits, wire::RetentionLimits& out);
void put(const core::NoteLosses& note, wire::NoteLosses& out);
void put(const core::RestorePoint& point, wire::RestorePoint& out);
[[nodiscard]] core::NoteLosses get(const wire::NoteLosses& note);
[[nodiscard]] core::RestorePoint get(const wire::RestorePoint& point);
void put(const core::GroupList& list, wire::GroupList& out);
[[nodiscard]] core::GroupList get(const wire::GroupList& list, Checked& check);
[[nodiscard]] core::RetentionLimits get(const wire::RetentionLimits& limits);
[[nodiscard]] core::StepBegun get(const wire::StepBegun& begun, Checked& check);
[[nodiscard]] core::StepEnded get(const wire::StepEnded& ended, Checked& check);
[[nodiscard]] core::ParticipantDefinition get(const wire::ParticipantDefinition& definition,
                                              Checked& check);
[[nodiscard]] core::OperatorAction get(const wire::OperatorAction& action);
[[nodiscard]] core::Ballot get(const wire::Ballot& ballot);

// The same for what every transaction has: they move the long texts out of the message.
[[nodiscard]] core::BranchSpec extract(wire::BranchSpec& branch);
[[nodiscard]] core::Begin extract(wire::Begin& begin, Checked& check);
[[nodiscard]] core::Decide extract(wire::Decide& decide, Checked& check);

} // namespace concordat::log::wire
