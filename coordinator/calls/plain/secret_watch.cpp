#include "coordinator/calls/plain/secret_watch.hpp"

#include <pthread.h>

#include <chrono>
#include <utility>

namespace concordat::calls::plain {

SecretWatch::SecretWatch(const SecretDirectory& first, Report report) : report_(std::move(report)) {
    take_order(first);
}

SecretWatch::~SecretWatch() {
    stop();
}

void SecretWatch::replace(const SecretDirectory& directory) {
    report_all(take_order(directory));
}

std::vector<std::string> SecretWatch::take_order(const SecretDirectory& directory) {
    const std::lock_guard lock(mutex_);
    path_ = directory.path;
    ++orders_;
    if (!stopped_ && !path_.empty() && !thread_.joinable()) {
        thread_ = std::thread([this] { run(); });
    }
    return secrets_.take(directory, SecretsInUse::Occasion::order,
                         std::chrono::steady_clock::now());
}

std::expected<SecretHeaders, std::string> SecretWatch::of(const std::string& participant) const {
    const std::lock_guard lock(mutex_);
    return secrets_.of(participant);
}

void SecretWatch::read_again(std::function<void()> done) {
    std::unique_lock lock(mutex_);
    if (path_.empty() || stopped_) {
        lock.unlock();
        done();
        return;
    }
    waiting_.push_back(std::move(done));
    woken_.notify_one();
}

void SecretWatch::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
        woken_.notify_one();
    }
    if (thread_.joinable()) {
        thread_.join();
    }
}

void SecretWatch::report_all(const std::vector<std::string>& problems) const {
    for (const std::string& problem : problems) {
        if (report_) {
            report_(problem);
        }
    }
}

void SecretWatch::run() {
    constexpr std::chrono::seconds interval{1};
    pthread_setname_np(pthread_self(), "secrets");
    while (true) {
        std::unique_lock lock(mutex_);
        woken_.wait_for(lock, interval, [this] { return stopped_ || !waiting_.empty(); });
        if (stopped_) {
            return;
        }
        const auto waiting = std::exchange(waiting_, {});
        const std::string path = path_;
        const std::uint64_t orders = orders_;
        lock.unlock();
        const auto listing = path.empty() ? SecretDirectory{} : read_secret_headers(path);
        lock.lock();
        std::vector<std::string> problems;
        if (orders == orders_) { // else a reload has brought a newer listing
            problems = secrets_.take(listing,
                                     waiting.empty() ? SecretsInUse::Occasion::poll
                                                     : SecretsInUse::Occasion::rejection,
                                     std::chrono::steady_clock::now());
        }
        lock.unlock();
        report_all(problems);
        for (const auto& done : waiting) {
            done();
        }
    }
}

} // namespace concordat::calls::plain
