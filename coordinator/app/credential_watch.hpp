#pragma once

// Follows api.access_file and participants.secret_file, which operators and Kubernetes replace
// without a signal to the node.
//
// What: it reads both files by their names twice a second and compares their contents. So it sees a
// rename, a swapped link and a write in place alike, on any file system. A content counts when two
// polls in a row have found it, because a file may be half written.
// A broken line of the access file is skipped, so a typo cannot keep a revoked token valid.
// A missing file, or a broken secret, leaves the earlier content in force. An access file that
// names no caller revokes all callers. Both count only after five seconds, because tools empty or
// remove a file before they write it. A pipe is not followed.
//
// Threading: start() and stop() from one thread, the other members from any. All but refused() may
// block. The sinks are called one at a time.

#include "coordinator/api/access.hpp"

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <expected>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

namespace concordat::app {

class CredentialWatch {
public:
    /// What the settings have read. An empty name: there is no such file.
    struct Credentials {
        std::string access_file;
        api::AccessTable access;
        std::string secret_file;
        std::string secret;
    };
    struct Sinks {
        std::function<void(const api::AccessTable&)> access;
        std::function<void(const std::string&)> secret;
    };
    /// Polls in a row that must find a content, and those for a missing or empty file.
    static constexpr std::size_t polls_to_settle = 2;
    static constexpr std::size_t polls_in_doubt = 10;

    /// `first` is in force already. Files that have changed since are taken before it returns.
    CredentialWatch(Credentials first, Sinks sinks);

    /// Starts the thread that polls. stop() and the destructor join it.
    void start();
    void stop() { thread_ = {}; }
    void poll();
    /// Puts in force what a reload has read, and follows those files from now on.
    void replace(Credentials credentials);
    /// How many of the two files are missing, broken or empty.
    [[nodiscard]] std::size_t refused() const noexcept;

private:
    using Content = std::expected<std::string, std::string>;
    struct Followed {
        Content latest;
        std::size_t polls = 0; ///< in a row that have found `latest`
        std::atomic<bool> is_refused{false};

        void count(Content content);
        void refuse(const std::string& reason, std::string_view consequence);
    };
    void poll_access();
    void poll_secret();
    void take_access(api::AccessTable access);

    const Sinks sinks_;
    std::mutex mutex_;
    std::condition_variable_any pause_;
    Credentials in_force_;
    Followed access_;
    Followed secret_;
    std::jthread thread_; ///< uses the members above
};

} // namespace concordat::app
