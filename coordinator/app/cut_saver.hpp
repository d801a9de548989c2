#pragma once

// Turns the state of a cut into a backup file. That takes too long for the core thread.
//
// Threading: save() on the core thread; join() after that thread has ended.

#include "coordinator/api/gateway.hpp"
#include "coordinator/log/decision_log.hpp"

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <thread>
#include <vector>

namespace concordat::app {

class CutSaver {
public:
    /// `reply` answers a core::CutStateRequest. The file lies in `directory` until it is open.
    void save(const core::Reply& reply, std::uint64_t term, std::vector<log::Member> members,
              const std::filesystem::path& directory, api::Gateway::Saved done);
    void join() { writer_ = {}; }

private:
    std::atomic<bool> is_busy_{false};
    std::jthread writer_;
};

} // namespace concordat::app
