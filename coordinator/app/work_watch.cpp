#include "coordinator/app/work_watch.hpp"

#include <pthread.h>

#include <ctime>
#include <utility>

namespace concordat::app {

std::unique_ptr<WorkWatch> WorkWatch::of(transport::IoThreads& threads) {
    const auto clocks = std::make_shared<std::vector<std::atomic<clockid_t>>>(threads.size());
    for (std::size_t index = 0; index < threads.size(); ++index) {
        threads.post(index, [clocks, index] {
            clockid_t own{};
            pthread_getcpuclockid(pthread_self(), &own);
            (*clocks)[index] = own;
        });
    }
    return std::make_unique<WorkWatch>(
        threads.size(),
        [&threads](std::size_t index, auto answer) { threads.post(index, std::move(answer)); },
        [clocks](std::size_t index) {
            timespec time{};
            clock_gettime((*clocks)[index], &time);
            return std::chrono::seconds{time.tv_sec} + std::chrono::nanoseconds{time.tv_nsec};
        });
}

bool WorkWatch::look(std::chrono::steady_clock::time_point now) {
    if (now - looked_at_ < interval) {
        return false;
    }
    looked_at_ = now;
    bool stands_still = false;
    for (std::size_t index = 0; index < threads_.size(); ++index) {
        Watched& thread = threads_[index];
        const auto used = used_(index);
        thread.idle = std::exchange(thread.used, used) == used ? thread.idle + 1 : 0;
        if (thread.has_answered.exchange(false)) {
            thread.missed = thread.idle = 0;
            ask_(index, [&thread] { thread.has_answered = true; });
        } else if (++thread.missed == patience_with_backlog || thread.idle == patience) {
            thread.missed = thread.idle = 0;
            stands_still = true;
        }
    }
    return stands_still;
}

} // namespace concordat::app
