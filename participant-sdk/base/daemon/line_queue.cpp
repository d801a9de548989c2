#include "participant-sdk/base/daemon/line_queue.hpp"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <ctime>
#include <utility>

namespace concordat::daemon {
namespace {

constexpr std::size_t room_for_trouble = LineQueue::room_bytes / 4 * 3;
constexpr std::size_t room_for_information = LineQueue::room_bytes / 2;
constexpr std::size_t longest_record = 4096;

} // namespace

LineQueue::LineQueue(int descriptor, TellDropped tell_dropped)
    : descriptor_(descriptor), tell_dropped_(std::move(tell_dropped)) {
    // A signal for the process must reach the thread that waits for it.
    sigset_t all;
    sigset_t before;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);
    thread_ = std::thread([this] {
        ::pthread_setname_np(::pthread_self(), "log");
        run();
    });
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

LineQueue::~LineQueue() {
    {
        const std::lock_guard lock{mutex_};
        stopping_ = true;
    }
    changed_.notify_one();
    thread_.join();
}

void LineQueue::put(std::string line, Weight weight) {
    const std::size_t room = weight == Weight::information ? room_for_information
                             : weight == Weight::trouble   ? room_for_trouble
                                                           : SIZE_MAX;
    {
        const std::lock_guard lock{mutex_};
        if (waiting_bytes_ + line.size() > room) {
            ++dropped_;
            return;
        }
        waiting_bytes_ += line.size();
        lines_.push_back(std::move(line));
    }
    changed_.notify_one();
}

bool LineQueue::has_room_for_record() const noexcept {
    return waiting_bytes_ + longest_record <= room_for_information;
}

void LineQueue::wait_until_written(std::chrono::milliseconds limit) const noexcept {
    constexpr timespec pause{.tv_sec = 0, .tv_nsec = 1'000'000};
    for (auto left = limit; left.count() > 0 && waiting_bytes_ > 0; --left) {
        ::nanosleep(&pause, nullptr);
    }
}

void LineQueue::run() {
    std::unique_lock lock{mutex_};
    while (true) {
        changed_.wait(lock, [this] { return stopping_ || !lines_.empty(); });
        if (lines_.empty()) {
            return;
        }
        const std::string piece = take();
        lock.unlock();
        const bool is_written = write(piece);
        lock.lock();
        if (!is_written) {
            dropped_ += static_cast<std::uint64_t>(std::ranges::count(piece, '\n'));
        } else if (const std::uint64_t missing = dropped_ - told_dropped_; missing > 0) {
            told_dropped_ += missing;
            lines_.push_front(tell_dropped_(missing));
            waiting_bytes_ += lines_.front().size();
        }
        // This comes last, because wait_until_written() reads it without the mutex.
        waiting_bytes_ -= piece.size();
    }
}

/// As many lines as a pipe takes without those of another process between them.
std::string LineQueue::take() {
    std::string piece;
    do {
        piece += lines_.front();
        lines_.pop_front();
    } while (!lines_.empty() && piece.size() + lines_.front().size() <= PIPE_BUF);
    return piece;
}

bool LineQueue::write(const std::string& lines) const {
    std::size_t done = 0;
    while (done < lines.size()) {
        const ssize_t count = ::write(descriptor_, lines.data() + done, lines.size() - done);
        if (count >= 0) {
            done += static_cast<std::size_t>(count);
        } else if (errno == EAGAIN) { // another owner of the same pipe wants it so
            pollfd way{.fd = descriptor_, .events = POLLOUT, .revents = 0};
            ::poll(&way, 1, -1);
        } else if (errno != EINTR) {
            return false;
        }
    }
    return true;
}

} // namespace concordat::daemon
