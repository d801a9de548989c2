#pragma once

// The coordinator's REST API: from an HTTP request to a request of the core and back.
//
// What: matches the route, checks the caller's role, decodes strictly, asks the core through the
// Gateway, renders the reply. A node that is not the leader forwards to the leader, one hop only;
// while nobody leads, the node that the client asked keeps the request for a moment. With several
// groups, groups/routing.hpp first decides which of them the request concerns.
// Why nothing is kept per client: every fact the API answers is in the replicated state, so any
// node may take any request.
//
// Threading: every member from any thread; replies are rendered and answered on the io thread that
// took the request. Ownership: make it with std::make_shared (the core holds it through its reply
// handlers) and stop() it; gateway and threads must outlive it.
// Errors: every failure is a problem document (problem.hpp) that says its effect.

#include "coordinator/api/access.hpp"
#include "coordinator/api/api_options.hpp"
#include "coordinator/api/check/inspector.hpp"
#include "coordinator/api/event_streams.hpp"
#include "coordinator/api/forwarder.hpp"
#include "coordinator/api/gateway.hpp"
#include "coordinator/api/groups/courier.hpp"
#include "coordinator/api/leader_probe.hpp"
#include "coordinator/api/leader_wait.hpp"
#include "coordinator/api/overload.hpp"
#include "coordinator/api/problem.hpp"
#include "coordinator/api/request_metrics.hpp"
#include "coordinator/api/routes.hpp"
#include "participant-sdk/base/tracing/span.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/server.hpp"
#include "participant-sdk/base/transport/socket_probe.hpp"

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <fstream>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

namespace concordat::api {

/// One request on its way through the API.
struct Exchange {
    transport::Request request;
    transport::Responder responder;
    Forwarder::Flag has_hung_up{};
    const Route* route = nullptr;
    std::string parameter; ///< xid or participant name of the path
    Identity caller;
    std::size_t io_thread = 0;
    std::chrono::steady_clock::time_point started;
    tracing::Span span;
    std::size_t tries = 0;         ///< that found no leader
    std::size_t members_asked = 0; ///< of a group whose leader this node does not know
    bool is_counted = false;       ///< among the transactions on their way
    bool may_answer_here = false;  ///< if the leader does not: see forward_if_possible()
    std::shared_ptr<const core::GroupList> groups{}; ///< by which it is routed; null: one group
    bool stays_here = false;                         ///< another node has routed it
    bool is_joined = false;     ///< a submission of work that its services have begun already
    ExchangePtr relayed_for{};  ///< the client's exchange, if this one goes to another group
    std::size_t relayed_to = 0; ///< that group's place in the list
    std::size_t participants_hash = 0; ///< of a submission, in any order
    // What the renderer has to know about the request.
    bool opens = false;          ///< interactive submission: 201 when not decided
    bool to_completion = false;  ///< wait_for: completion
    bool awaits_commits = false; ///< neither wait_for nor Prefer: see Api::waits_for_commits()
    core::Duration wait{};       ///< how long the core may hold the answer
    bool awaits_outcome = false; ///< submission: the answer is held for it
    core::ParticipantDefinition definition;                       ///< PUT of a participant
    std::shared_ptr<const std::vector<std::string>> coordinators; ///< a step that carries its vote
    /// An earlier try may have had an effect: what the client hears when no later one is answered.
    std::optional<transport::Response> unsettled;
    /// Takes the answer, on any thread, if the node itself has made the request.
    std::function<void(transport::Response)> on_answer;

    [[nodiscard]] bool is_repeatable() const {
        return route->repeat == Repeat::safe ||
               (route->repeat == Repeat::with_key && request.headers.contains("Idempotency-Key"));
    }
    [[nodiscard]] std::size_t group_count() const { return groups ? groups->groups.size() : 0; }
};

/// The kind of reply that a renderer takes.
template <class Kind>
Kind kind_rendered(transport::Response (*)(const Kind&));
template <class Kind>
Kind kind_rendered(transport::Response (*)(const Exchange&, const Kind&));

/// Why a body cannot be read, before anybody tries.
[[nodiscard]] std::optional<transport::Response> refusal_of_body(const Route& route,
                                                                 const transport::Request& request);

/// The problem with what only the request knows.
[[nodiscard]] Problem completed(const Exchange& exchange, Problem problem);

class Api : public std::enable_shared_from_this<Api> {
public:
    Api(Gateway& core_gateway, ApiOptions api_options, transport::IoThreads& io_threads);

    /// Begins to probe the leader's API, and to check the guarantees.
    void start() {
        leader_probe_->start();
        inspector->start();
    }
    void handle(transport::Request&& request, transport::Responder responder);
    /// For requests whose bodies are still to come: the refusal that needs no body.
    [[nodiscard]] std::optional<transport::Response> refusal_of(transport::Request& head);
    /// Requests that arrive from now on are held against these callers, and so are the answers to
    /// reads that wait. Event streams end if the callers differ.
    void replace_access(AccessTable access);
    /// Ends event streams and forwarded requests. After the core has stopped calling reply handlers
    /// and the server has stopped, before the threads stop.
    void stop();

    // For the handlers of the routes.

    /// Calls the handler of the route, unless the request concerns other groups.
    void dispatch(const ExchangePtr& exchange);
    /// Hands the request to the core and answers with what `render` makes of the reply, a function
    /// of the one kind of reply that this request has: `(const Kind&)` or `(const Exchange&, const
    /// Kind&)`; of all kinds when Kind is core::Reply. Refusals are answered here; when another
    /// node leads, the request goes there.
    template <auto render>
    void ask(const ExchangePtr& exchange, core::ClientRequest request) {
        submit(exchange, std::move(request), render_only<render>);
    }
    void answer(Exchange& exchange, transport::Response response);
    void download(Exchange& exchange, std::ifstream file);
    [[nodiscard]] transport::IoThreads& threads() noexcept { return threads_; }
    void refuse(Exchange& exchange, Problem problem);
    void refuse(Exchange& exchange, std::vector<Complaint> complaints);
    /// Has the leader record that this request drains the node, and does not wait
    /// (audit_notes.cpp).
    void note_drain(const Exchange& exchange, std::string_view node, std::string_view reason);
    /// Records the refusal or the drain that a follower tells of in this request, if any.
    void take_note(const Exchange& exchange);
    /// A request of the node itself for this route, whose answer goes to `hear` on any thread.
    [[nodiscard]] ExchangePtr own_request(const Route& route,
                                          std::function<void(transport::Response)> hear);
    [[nodiscard]] std::uint64_t forwarded_requests() const noexcept { return forwarder_.count(); }
    [[nodiscard]] const LeaderProbe& leader_probe() const noexcept { return *leader_probe_; }
    /// To the leader as this node knows it; refuses when there is none or it was forwarded before.
    /// A relayed exchange goes to a node of its group instead.
    void forward(const ExchangePtr& exchange);
    /// For a read that the leader answers best. False: the handler must answer from this node's
    /// state. If the leader does not answer, the handler is called again and gets false.
    [[nodiscard]] bool forward_if_possible(const ExchangePtr& exchange);
    /// Passes a read on to another member, once and with a short timeout.
    void forward_to(const ExchangePtr& exchange, core::NodeId member);

    Gateway& gateway;
    const ApiOptions options;
    RequestMetrics metrics;
    EventStreams events;
    const std::shared_ptr<check::Inspector> inspector;

private:
    using Renderer = transport::Response (*)(const Exchange&, const core::Reply&);
    struct Arrived {
        ExchangePtr exchange;
        Renderer renderer = nullptr;
        core::Reply reply;
        std::optional<std::chrono::steady_clock::time_point>
            held_until{}; ///< by waits_for_commits()
    };
    /// Replies on their way from the core thread to one io thread; one wake-up serves all that
    /// arrive before it runs.
    struct Inbox {
        std::mutex mutex;
        std::vector<Arrived> arrived;
    };

    /// Who calls, and why they may not, whatever the body says.
    [[nodiscard]] std::optional<Problem> objection(const Route& route, transport::Request& request,
                                                   Identity& caller) const;

    /// Takes any problem, and records those of RefusedRequest.
    void note_refusal(ProblemCode code, const Route& route, const transport::Request& request,
                      const Identity& caller);

    void send_note(const transport::Request& request, const Identity& caller,
                   std::string_view header, std::string_view value);

    template <auto render>
    static transport::Response render_only(const Exchange& exchange, const core::Reply& reply) {
        using Kind = decltype(kind_rendered(render));
        if constexpr (std::is_same_v<Kind, core::Reply>) {
            return render(exchange, reply);
        } else if (const auto* expected = std::get_if<Kind>(&reply); expected == nullptr) {
            return wrong_reply();
        } else if constexpr (std::is_invocable_v<decltype(render), const Kind&>) {
            return render(*expected);
        } else {
            return render(exchange, *expected);
        }
    }

    void submit(const ExchangePtr& exchange, core::ClientRequest request, Renderer renderer);
    [[nodiscard]] std::shared_ptr<const AccessTable> access() const;
    /// Counts a new transaction in, unless the node is overloaded.
    [[nodiscard]] bool admit(Exchange& exchange);
    void probe(std::size_t io_thread);
    // forwarding.cpp
    struct Hop;
    void send_to_any(const ExchangePtr& exchange, const std::vector<std::string>& urls,
                     std::atomic<std::size_t>& turn);
    void send_on(const ExchangePtr& exchange, const Hop& hop);
    void take_answer(const ExchangePtr& exchange, const Hop& hop, Forwarder::Answer got);
    /// Passes the turn on after a failure. False: this request may not go to the next node.
    bool ask_next_member(const ExchangePtr& exchange, const Hop& hop, const Forwarder::Answer& got);

    void hand_over(Arrived&& arrived);
    void drain_inbox(std::size_t index);
    void respond(Arrived& arrived);
    /// Holds "committed" back for up to 3 s, until the participants have committed too, so that the
    /// client can read its writes. True: it has taken `arrived`, and hands it over again later.
    [[nodiscard]] bool waits_for_commits(Arrived& arrived);
    /// Answers, unless the answer is that of a leader that lost its office meanwhile.
    void settle(const ExchangePtr& exchange, transport::Response response);
    /// Takes the request from the beginning when another node leads. `refusal` is its answer when
    /// that lasts too long, or when it may have had an effect and is not the same a second time.
    void try_later(const ExchangePtr& exchange, Effect effect, transport::Response refusal);
    void try_later(const ExchangePtr& exchange, Problem problem);

    mutable std::mutex access_mutex_;
    std::shared_ptr<const AccessTable> access_;
    std::atomic<std::chrono::steady_clock::time_point> access_replaced_{};
    transport::IoThreads& threads_;
    Overload overload_;
    std::atomic<std::size_t> on_their_way_{0}; ///< transactions without an answer
    Forwarder forwarder_;
    std::shared_ptr<LeaderWait> leader_wait_;
    std::shared_ptr<LeaderProbe> leader_probe_;
    std::atomic<std::size_t> turn_{0}; ///< which member a former one asks
    std::array<std::atomic<std::size_t>, core::max_groups> group_turns_{}; ///< and of each group
    std::atomic<bool> leader_has_moved_{false}; ///< away from the address that the lists name
    std::vector<Inbox> inboxes_;
    std::vector<transport::SocketProbe> socket_probes_; ///< of each io thread
};

} // namespace concordat::api
