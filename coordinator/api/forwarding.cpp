// How a request reaches a group: which node is asked, and what follows if it does not answer.
//
// A member asks its leader. A node of another group does not know the leader, and neither does a
// former member. They ask one member, which forwards the request, and stay with it until it fails.

#include "coordinator/api/api.hpp"
#include "coordinator/api/request_headers.hpp"
#include "coordinator/api/transactions/transaction_requests.hpp"

#include <utility>

namespace concordat::api {
namespace {

std::vector<std::string> urls_of_other_members(const ClusterView& view) {
    std::vector<std::string> urls;
    for (const NodeView& node : view.nodes) {
        if (node.id != view.self && !node.api_url.empty()) {
            urls.push_back(node.api_url);
        }
    }
    return urls;
}

/// Whether the leader holds the answer until the submission has its outcome or its locks.
bool is_submission_held(const Exchange& exchange) {
    if ((exchange.relayed_for ? *exchange.relayed_for : exchange).awaits_outcome) {
        return true; // the usual case needs no second decoding
    }
    const auto request = decode_begin(exchange.request.body);
    if (request && request->mode == core::Mode::interactive) {
        return !request->locks.empty();
    }
    std::vector<Complaint> ignored;
    return !parse_prefer(exchange.request.headers, ignored).respond_async;
}

Waits kind_of_wait(const Exchange& exchange) {
    const Waits waits = exchange.route->waits;
    if (waits == Waits::for_outcome && exchange.is_joined) {
        return Waits::for_decision; // others may wait for the rows that its work has locked
    }
    if (waits == Waits::for_outcome && !is_submission_held(exchange)) {
        return Waits::no;
    }
    return waits == Waits::for_change && exchange.request.query().empty() ? Waits::no : waits;
}

std::size_t flow_of(const Exchange& exchange) {
    return std::hash<std::string>()(exchange.caller.name) + exchange.participants_hash;
}

/// Turns anything but an answer of the other group's leader into a failure that names the group.
void verify_relayed(const Exchange& exchange, const std::string& url, Forwarder::Answer& answer) {
    const auto problem = read_problem(answer.response);
    if (problem ? answer.is_from_a_node && !answer.leaderless
                : answer.response.headers.contains(groups::group_header)) {
        return;
    }
    const bool is_harmless =
        exchange.route->changes_nothing() || (problem && problem->effect == Effect::none);
    answer.leaderless = is_harmless ? Effect::none : Effect::unknown;
    answer.response = render(completed(
        *exchange.relayed_for,
        {.code = is_harmless ? ProblemCode::not_ready : ProblemCode::outcome_unknown,
         .detail = "no leader of group " + exchange.groups->groups[exchange.relayed_to].name +
                   " answers at " + url + (problem ? "" : ": the answer is not that of a node")}));
}

} // namespace

/// One attempt at one node.
struct Api::Hop {
    Forwarder::Place place;
    Sender self = Sender::member;
    // If the leader is known:
    std::optional<core::NodeId> leader{};
    bool has_moved = false;
    // Otherwise:
    std::atomic<std::size_t>* turn = nullptr;
    std::size_t turn_taken = 0;
    std::size_t members = 0;
};

void Api::forward(const ExchangePtr& exchange) {
    if (exchange->relayed_for) {
        const std::size_t group = exchange->relayed_to;
        send_to_any(exchange, exchange->groups->groups[group].urls, group_turns_.at(group));
        return;
    }
    const ClusterView view = gateway.cluster();
    const Sender sender = sender_of(exchange->request);
    const bool has_moved = leader_has_moved_;
    // Not the one that the core names: that is the leader of the last entry that was applied.
    const Hop hop{place_of(view, view.leader, has_moved), Sender::member, view.leader, has_moved};
    const auto code = view.role == "candidate" ? ProblemCode::no_quorum : ProblemCode::no_leader;
    if (view.has_left && sender != Sender::client) {
        refuse(*exchange, Problem{code, "the cluster has removed this node"});
    } else if (view.has_left) {
        send_to_any(exchange, urls_of_other_members(view), turn_);
    } else if (!view.leader || *view.leader == view.self) {
        try_later(exchange,
                  {code, view.leader_is_serving ? "this node is handing its leadership over"
                         : view.leader          ? "this node was elected and is not ready yet"
                                                : "no leader is known to this node"});
    } else if (hop.place.url.empty() || sender == Sender::member) {
        refuse(*exchange, Problem{ProblemCode::no_leader,
                                  hop.place.url.empty()
                                      ? "the leader's api_url is not configured"
                                      : "the request was forwarded here, but another node leads"});
    } else if (std::string cause = leader_probe_->unreachable(view); !cause.empty()) {
        try_later(exchange, {code, std::move(cause)});
    } else {
        send_on(exchange, hop);
    }
}

void Api::send_to_any(const ExchangePtr& exchange, const std::vector<std::string>& urls,
                      std::atomic<std::size_t>& turn) {
    if (urls.empty()) {
        refuse(*exchange,
               Problem{ProblemCode::no_leader, "the leader's api_url is not configured"});
        return;
    }
    const std::size_t taken = turn;
    send_on(exchange, {.place = {urls[taken % urls.size()]},
                       .self = exchange->relayed_for ? Sender::other_group : Sender::former_member,
                       .turn = &turn,
                       .turn_taken = taken,
                       .members = urls.size()});
}

void Api::send_on(const ExchangePtr& exchange, const Hop& hop) {
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(exchange->wait);
    const bool names_wait = wait.count() > 0 || exchange->relayed_for;
    const auto watch = leader_probe_->watch(hop.place.url, hop.leader);
    forwarder_.send(exchange->request, hop.place,
                    {.self = hop.self,
                     .timeout = (names_wait ? wait : options.max_wait) + options.forward_margin,
                     .waits = kind_of_wait(*exchange),
                     .flow = flow_of(exchange->relayed_for ? *exchange->relayed_for : *exchange),
                     .has_effect = !exchange->route->changes_nothing(),
                     .lost = completed(*exchange, {}),
                     .is_given_up = {watch, &watch->is_given_up},
                     .has_hung_up = exchange->has_hung_up},
                    [self = shared_from_this(), exchange, hop, watch](Forwarder::Answer got) {
                        if (got.is_from_a_node) {
                            self->leader_probe_->answered(*watch);
                        }
                        self->take_answer(exchange, hop, std::move(got));
                    });
}

void Api::take_answer(const ExchangePtr& exchange, const Hop& hop, Forwarder::Answer got) {
    if (got.is_unreachable && hop.leader) {
        bool before = hop.has_moved; // or another request has found out
        leader_has_moved_.compare_exchange_strong(before, !hop.has_moved);
    }
    if (exchange->relayed_for && !got.is_unwanted) {
        verify_relayed(*exchange, hop.place.url, got);
    }
    if (got.leaderless && hop.turn != nullptr && ask_next_member(exchange, hop, got)) {
        return;
    }
    if (exchange->relayed_for || got.is_unwanted) { // another group waits for its leader itself
        answer(*exchange, std::move(got.response));
    } else if (got.leaderless) {
        try_later(exchange, *got.leaderless, std::move(got.response));
    } else {
        leader_wait_->answered();
        settle(exchange, std::move(got.response));
    }
}

bool Api::ask_next_member(const ExchangePtr& exchange, const Hop& hop,
                          const Forwarder::Answer& got) {
    std::size_t failed = hop.turn_taken; // or another request has found out
    hop.turn->compare_exchange_strong(failed, hop.turn_taken + 1);
    if (++exchange->members_asked >= hop.members) {
        return false;
    }
    if (got.leaderless == Effect::unknown) {
        const auto spent = std::chrono::steady_clock::now() - exchange->started;
        if (!exchange->is_repeatable() || spent > options.max_wait) {
            return false;
        }
        exchange->unsettled = got.response;
    }
    forward(exchange);
    return true;
}

bool Api::forward_if_possible(const ExchangePtr& exchange) {
    if (exchange->may_answer_here || sender_of(exchange->request) != Sender::client) {
        return false;
    }
    const ClusterView view = gateway.cluster();
    if (view.has_left || !view.leader || *view.leader == view.self ||
        place_of(view, view.leader, false).url.empty()) {
        return false;
    }
    exchange->may_answer_here = true;
    forward(exchange);
    return true;
}

void Api::forward_to(const ExchangePtr& exchange, core::NodeId member) {
    const auto relay = [self = shared_from_this(), exchange](Forwarder::Answer answer) {
        if (answer.is_from_a_node) {
            self->answer(*exchange, std::move(answer.response));
        } else {
            self->refuse(*exchange, Problem{.code = ProblemCode::not_ready,
                                            .detail = "that node does not answer at its api_url"});
        }
    };
    if (sender_of(exchange->request) != Sender::client) { // its api_url has led to this node
        relay({});
        return;
    }
    forwarder_.send(exchange->request, place_of(gateway.cluster(), member, false),
                    {.timeout = options.probe.timeout}, relay);
}

} // namespace concordat::api
