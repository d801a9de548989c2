#pragma once

// What one participant does wrong, so that its operators read it once and not at every attempt.
//
// Threading: any thread (a mutex inside).

#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <string>

namespace concordat::calls {

/// One call that was not answered as the contract has it. Texts of the participant's are plain and
/// cut.
struct ParticipantTrouble {
    std::string participant;
    std::string address; ///< as registered, without the scheme
    std::string xid;
    std::string kind; ///< "connect_failed", "timed_out", "status_422", "refused_decision" …
    std::string detail;
};
using TroubleSink = std::function<void(const ParticipantTrouble&)>;

class TroubleRecord {
public:
    using Clock = std::chrono::steady_clock;
    /// A kind that was not seen for so long is news again.
    static constexpr std::chrono::minutes quiet_time{10};

    /// Whether it is news.
    bool add(const ParticipantTrouble& trouble, Clock::time_point now) {
        const std::lock_guard lock(mutex_);
        latest_ = trouble.detail;
        const auto [seen, is_new] = last_seen_.try_emplace(trouble.kind, now);
        const bool is_news = is_new || now - seen->second >= quiet_time;
        seen->second = now;
        return is_news;
    }
    [[nodiscard]] std::string latest() const {
        const std::lock_guard lock(mutex_);
        return latest_;
    }

private:
    mutable std::mutex mutex_;
    std::map<std::string, Clock::time_point> last_seen_; // as many as there are kinds
    std::string latest_;
};

} // namespace concordat::calls
