#pragma once

// A participant: answers the coordinator's PREPARE, COMMIT and ABORT, and brings branches that were
// left in doubt to their end.
//
//   auto resource = …;                                   // <concordat/postgres.hpp>
//   concordat::Participant participant(resource, options);
//   concordat::ParticipantServer server(participant, server_options);
//   if (auto started = server.start(); !started) …       // started.error() is a sentence
//
// A service with an HTTP server of its own calls handle() from it instead and needs no
// ParticipantServer. Recovery runs in both cases, between start_recovery() and stop().
//
// Sources: Gray & Reuter, Transaction Processing, ch. 10; Skeen 1982; Keidar & Dolev 1998; Gray &
// Lamport 2006. The contract on the wire: openapi.yaml, webhooks.

#include <concordat/component.hpp>
#include <concordat/cxx23.hpp>
#include <concordat/http_message.hpp>
#include <concordat/identifiers.hpp>
#include <concordat/resource.hpp>
#include <concordat/tls.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace concordat {

namespace participant {
class Callers;
} // namespace participant

/// Something that must not happen, or lasts too long. Effect: none, it only tells.
struct Alarm {
    enum class Kind : std::uint8_t {
        prepared_branch_lost, ///< commit was decided and the prepared branch is gone
        heuristic_outcome,    ///< the branch has the other outcome than the transaction
        in_doubt_too_long,    ///< older than RecoveryOptions::alarm_age
        store_problem,        ///< the store cannot be asked, takes no work, or cannot end a branch
    };
    Kind kind = Kind::store_problem;
    std::string detail;
};
[[nodiscard]] std::string_view name_of(Alarm::Kind kind) noexcept;

/// `grace` + `interval` is the termination time-out: after it every branch whose coordinators and
/// peers are silent has been taken up. It starts inquiries and ballots, and never decides anything.
struct RecoveryOptions {
    std::chrono::milliseconds interval{1000}; ///< longest pause between two looks; half at least
    /// A branch younger than this is left to its coordinator; age alone never decides anything.
    std::chrono::milliseconds grace{5000};
    /// Of one inquiry or one call to a peer.
    std::chrono::milliseconds call_timeout{1000};
    std::chrono::milliseconds alarm_age{60000};
    std::size_t batch = 256; ///< branches per look; looks follow at once while there are more
    /// Where to inquire if the PREPARE named no nodes, and after those that it named with a stamp.
    std::vector<std::string> coordinators{};
    /// Sent with inquiries as `Authorization: Bearer`; empty = none.
    std::string bearer_token{};
    TlsFiles tls{}; ///< for coordinators and peers behind https
    /// A file whose token takes the place of `bearer_token`. A change counts within a second.
    std::string token_file{};
};

struct ParticipantOptions {
    /// Threads for prepare. They may wait for locks that prepared branches hold, so commit and
    /// abort, which release those locks, have as many threads of their own. Prepares for whose
    /// transactions all workers wait have `workers` / 2 + 1, unless there is only one worker.
    std::size_t workers = 8;
    std::size_t max_queued = 1024; ///< operations of either kind that wait; beyond: 503
    std::chrono::milliseconds retry_after{100}; ///< told with a 503
    /// A batch is answered when some of its operations have ended and none for this time, at the
    /// latest after 25 times as long. Operations that still run (a prepare may
    /// wait for a lock that another branch of the same batch holds) are answered with "later" and
    /// go on; their repetition finds the result. Those that no worker has begun are dropped.
    /// A batch of commits usually waits only for the disk, so it gets the longer time.
    std::chrono::milliseconds batch_patience{50};
    RecoveryOptions recovery{};
    /// Called from the SDK's threads; must not block long. What it throws is dropped. Without it
    /// alarms are lines of <concordat/log.hpp>.
    std::function<void(const Alarm&)> on_alarm{};
    /// The secret that coordinators show (`concordat participant secret`), so that nobody else ends
    /// branches; several in a line each while it is replaced. A Service that registers
    /// itself needs none, because its cluster draws one. Any other participant needs this file or
    /// ParticipantServerOptions::coordinator_names. Until then it answers coordinators with 503,
    /// and problem() says why.
    std::string secret_file{};
    /// How many groups the participant takes part in, for `concordat check`. Service sets it.
    std::size_t groups = 1;
    struct FailedRegistration {
        int status = 0; ///< of HTTP; 0 if no node has answered
        std::string error;
    };
    /// Lists the registrations whose last attempt failed, for `concordat check`. It is called from
    /// a thread of the SDK, and must not block or throw. Service sets it.
    std::function<std::vector<FailedRegistration>()> failed_registrations{};
    /// The keys of the transaction's metadata that handlers need. Work gets 503 until the
    /// registration has them too: see ParticipantRegistration::metadata_keys.
    std::vector<std::string> metadata{};
};

/// Since start, except the gauges.
struct ParticipantFigures {
    std::uint64_t votes_yes = 0;
    std::uint64_t votes_no = 0;
    std::uint64_t votes_read_only = 0;
    std::uint64_t committed = 0;
    std::uint64_t aborted = 0;
    std::uint64_t refused = 0;
    std::uint64_t later = 0;
    std::uint64_t unknown = 0;
    std::uint64_t overloaded = 0;
    std::uint64_t alarms = 0;
    std::uint64_t inquiries = 0;
    std::uint64_t ballots_started = 0;
    std::uint64_t recovered_by_coordinator = 0;
    std::uint64_t recovered_by_peers = 0;
    std::uint64_t recovered_by_ballot = 0;
    std::size_t in_doubt = 0;                     ///< gauge, of the last look
    std::chrono::milliseconds oldest_in_doubt{0}; ///< gauge
    std::size_t queued = 0;                       ///< gauge
    /// How long clean-up has been failing or working off a backlog.
    std::chrono::seconds clean_up_behind{0};
    std::uint64_t steps = 0;        ///< committed steps and undos of sagas
    std::uint64_t step_commits = 0; ///< their commits, which several steps may share
};

/// Threading: every member from any thread. Ownership: shares the resource; stop() (also called by
/// the destructor) joins all threads.
class Participant {
public:
    CONCORDAT_OF_PARTICIPANT Participant(std::shared_ptr<Resource> resource,
                                         ParticipantOptions options);
    ~Participant();
    Participant(const Participant&) = delete;
    Participant& operator=(const Participant&) = delete;

    /// True for the targets that handle() serves: /v1/branches….
    [[nodiscard]] static bool serves(std::string_view target) noexcept;
    /// Answers one request; blocks while the workers run it. Never throws.
    [[nodiscard]] HttpResponse handle(const HttpRequest& request);
    /// The same without blocking; `answer` is called once, from a worker or at once when nothing
    /// has to be run.
    void handle_async(HttpRequest request, std::function<void(HttpResponse)> answer);
    /// For servers that have the head before the body: why the request is refused whatever the body
    /// says, from the secret to the method. Nothing: read the body, and call handle().
    [[nodiscard]] std::optional<HttpResponse> refusal_of(const HttpRequest& head);

    /// Starts the thread that ends branches in doubt. Idempotent.
    void start_recovery();
    /// One look now, at the next `batch` of branches, on the calling thread; returns how many it
    /// ended.
    std::size_t recover_now();
    /// Answers new work with "later" from now on, until start_recovery(), and waits so long at most
    /// for what is being prepared. That may wait for rows of branches that are decided: their
    /// second phases are served meanwhile, so call it before the server takes no more connections.
    /// ParticipantServer::stop() does.
    void finish_prepares(std::chrono::milliseconds patience);
    /// finish_prepares(), and within the same `patience` the wait until the branches have ended
    /// that are prepared by then and hold locks. Call it before the server stops, so that their
    /// decisions still arrive. Service::stop() does.
    void drain(std::chrono::milliseconds patience);
    /// Ends recovery, runs the hooks that are due and what is queued, and joins the workers.
    /// Idempotent.
    void stop();

    [[nodiscard]] ParticipantFigures figures() const;
    /// The same in the text format of Prometheus, for the service's own /metrics.
    [[nodiscard]] std::string metrics() const;
    /// Empty when ready for work.
    [[nodiscard]] std::string problem();
    /// Reads the ids of the database for a ParticipantRegistration; empty if the store has none.
    /// Error: the database has never answered. Do not register then.
    [[nodiscard]] std::expected<std::vector<std::string>, std::string> database_ids();

private:
    friend class ParticipantServer;
    friend class Service;
    /// `has_certificate`: the server has checked that the caller's certificate is a coordinator's.
    void handle_async(HttpRequest request, std::function<void(HttpResponse)> answer,
                      bool has_certificate);
    [[nodiscard]] std::optional<HttpResponse> refusal_of(const HttpRequest& head,
                                                         bool has_certificate);
    [[nodiscard]] participant::Callers& callers() noexcept;

    class Impl;
    std::unique_ptr<Impl> impl_;
};

struct ParticipantServerOptions {
    std::string address = "127.0.0.1";
    std::uint16_t port = 0; ///< 0: chosen by the system
    std::size_t io_threads = 1;
    std::size_t max_body_bytes = 16UL << 20; ///< a batch carries many payloads
    std::size_t max_connections = 4096;
    /// Threads for `service`, separate from the workers: a service that waits there for a
    /// transaction must not keep that same transaction's PREPARE waiting.
    std::size_t service_threads = 16;
    std::size_t max_queued_service_requests = 1024;
    /// The service's own routes: everything but /v1/branches…, /livez and /readyz. A HEAD may be
    /// answered as GET is: the body of the answer is left out.
    HttpHandler service{};
    TlsFiles tls{}; ///< with a certificate: https. Clients that show one are checked with ca_file
    /// Names in the certificates of the coordinators, which alone may then end branches; needs
    /// tls.ca_file. A secret is then required only with ParticipantOptions::secret_file. Empty: no
    /// certificate is asked for.
    std::vector<std::string> coordinator_names{};
    /// Called once by stop(), when requests of `service` still run after three quarters of the
    /// grace, and before stop() waits for them to the end: here the service ends what they wait
    /// for, with Client::stop() for instance.
    std::function<void()> interrupt_service{};
    /// What `service` threw, for the service's own log. The caller gets a 500 that says nothing of
    /// it. From several threads; what it throws is dropped. Without it <concordat/log.hpp>.
    std::function<void(const HttpRequest&, const std::string& error)> on_service_error{};
    /// Bodies of requests until they are answered, and of answers until they are sent, but those up
    /// to 4 KiB; beyond it 503.
    std::size_t max_buffered_bytes = 64UL << 20;
    /// A reason of the service's own for /readyz to answer 503; empty: none. From several threads;
    /// it must not throw.
    std::function<std::string()> not_ready{};
    /// A request that has waited longer for a thread of `service` gets 503 without being run, so
    /// that no backlog grows while the coordinators are down. Zero means no limit.
    std::chrono::milliseconds max_queue_time{0};
    /// Takes the place of `service` for routes that answer later, and hold no thread meanwhile.
    /// At the end of its grace, stop() answers those that still wait with 503.
    AsyncHttpHandler async_service{};
    /// The URL and headers of a request, which may carry the cookies of a single sign-on.
    std::size_t max_header_bytes = 32UL << 10;
};

/// Serves a Participant (and the service's own routes) over HTTP/1.1. Starts its recovery.
class ParticipantServer {
public:
    CONCORDAT_OF_PARTICIPANT ParticipantServer(Participant& participant,
                                               ParticipantServerOptions options);
    ~ParticipantServer(); // stop()
    ParticipantServer(const ParticipantServer&) = delete;
    ParticipantServer& operator=(const ParticipantServer&) = delete;

    /// Error: a sentence; nothing listens.
    [[nodiscard]] std::expected<void, std::string> start();
    [[nodiscard]] std::uint16_t port() const noexcept;
    /// Takes no more requests, lets running ones end within the grace, interrupts them (see
    /// `interrupt_service`), joins. The participant itself is not stopped. Idempotent.
    void stop(std::chrono::milliseconds grace = std::chrono::milliseconds{2000});

private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

} // namespace concordat
