#pragma once

// Answers GET /v1/branches/facts, from which `concordat check` judges a service and its database.
//
// It has threads of its own, so no work delays it. Requests share the read that is under way, so
// a silent database costs one connection.
//
// Threading: any thread. Errors: they are the member "problem" of the answer.

#include "participant-sdk/src/participant/clean_up.hpp"
#include "participant-sdk/src/participant/counters.hpp"
#include "participant-sdk/src/participant/outbound.hpp"
#include "participant-sdk/src/participant/worker_pool.hpp"

#include <concordat/participant.hpp>

#include <chrono>
#include <expected>
#include <functional>
#include <future>
#include <map>
#include <string>

namespace concordat::participant {

class Facts {
public:
    /// The arguments must outlive it.
    Facts(Resource& resource, Outbound& outbound, const CleanUp& clean_up, const Counters& counters,
          const ParticipantOptions& options);

    /// Calls `answer` with the body within 3 s. False: too many requests wait, or it has stopped.
    /// `probes` is the header Concordat-Probe: the URLs of nodes and peers, separated by spaces.
    [[nodiscard]] bool ask(std::string probes, std::function<void(std::string)> answer);
    void stop();

private:
    using OfDatabase = std::expected<std::string, NotDone>;
    using Errors = std::map<std::string, std::string>; ///< by URL
    void start_read();
    [[nodiscard]] Errors probe(const std::string& urls);
    [[nodiscard]] OfDatabase read_until(std::chrono::steady_clock::time_point deadline);
    [[nodiscard]] std::string body_of(const OfDatabase& database, const Errors& unreachable) const;

    Resource& resource_;
    Outbound& outbound_;
    const CleanUp& clean_up_;
    const Counters& counters_;
    const ParticipantOptions& options_;
    std::shared_future<OfDatabase> read_; ///< only the thread of `requests_` uses it
    WorkerPool reader_;
    WorkerPool requests_;
};

} // namespace concordat::participant
