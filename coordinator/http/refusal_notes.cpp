// Refused requests on their way to the node's log and to the audit trail.
//
// Only the leader writes the trail. A follower does not pass the refused request on, because the
// leader's access file might allow it. It sends `GET /v1/caller` with the caller's credentials, and
// names the route in Concordat-Refused. So a client that sends this field can only name itself.

#include "coordinator/http/api.hpp"

namespace concordat::http {
namespace {

constexpr std::string_view refused_header = "Concordat-Refused";

std::string text_of_route(const Route& route) {
    return std::string(route.method) + ' ' + std::string(route.pattern);
}

transport::Response render_noted(const core::Acknowledged&) {
    return {};
}

void write_refusal(Api& api, const ExchangePtr& note) {
    api.ask<render_noted>(note, core::AuditRequest{{note->caller.name,
                                                    std::string(core::refused_action),
                                                    note->parameter,
                                                    "forbidden",
                                                    {}}});
}

constexpr Route refusal_route{"GET",        "/v1/caller", everybody,       write_refusal,
                              Repeat::safe, Waits::no,    Reach::one_group};

} // namespace

void Api::note_refusal(ProblemCode code, const Route& route, const transport::Request& request,
                       const Identity& caller) {
    const bool is_known = code == ProblemCode::forbidden && caller.proof != Proof::none;
    if (!options.refused || !(is_known || code == ProblemCode::unauthenticated)) {
        return;
    }
    const RefusedRequest refusal{is_known ? caller.name : "", text_of_route(route),
                                 request.remote_address, request.peer_identity};
    if (!options.refused(refusal) || !is_known) {
        return;
    }
    const auto note = std::make_shared<Exchange>();
    note->request.method = refusal_route.method;
    note->request.target = refusal_route.pattern;
    note->request.peer_identity = request.peer_identity;
    if (const auto credentials = request.headers.find("Authorization")) {
        note->request.headers.add("Authorization", *credentials);
    }
    note->request.headers.add(refused_header, refusal.route);
    note->route = &refusal_route;
    note->parameter = refusal.route;
    note->caller = caller;
    note->io_thread = threads_.current().value_or(0);
    note->started = std::chrono::steady_clock::now();
    note->on_answer = [](const transport::Response&) {}; // without a leader, only the log has it
    write_refusal(*this, note);
}

void Api::take_refusal_note(const Exchange& exchange) {
    const auto named = exchange.request.headers.find(refused_header);
    if (!named || sender_of(exchange.request) == Sender::client) {
        return;
    }
    for (const Route& route : routes()) {
        if (text_of_route(route) == *named) {
            note_refusal(ProblemCode::forbidden, route, exchange.request, exchange.caller);
        }
    }
}

} // namespace concordat::http
