#pragma once

// Notices the end of standard input. A parent process that holds the other end of the pipe closes
// it by ending, even if it is killed.
//
// Threading: the callback runs at most once, on the watch's own thread.

#include "coordinator/core/assert.hpp"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <functional>
#include <thread>
#include <utility>

namespace concordat::app {

class InputWatch {
public:
    /// Discards all input. An input that cannot be read counts as ended.
    explicit InputWatch(std::function<void()> ended) : dismissal_(::eventfd(0, EFD_CLOEXEC)) {
        CONCORDAT_ASSERT(dismissal_ >= 0);
        thread_ = std::thread([this, ended = std::move(ended)] {
            if (wait_for_end()) {
                ended();
            }
        });
    }
    ~InputWatch() {
        ::eventfd_write(dismissal_, 1);
        thread_.join();
        ::close(dismissal_);
    }
    InputWatch(const InputWatch&) = delete;
    InputWatch& operator=(const InputWatch&) = delete;

private:
    /// Returns false if the watch was dismissed first.
    [[nodiscard]] bool wait_for_end() const {
        std::array<pollfd, 2> watched{{{STDIN_FILENO, POLLIN, 0}, {dismissal_, POLLIN, 0}}};
        std::array<char, 256> input{};
        while (true) {
            const bool has_event = ::poll(watched.data(), watched.size(), -1) > 0;
            if (has_event && watched[1].revents != 0) {
                return false;
            }
            const auto size = has_event ? ::read(STDIN_FILENO, input.data(), input.size()) : -1;
            if (size == 0 || (size < 0 && errno != EINTR && errno != EAGAIN)) {
                return true;
            }
        }
    }

    const int dismissal_; ///< an eventfd
    std::thread thread_;
};

} // namespace concordat::app
