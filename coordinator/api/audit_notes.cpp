// Refused requests and drains on their way to the audit trail.
//
// Only the leader writes the trail. A follower does not pass the request itself on, because the
// leader's access file might allow what was refused, and a drain would drain the leader. It sends
// `GET /v1/caller` with the caller's credentials, and one of the two fields below. So a client that
// sends such a field can only name itself.

#include "coordinator/api/api.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/hex.hpp"

namespace concordat::api {
namespace {

constexpr std::string_view refused_header = "Concordat-Refused"; // the route
constexpr std::string_view drained_header =
    "Concordat-Drained"; // the node, a space, the reason in hex

std::string text_of_route(const Route& route) {
    return std::string(route.method) + ' ' + std::string(route.pattern);
}

std::pair<std::string, std::string> node_and_reason(std::string_view drained) {
    const std::size_t space = std::min(drained.find(' '), drained.size());
    const auto reason = wire::from_hex(drained.substr(std::min(space + 1, drained.size())));
    return {wire::plain_text(drained.substr(0, space), 20),
            wire::plain_text(reason.value_or(""), 1024)};
}

transport::Response render_noted(const core::Acknowledged&) {
    return {};
}

void write_note(Api& api, const ExchangePtr& note) {
    const transport::Headers& headers = note->request.headers;
    core::OperatorAction action{note->caller.name,
                                std::string(core::refused_action),
                                std::string(headers.find(refused_header).value_or("")),
                                "forbidden",
                                {}};
    if (const auto drained = headers.find(drained_header)) {
        action.action = "drain";
        std::tie(action.object, action.why) = node_and_reason(*drained);
    }
    api.ask<render_noted>(note, core::AuditRequest{std::move(action)});
}

constexpr Route note_route{"GET",         "/v1/caller", everybody,       write_note,
                           Repeat::never, Waits::no,    Reach::one_group};

} // namespace

ExchangePtr Api::own_request(const Route& route, std::function<void(transport::Response)> hear) {
    auto own = std::make_shared<Exchange>();
    own->request.method = route.method;
    own->request.target = route.pattern;
    own->route = &route;
    own->io_thread = threads_.current().value_or(0);
    own->started = std::chrono::steady_clock::now();
    own->on_answer = std::move(hear);
    return own;
}

// Without a leader, only the node's log has it.
void Api::send_note(const transport::Request& request, const Identity& caller,
                    std::string_view header, std::string_view value) {
    const ExchangePtr note = own_request(note_route, [](const transport::Response&) {});
    note->request.peer_identity = request.peer_identity;
    if (const auto credentials = request.headers.find("Authorization")) {
        note->request.headers.add("Authorization", *credentials);
    }
    note->request.headers.add(header, value);
    note->caller = caller;
    write_note(*this, note);
}

void Api::note_refusal(ProblemCode code, const Route& route, const transport::Request& request,
                       const Identity& caller) {
    const bool is_known = code == ProblemCode::forbidden && caller.proof != Proof::none;
    if (!options.refused || !(is_known || code == ProblemCode::unauthenticated)) {
        return;
    }
    const RefusedRequest refusal{is_known ? caller.name : "", text_of_route(route),
                                 request.remote_address, request.peer_identity};
    if (options.refused(refusal) && is_known) {
        send_note(request, caller, refused_header, refusal.route);
    }
}

void Api::note_drain(const Exchange& exchange, std::string_view node, std::string_view reason) {
    send_note(exchange.request, exchange.caller, drained_header,
              std::string(node) + ' ' + wire::to_hex(wire::first_bytes(reason, 3072)));
}

void Api::take_note(const Exchange& exchange) {
    if (sender_of(exchange.request) == Sender::client) {
        return;
    }
    const transport::Headers& headers = exchange.request.headers;
    if (const auto drained = headers.find(drained_header);
        drained && holds(exchange.caller.roles, Role::operations)) {
        send_note(exchange.request, exchange.caller, drained_header, *drained);
    }
    if (const auto refused = headers.find(refused_header)) {
        for (const Route& route : routes()) {
            if (text_of_route(route) == *refused) {
                note_refusal(ProblemCode::forbidden, route, exchange.request, exchange.caller);
            }
        }
    }
}

} // namespace concordat::api
