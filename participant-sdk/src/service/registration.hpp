#pragma once

// Registers a service, and checks from then on that the group still knows it.
//
// The first registration replaces what the group has. Later checks are renewals: they register the
// service only with a group that does not know it, and never undo what an operator has done.
//
// A service without a secret file asks for the secrets of the cluster's shards in each attempt, so
// it follows a cluster that was restored or replaced.
//
// Readiness: a service is not ready while the group refuses its first registration, withholds the
// secret that it needs, or another database has its name. It is ready if the group is down, because
// a load balancer must then pass on the ballots of its peers. With keys of metadata, it is not
// ready while nodes answer and its first registration has not succeeded.
//
// Threading: attempt() from one thread, the other members from any. Errors are logged, each one
// once.

#include "participant-sdk/base/wire/token_source.hpp"
#include "participant-sdk/src/participant/outbound.hpp"

#include <concordat/client.hpp>
#include <concordat/participant.hpp>

#include <chrono>
#include <expected>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

namespace concordat::service {

/// True if `url` has 0.0.0.0 or [::] as its host while a coordinator runs on another machine.
[[nodiscard]] bool is_uncallable(const std::string& url,
                                 const std::vector<std::string>& coordinators);

class Registration {
public:
    /// See Participant::database_ids().
    using ReadIds = std::function<std::expected<std::vector<std::string>, std::string>()>;
    /// Gets all secrets that count from now on. Empty for a service that needs no drawn secret.
    using TakeSecrets = std::function<void(const std::vector<std::string>&)>;

    Registration(std::string name, std::string url, const ClientOptions& client,
                 std::unique_ptr<participant::Outbound> outbound, ReadIds read_ids,
                 TakeSecrets take_secrets = {}, std::vector<std::string> metadata_keys = {});

    /// Asks one node after the other. A removed service goes on asking, because its name may be
    /// registered again, and then has another secret.
    void attempt(const std::stop_token& stop = {});
    /// Why the service is not ready; empty if it is.
    [[nodiscard]] std::string problem() const;
    using Failure = std::optional<ParticipantOptions::FailedRegistration>;
    /// Why the last attempt failed, even if the service is ready.
    [[nodiscard]] Failure last_failure() const;

private:
    participant::OutboundResult ask(const std::string& coordinator, const std::string& method);
    [[nodiscard]] bool read_ids();
    /// True if the answer has changed the secrets.
    bool learn_secrets(const participant::OutboundReply& answer);
    [[nodiscard]] bool lacks_secret() const { return take_secrets_ && secrets_.empty(); }
    [[nodiscard]] std::string why_no_secret() const;
    [[nodiscard]] std::string why_refused(int status, const std::string& refusal) const;
    void note_success(const participant::OutboundReply& answer, bool has_new_secrets);
    void set_problem(std::string problem, Failure failure = {});
    void log_failure(const std::string& why, bool is_ready);

    const std::string name_;
    const std::string url_;
    const std::vector<std::string> coordinators_;
    const wire::TokenSource token_;
    const std::unique_ptr<participant::Outbound> outbound_;
    const ReadIds read_ids_;
    const TakeSecrets take_secrets_;
    const std::vector<std::string> metadata_keys_;
    std::vector<std::string> secrets_;        ///< the oldest first
    std::string ids_;                         ///< as the header has them
    std::chrono::milliseconds timeout_{1000}; ///< short at first, because readiness waits for it
    bool is_registered_ = false;
    std::string logged_;
    mutable std::mutex mutex_;
    std::string problem_ = "the service is not registered yet";
    Failure failure_;
};

} // namespace concordat::service
