#pragma once

// A group that has nothing to do with the run. Its log commits at once.

#include "coordinator/core/coordinator.hpp"

#include <cstdint>
#include <utility>

namespace concordat::simulation {

class OtherGroup {
public:
    OtherGroup() : core_(core::CoordinatorOptions{}) {
        core_.became_leader({.draws_group_id = true});
        commit();
        core_.advance(core::Instant{std::chrono::hours{1}}, {});
    }

    [[nodiscard]] core::Reply ask(core::ClientRequest request) {
        core_.request({}, std::move(request));
        return commit();
    }

private:
    core::Reply commit() {
        for (;;) {
            core::Actions actions = core_.take_actions();
            if (actions.append.empty()) {
                return actions.replies.empty() ? core::Reply{} : actions.replies.front().second;
            }
            core_.apply(core::LogIndex{++index_}, std::move(actions.append));
        }
    }

    core::Coordinator core_;
    std::uint64_t index_ = 0;
};

} // namespace concordat::simulation
