#pragma once

// Reads participants.headers_directory once a second, and when a service rejects its credentials.
// Jobs and Kubernetes renew tokens without a signal to the node.
//
// Threading: a thread of its own reads the files; it starts when a directory is set. replace() and
// stop() from threads that may block, the other members from any thread.

#include "coordinator/calls/plain/secrets_in_use.hpp"

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace concordat::calls::plain {

class SecretWatch {
public:
    using Report = std::function<void(const std::string& problem)>;

    /// The problems of `first` are not reported: they are warnings of the settings.
    SecretWatch(const SecretDirectory& first, Report report);
    ~SecretWatch();
    SecretWatch(const SecretWatch&) = delete;
    SecretWatch& operator=(const SecretWatch&) = delete;

    /// Takes what a reload has read.
    void replace(const SecretDirectory& directory);
    /// See SecretsInUse::of().
    [[nodiscard]] std::expected<SecretHeaders, std::string>
    of(const std::string& participant) const;
    [[nodiscard]] std::size_t problems() const {
        const std::lock_guard lock(mutex_);
        return secrets_.problems();
    }
    /// Reads the files now, and then calls `done` on the reading thread. Without a directory it
    /// calls `done` at once. `done` must not own the watch.
    void read_again(std::function<void()> done);
    /// Joins the thread. Callbacks that still wait are dropped.
    void stop();

private:
    std::vector<std::string> take_order(const SecretDirectory& directory);
    void report_all(const std::vector<std::string>& problems) const;
    void run();

    const Report report_;
    mutable std::mutex mutex_;
    std::condition_variable woken_;
    std::string path_;
    std::uint64_t orders_ = 0; ///< counts the start and the reloads
    SecretsInUse secrets_;
    std::vector<std::function<void()>> waiting_; ///< at most one for each call in flight
    bool stopped_ = false;
    std::thread thread_;
};

} // namespace concordat::calls::plain
