// Locks::follow(): one request after the other, each answered when there is something new.
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/src/client/exchange.hpp"
#include "participant-sdk/src/client/lock_documents.hpp"

#include <concordat/locks.hpp>

#include <chrono>
#include <stop_token>
#include <utility>

namespace concordat {
namespace {

using Clock = std::chrono::steady_clock;

/// How long a coordinator holds one answer back. Short enough that a dead node is noticed.
constexpr std::chrono::seconds longest_silence{5};

class Follower {
public:
    Follower(const ClientOptions& options, const std::string& lock)
        : options_(options),
          exchange_(options),
          target_("/v1/locks/" + transport::percent_encode(lock)) {}

    /// `seen`: answered when it is something else, or after a while. nullptr: at once.
    ClientResult<client::LockDocument> ask(const client::LockDocument* seen) {
        client::Call call{.target = target_, .headers = {{"Prefer", "wait=0"}}};
        if (seen != nullptr) {
            call.target += "?unless_version=" + seen->version;
            call.headers = {{"Prefer", "wait=" + std::to_string(longest_silence.count())}};
            call.held = longest_silence;
        }
        const auto answer = exchange_.run(call, Clock::now() + call.held + options_.deadline);
        return answer ? client::read_lock_document(answer->body) : std::unexpected(answer.error());
    }

    void tell(const std::stop_token& stop, client::LockDocument seen,
              const std::function<void(const LockState& state)>& changed) {
        const std::stop_callback end(stop, [this] { exchange_.stop(); });
        changed(seen.state);
        client::BackOff pause(options_.backoff_initial, options_.backoff_cap, exchange_.stopped());
        bool has_failed = false;
        while (!stop.stop_requested()) {
            // After an error it reads the state at once, without waiting for a change.
            auto news = ask(has_failed ? nullptr : &seen);
            has_failed = !news;
            if (!news) {
                pause.wait(std::chrono::milliseconds{0}, Clock::now() + options_.backoff_cap);
            } else if (news->version != seen.version || news->state.token != seen.state.token) {
                seen = std::move(*news);
                changed(seen.state);
            }
        }
    }

private:
    const ClientOptions options_;
    client::Exchange exchange_;
    const std::string target_;
};

} // namespace

ClientResult<std::jthread> Locks::follow(const std::string& lock,
                                         std::function<void(const LockState& state)> changed) {
    auto follower = std::make_unique<Follower>(coordinators(), lock);
    auto first = follower->ask(nullptr);
    if (!first) {
        return std::unexpected(first.error());
    }
    return std::jthread([follower = std::move(follower), first = std::move(*first),
                         changed = std::move(changed)](const std::stop_token& stop) mutable {
        follower->tell(stop, std::move(first), changed);
    });
}

} // namespace concordat
