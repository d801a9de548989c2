#pragma once

// Sends the core's participant calls over HTTP and turns every answer into a CallResult. Knows the
// participant contract (openapi.yaml, tag participant), knows nothing of transactions. Never
// retries: the core does, with its own back-off.
//
// Calls of plain services travel alone, as coordinator/calls/plain makes them. A call that cannot
// be repeated gets a new connection, because a server may close a kept one under it.
//
// Calls handed over together for the same participant travel as one batch if an earlier answer has
// offered that. The header Concordat-Batch of that answer names the form of the batch.
//
// A batch is answered as a whole, and its work may wait for a lock that one of its prepares has
// taken. So once work of a batch had to wait, the work for this participant travels alone for a
// while. After a rejected batch all calls do: a gateway may pass the offer and block the path.

#include "coordinator/calls/batch_pause.hpp"
#include "coordinator/calls/call_groups.hpp"
#include "coordinator/calls/circuit_breaker.hpp"
#include "coordinator/calls/gathering.hpp"
#include "coordinator/calls/plain/function.hpp"
#include "coordinator/calls/plain/secret_watch.hpp"
#include "coordinator/calls/trouble_record.hpp"
#include "coordinator/core/duration_histogram.hpp"
#include "coordinator/core/participant_calls.hpp"
#include "participant-sdk/base/tracing/span.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace concordat::transport {
class IoThreads;
}

namespace concordat::calls {

struct CallerOptions {
    std::size_t max_answer_bytes = 64UL << 10; ///< batches get room for each answer on top
    std::size_t max_batch = 64;
    bool has_waiting_room = false; ///< transactions wait until their participants have room
    /// Payload in one batch; participants refuse bodies above 1 MiB.
    std::size_t max_batch_payload_bytes = 128UL << 10;
    std::chrono::milliseconds connect_timeout{1000};
    /// Breaker: after this many consecutive unknown results of one participant, calls to it fail at
    /// once (Unknown), except one probe in each `breaker_open`, until anything is answered.
    std::uint32_t breaker_failures = 8;
    std::chrono::milliseconds breaker_open{500};
    std::size_t max_queued_per_participant = 10'000;
    /// Allowed networks in CIDR notation; empty = all.
    std::vector<std::string> allowed_networks;
    /// API URLs of the coordinator nodes, told with every PREPARE: where participants inquire.
    std::vector<std::string> coordinators;
    /// Who may sign https participants, and the certificate shown to them; null: the system's,
    /// none.
    std::shared_ptr<transport::TlsContext> tls;
    /// Of which each participant is shown its own, see transport::secret_for(); empty: none.
    std::string group_secret;
    plain::SecretDirectory secret_headers;
    std::string cluster_name; ///< part of the keys that plain services get
};

/// What one participant did with the requests sent to it.
struct ParticipantFigures {
    core::DurationHistogram times;
    std::uint64_t without_answer = 0; ///< requests whose effect is unknown
};

struct CallerFigures {
    std::map<std::string, ParticipantFigures> participants; ///< by name
    std::uint64_t requests = 0;
    std::uint64_t batched_operations = 0;
    std::uint64_t unknown_results = 0;
    std::uint64_t breaker_rejections = 0;
};

/// Threading: call() from the core thread; results arrive on io threads, or on that of the
/// SecretWatch.
/// Ownership: make it with std::make_shared (answers on their way hold it) and stop() it.
class ParticipantCaller : public std::enable_shared_from_this<ParticipantCaller> {
public:
    using ResultSink = std::function<void(std::vector<core::CallResult>)>;
    /// `troubles` hears once of each thing that a participant does wrong; see TroubleRecord.
    /// `file_problems` hears once of each problem in participants.headers_directory.
    ParticipantCaller(transport::IoThreads& threads, CallerOptions options, ResultSink sink,
                      TroubleSink troubles = {}, plain::SecretWatch::Report file_problems = {});
    ParticipantCaller(const ParticipantCaller&) = delete;
    ParticipantCaller& operator=(const ParticipantCaller&) = delete;

    /// Replaces CallerOptions::coordinators. Any thread.
    void name_coordinators(std::vector<std::string> urls);
    [[nodiscard]] std::shared_ptr<const std::vector<std::string>> coordinators();
    /// All calls of one turn. Every call leads to exactly one result, unless stop() came first.
    void call(std::vector<core::ParticipantCall> calls);
    /// Sends one request with the participant's secret, on a connection of its own. Its target
    /// lacks the base path. Any thread; `hear` runs once.
    void ask(const core::ParticipantName& name, const core::ParticipantDefinition& participant,
             transport::OutboundRequest request, transport::Client::Callback hear);
    [[nodiscard]] CallerFigures figures() const;
    /// Calls from now on show secrets made from this one. Any thread.
    void replace_secret(std::string group_secret);
    void replace_secret_headers(const plain::SecretDirectory& secrets);
    [[nodiscard]] std::size_t refused_header_files() const { return secret_headers_.problems(); }
    /// Cancels what is in flight; no result arrives after it returned.
    void stop();

private:
    /// What is known about one participant at one base URL.
    struct Target {
        Target(const CallerOptions& options, transport::BaseUrl base)
            : url(std::move(base)), breaker(options.breaker_failures, options.breaker_open) {}
        const transport::BaseUrl url;
        CircuitBreaker breaker;
        TroubleRecord troubles;
        std::atomic<BatchForm> batch_form{BatchForm::none};
        Gathering gathering;
        BatchPause prepares_alone;
        BatchPause all_alone;
    };
    using TargetPtr = std::shared_ptr<Target>;
    using Operations = std::vector<core::Operation>;
    /// What an answer belongs to.
    struct Asked {
        std::string participant;
        std::vector<core::CallKey> keys;
        std::vector<tracing::Span> spans; ///< of the operations
        bool batch = false;
        bool is_ballot = false;
        std::size_t work = 0; ///< the keys that may wait for a lock
        core::DatabaseId database{};
        std::unique_ptr<const plain::Function> function{}; ///< of a plain service
        std::shared_ptr<const core::PlainInput> plain{};
        CircuitBreaker::Clock::time_point called = CircuitBreaker::Clock::now();
    };

    TargetPtr target_of(const core::ParticipantName& name,
                        const core::ParticipantDefinition& participant);
    void add_secrets(const core::ParticipantName& name,
                     const core::ParticipantDefinition& participant, transport::Headers& headers);
    void send_group(CallGroup group, bool may_gather = true);
    void send_gathered(Target& target);
    void gather(const TargetPtr& target, CallGroup& group, BatchForm form);
    /// The header of that name; empty without a secret.
    [[nodiscard]] std::string authorization_for(const std::string& participant);
    [[nodiscard]] std::vector<core::CallResult>
    read_results(const Target& target, Asked& asked, transport::Client::Result& result) const;
    void send_one(const TargetPtr& target, core::ParticipantCall& call);
    void send_batch(const TargetPtr& target, CallSpan calls, BatchForm form);
    void send_plain(const TargetPtr& target, core::ParticipantCall& call);
    /// Why it must not be sent; or empty, and it has its secrets.
    [[nodiscard]] std::string add_secret_headers(const core::ParticipantCall& call,
                                                 const transport::Origin& origin,
                                                 transport::Headers& headers);
    /// To a participant that keeps the contract.
    void send(const TargetPtr& target, transport::OutboundRequest request, Asked asked);
    void send_as_it_is(const TargetPtr& target, transport::OutboundRequest request, Asked asked);
    void finish(const TargetPtr& target, Asked asked, transport::Client::Result result);
    void tell_troubles(Target& target, const Asked& asked,
                       const std::vector<core::CallResult>& results,
                       const transport::Client::Result& answer);
    void count(const Asked& asked, bool is_answered);
    static void note_batch_support(Target& target, const transport::Response& response, bool batch,
                                   bool is_answered);
    static void note_waiting(Target& target, const std::vector<core::CallResult>& results);
    void fail(CallSpan calls, const std::string& detail, bool is_held_back);
    void deliver(std::vector<core::CallResult> results);

    transport::IoThreads& threads_;
    const CallerOptions options_;
    const ResultSink sink_;
    const TroubleSink troubles_;
    std::mutex mutex_;
    std::map<std::string, TargetPtr> targets_; ///< by place_of()
    std::shared_ptr<const std::vector<std::string>> coordinators_;
    std::string group_secret_;
    std::map<std::string, std::string> authorizations_; ///< made of it, by participant
    // Delivering and stopping exclude each other, so that no result comes after stop().
    std::mutex delivery_mutex_;
    bool stopped_ = false;
    mutable std::mutex figures_mutex_;
    std::map<std::string, ParticipantFigures> participants_;
    std::atomic<std::uint64_t> requests_{0};
    std::atomic<std::uint64_t> batched_operations_{0};
    std::atomic<std::uint64_t> unknown_results_{0};
    std::atomic<std::uint64_t> breaker_rejections_{0};
    plain::SecretWatch secret_headers_; ///< its thread uses the members above
    transport::Client client_;
    transport::Client single_use_client_; ///< opens a connection for each call
};

} // namespace concordat::calls
