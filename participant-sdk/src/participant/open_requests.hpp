#pragma once

// The requests that the service's routes have not answered yet.
//
// A route may keep its Respond beyond the end of the server. So the responders stay here, where a
// stopping server can take them back.
//
// Threading: any thread.

#include "participant-sdk/base/transport/server.hpp"

#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

namespace concordat::participant {

class OpenRequests {
public:
    [[nodiscard]] std::uint64_t add(transport::Responder responder) {
        const std::lock_guard lock(mutex_);
        open_.emplace(++last_, std::move(responder));
        return last_;
    }

    /// Does nothing if the request has its answer already.
    void answer(std::uint64_t request, transport::Response response) {
        const std::lock_guard lock(mutex_);
        if (const auto open = open_.extract(request)) {
            open.mapped()(std::move(response));
        }
    }

    void answer_all(const transport::Response& response) {
        const std::lock_guard lock(mutex_);
        for (auto& open : std::exchange(open_, {})) {
            open.second(response);
        }
    }

    [[nodiscard]] bool is_empty() {
        const std::lock_guard lock(mutex_);
        return open_.empty();
    }

private:
    std::mutex mutex_;
    std::uint64_t last_ = 0;
    std::map<std::uint64_t, transport::Responder> open_;
};

} // namespace concordat::participant
