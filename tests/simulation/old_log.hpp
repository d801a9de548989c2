#pragma once

#include "coordinator/log/decision_log.hpp"

#include <variant>

namespace concordat::simulation {

/// Drops RaiseLevel from a leader's first entry. With CoordinatorOptions::is_dev, the node then
/// writes a log without stamps and database ids, as a cluster below core::base_level has done.
/// Its frames still have base_level. Unit tests and stored logs cover the replay of lower levels.
class OldLog final : public log::CommandLog {
public:
    explicit OldLog(log::CommandLog& log) : log_(log) {}

    std::expected<void, log::AppendError> append(std::span<core::Command> commands,
                                                 core::Urgency urgency) override {
        const bool raises = std::holds_alternative<core::RaiseLevel>(commands.front());
        return log_.append(commands.subspan(raises ? 1 : 0), urgency);
    }
    core::Instant tick(core::Instant now) override { return log_.tick(now); }
    [[nodiscard]] std::optional<core::NodeId> member_below(core::Level level) const override {
        return log_.member_below(level);
    }

private:
    log::CommandLog& log_;
};

} // namespace concordat::simulation
