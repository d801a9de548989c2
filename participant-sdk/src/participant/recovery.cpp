#include "participant-sdk/src/participant/recovery.hpp"

#include "participant-sdk/base/failpoint/failpoint.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/passwords.hpp"
#include "participant-sdk/src/participant/acceptor.hpp"
#include "participant-sdk/src/participant/terminator.hpp"
#include "participant-sdk/src/store/answers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

namespace concordat::participant {

namespace {

constexpr std::size_t most_told_bytes = 300; // of what a coordinator says

std::string target_at(const Peer& peer, const Xid& xid) {
    return fmt::format("/v1/branches/{}/{}", xid.value(), peer.branch);
}

decltype(OutboundCall::headers) headers_for(const Peer& peer) {
    if (peer.database.empty()) {
        return {};
    }
    return {{std::string(wire::database_header), peer.database}};
}

// The final `/v1/g/STAMP` of a node's URL, or an empty text.
std::string_view stamp_path_of(std::string_view url) {
    constexpr std::string_view prefix = "/v1/g/";
    const std::size_t name = url.rfind('/') + 1;
    return name < url.size() && url.substr(0, name).ends_with(prefix)
               ? url.substr(name - prefix.size())
               : std::string_view{};
}

std::string node_of(const std::string& url) {
    return url.substr(0, url.size() - stamp_path_of(url).size());
}

// The group may have moved to the configured nodes. They are asked only under the branch's stamp,
// because another group would otherwise presume an abort.
std::vector<std::string> nodes_to_ask(const BranchContext& context,
                                      const std::vector<std::string>& configured) {
    std::vector<std::string> urls = context.coordinators;
    if (urls.empty() && context.use.empty()) {
        return configured;
    }
    const std::string stamp = urls.empty()
                                  ? fmt::format("/v1/g/{}", wire::stamp_of_use(context.use))
                                  : std::string(stamp_path_of(urls.front()));
    if (stamp.empty()) {
        return urls;
    }
    for (const std::string& node : configured) {
        std::string url = node.substr(0, node.find_last_not_of('/') + 1) + stamp;
        if (std::ranges::find(urls, url) == urls.end()) {
            urls.push_back(std::move(url));
        }
    }
    return urls;
}

// The age keeps the group from presuming the abort of a transaction that it has forgotten.
void add_age(OutboundCall& call, const InDoubtBranch& branch) {
    const auto age = std::chrono::floor<std::chrono::seconds>(branch.age);
    call.headers.emplace_back(wire::branch_age_header,
                              std::to_string(std::max<std::int64_t>(0, age.count())));
}

std::string ballot_body(const Terminator& terminator, const std::string& capability) {
    wire::BallotRequest request;
    request.ballot = terminator.ballot();
    request.capability = capability;
    if (terminator.phase() == Terminator::Phase::accepting) {
        request.value = terminator.value();
    }
    return wire::encode(request);
}

std::string_view ballot_step(Terminator::Phase phase) {
    return phase == Terminator::Phase::promising ? "/ballots/promise" : "/ballots/accept";
}

} // namespace

Recovery::Recovery(Resource& resource, Delivery& delivery, Outbound& outbound, Counters& counters,
                   RecoveryOptions options, Delivery::AlarmSink alarm)
    : resource_(resource),
      delivery_(delivery),
      outbound_(outbound),
      counters_(counters),
      options_(std::move(options)),
      alarm_(std::move(alarm)),
      token_(options_.bearer_token, options_.token_file) {}

std::size_t Recovery::look() {
    const std::size_t limit = skip_ + options_.batch;
    auto listed = resource_.in_doubt(options_.grace, limit);
    if (!listed) {
        skip_ = 0;
        has_more_ = false;
        tell_of_store(std::move(listed.error().reason));
        return 0;
    }
    has_more_ = listed->size() >= limit;
    counters_.in_doubt = listed->size();
    counters_.oldest_in_doubt_ms = listed->empty() ? 0 : listed->front().age.count();
    std::vector<Case> cases = cases_of(std::move(*listed));
    for (Case& one : cases) {
        if (one.branch.context && one.branch.context->capability.empty()) {
            end_if_decided_here(one);
        }
    }
    silent_nodes_.clear();
    inquire(cases, Inquiry::first);
    for (Case& one : cases) {
        if (one.left_to_peers && !one.answered && !resource_.holds_locks()) {
            end_if_decided_here(one);
        }
    }
    ask_peers(cases);
    inquire(cases, Inquiry::after_peers);
    run_ballots(cases);
    std::size_t ended = 0;
    for (const Case& one : cases) {
        if (one.ended) {
            ++ended;
        } else if (one.branch.age >= options_.alarm_age) {
            alarm_(alarm_about(one));
        }
    }
    counters_.in_doubt -= ended;
    skip_ = has_more_ ? skip_ + cases.size() - ended : 0;
    if (!has_more_) {
        tell_of_store(resource_.problem());
    }
    return ended;
}

Alarm Recovery::alarm_about(const Case& one) {
    const std::string branch =
        fmt::format("{}/{}", one.branch.key.xid.value(), one.branch.key.branch);
    if (one.trouble.empty()) {
        std::string why;
        for (const auto& [url, said] : one.heard) {
            why += fmt::format("{}{}: {}", why.empty() ? "" : "; ", wire::without_passwords(url),
                               said);
        }
        return {.kind = Alarm::Kind::in_doubt_too_long,
                .detail =
                    fmt::format("{} is in doubt for {} ms: {}", branch, one.branch.age.count(),
                                why.empty() ? "no coordinator is known" : why)};
    }
    return {.kind = Alarm::Kind::store_problem,
            .detail = fmt::format("{} cannot be ended since {} ms: {}", branch,
                                  one.branch.age.count(), one.trouble)};
}

// What readiness says, also to whoever reads only the log: once, not at every look.
void Recovery::tell_of_store(std::string problem) {
    if (!problem.empty() && problem != store_problem_) {
        alarm_({.kind = Alarm::Kind::store_problem, .detail = problem});
    }
    counters_.needs_route_for_decisions = problem == store::needs_route_for_decisions;
    store_problem_ = std::move(problem);
}

std::vector<Recovery::Case> Recovery::cases_of(std::vector<InDoubtBranch>&& listed) const {
    std::vector<Case> cases;
    for (std::size_t index = std::min(skip_, listed.size()); index < listed.size(); ++index) {
        Case one{.branch = std::move(listed[index]),
                 .coordinators = options_.coordinators,
                 .reached = {}};
        if (one.branch.context) {
            one.coordinators = nodes_to_ask(*one.branch.context, options_.coordinators);
        }
        cases.push_back(std::move(one));
    }
    return cases;
}

// The store decides a commit in one phase, whose call has no capability. It confirms a reserved one
// when it is asked for the state. Any refused reservation may still need its release, and no group
// has to remember a branch that has voted no.
void Recovery::end_if_decided_here(Case& one) {
    // If the group has lost a call in one phase, the store gives up work that has only begun. The
    // group would instead log an abort of the whole xid, which may be a saga with other steps done.
    const bool gives_up =
        one.left_to_peers && one.branch.context && one.branch.context->capability.empty();
    auto state = resource_.change_acceptor(one.branch.key, [gives_up](const AcceptorState& before) {
        return gives_up ? sealed(before, {}) : settled(before);
    });
    if (!state) {
        one.trouble = std::move(state.error().reason);
        one.answered = true;
    } else if (state->state == BranchState::committed) {
        one.ended = true;
    } else if (state->state == BranchState::aborted) {
        one.answered = true;
        const auto done = delivery_.finish(one.branch.key, Outcome::aborted);
        one.ended = done.has_value();
        one.trouble = done ? "" : done.error().reason;
    }
}

// One coordinator after the other, all branches at once: a coordinator that does not answer costs
// one time-out per look and not one per branch.
void Recovery::inquire(std::vector<Case>& cases, Inquiry inquiry) {
    std::set<std::string> tried;
    for (;;) {
        std::vector<OutboundCall> calls;
        std::vector<Case*> asked;
        std::string url;
        for (Case& one : cases) {
            if (one.answered || one.ended ||
                (inquiry == Inquiry::after_peers && !one.nobody_knows())) {
                continue;
            }
            if (url.empty()) {
                const auto usable = [&tried](const std::string& candidate) {
                    return !tried.contains(candidate);
                };
                const auto& known = one.coordinators;
                const bool prefer =
                    usable(preferred_coordinator_) &&
                    std::find(known.begin(), known.end(), preferred_coordinator_) != known.end();
                const auto next = std::find_if(known.begin(), known.end(), usable);
                url = prefer ? preferred_coordinator_ : next != known.end() ? *next : std::string{};
            }
            if (url.empty() || std::find(one.coordinators.begin(), one.coordinators.end(), url) ==
                                   one.coordinators.end()) {
                continue;
            }
            calls.push_back(inquiry_of(one, url, inquiry));
            asked.push_back(&one);
        }
        if (calls.empty()) {
            return;
        }
        tried.insert(url);
        const auto replies = send_inquiries(node_of(url), calls);
        for (std::size_t index = 0; index < replies.size(); ++index) {
            if (replies[index]) {
                asked[index]->reached.push_back(url);
                read_inquiry(*asked[index], url, *replies[index]);
            } else {
                asked[index]->heard[url] = replies[index].error();
            }
            if (asked[index]->answered) {
                preferred_coordinator_ = url;
            }
        }
    }
}

// Branches with different stamps name one node by different URLs.
std::vector<OutboundResult> Recovery::send_inquiries(const std::string& node,
                                                     const std::vector<OutboundCall>& calls) {
    std::vector<OutboundResult> replies;
    if (const auto silent = silent_nodes_.find(node); silent != silent_nodes_.end()) {
        replies.assign(calls.size(), std::unexpected(silent->second));
        return replies;
    }
    counters_.inquiries += calls.size();
    replies = outbound_.exchange(calls, options_.call_timeout);
    if (!replies.empty() &&
        std::ranges::none_of(replies, [](const auto& reply) { return reply.has_value(); })) {
        silent_nodes_.emplace(node, replies.front().error());
    }
    return replies;
}

OutboundCall Recovery::inquiry_of(const Case& one, const std::string& url, Inquiry inquiry) const {
    const BranchKey& key = one.branch.key;
    OutboundCall call{.base_url = url,
                      .method = "GET",
                      .target = "/v1/inquiry/" + key.xid.value(),
                      .headers = headers_with(token_),
                      .body = {}};
    if (one.branch.context && !one.branch.context->participant.empty()) {
        call.headers.emplace_back(
            wire::branch_header,
            wire::encode(wire::BranchName{key.branch, one.branch.context->participant}));
    }
    add_age(call, one.branch);
    if (inquiry == Inquiry::after_peers) {
        call.headers.emplace_back(wire::peers_header, wire::peers_are_undecided);
    }
    return call;
}

void Recovery::read_inquiry(Case& one, const std::string& url, const OutboundReply& reply) {
    one.left_to_peers = one.left_to_peers || reply.status == 404;
    wire::JsonReader reader(reply.body);
    std::string outcome;
    std::string detail;
    reader.lenient_object([&](std::string_view name) {
        if (name == "outcome") {
            outcome = reader.string().value_or("");
        } else if (name == "detail") {
            detail = reader.string().value_or("");
        } else {
            reader.raw();
        }
    });
    const bool is_read = reader.finish();
    const std::string& said = outcome.empty() ? detail : outcome;
    one.heard[url] =
        fmt::format("status {}{}{}", reply.status, is_read && !said.empty() ? ", " : "",
                    is_read ? wire::plain_text(said, most_told_bytes) : "");
    if ((reply.status != 200 && reply.status != 202) || !is_read) {
        return; // without a leader, overloaded, or of another group: no answer
    }
    if (const auto known = vocabulary::word_from<Outcome>(outcome)) {
        // A commit needs the vote of each of its branches, so it may not be about this one.
        if (*known == Outcome::aborted || !one.branch.has_not_voted) {
            one.answered = finish(one, *known, counters_.recovered_by_coordinator);
        }
    }
    one.answered = one.answered || !outcome.empty();
}

bool Recovery::finish(Case& one, Outcome outcome, std::atomic<std::uint64_t>& counter) {
    CONCORDAT_FAILPOINT("recovery.finish.before");
    if (auto done = delivery_.finish(one.branch.key, outcome); !done) {
        one.trouble = std::move(done.error().reason);
        return false;
    }
    CONCORDAT_FAILPOINT("recovery.finish.after");
    ++counter;
    one.ended = true;
    return true;
}

std::vector<Peer> Recovery::others(const Case& one) {
    std::vector<Peer> peers = one.branch.context->peers;
    std::erase_if(peers, [&one](const Peer& peer) { return peer.branch == one.branch.key.branch; });
    return peers;
}

bool Recovery::Case::nobody_knows() const {
    return left_to_peers && is_orphan(*this, Protocol::two_phase) &&
           undecided_peers == others(*this).size();
}

// Left alone by the coordinators, and with the knowledge to go on without them.
bool Recovery::is_orphan(const Case& one, Protocol protocol) {
    return !one.ended && !one.answered && one.branch.context &&
           one.branch.context->protocol == protocol;
}

// Notes why a peer has not answered, so that the alarm about the branch names that peer.
bool Recovery::is_answer(Case& one, const OutboundCall& call, const OutboundResult& reply) {
    if (reply && reply->status == 200) {
        return true;
    }
    if (!call.base_url.empty()) { // A step on hold has a placeholder for a peer.
        one.heard.try_emplace(call.base_url,
                              reply ? fmt::format("status {}", reply->status) : reply.error());
    }
    return false;
}

// Two-phase: a peer that committed, aborted or refused knows the outcome; if all are uncertain only
// a coordinator can decide.
void Recovery::ask_peers(std::vector<Case>& cases) {
    std::vector<OutboundCall> calls;
    std::vector<Case*> asking;
    for (Case& one : cases) {
        if (!is_orphan(one, Protocol::two_phase)) {
            continue;
        }
        for (const Peer& peer : others(one)) {
            calls.push_back({.base_url = peer.base_url,
                             .method = "GET",
                             .target = target_at(peer, one.branch.key.xid),
                             .headers = headers_for(peer),
                             .body = {}});
            calls.back().headers.emplace_back(wire::capability_header,
                                              one.branch.context->capability);
            asking.push_back(&one);
        }
    }
    const auto replies = outbound_.exchange(calls, options_.call_timeout);
    for (std::size_t index = 0; index < replies.size(); ++index) {
        Case& one = *asking[index];
        if (one.ended || !is_answer(one, calls[index], replies[index])) {
            continue;
        }
        const auto status = wire::decode_status(replies[index]->body);
        if (status && status->state == BranchState::committed) {
            finish(one, Outcome::committed, counters_.recovered_by_peers);
        } else if (status && status->state == BranchState::aborted) {
            finish(one, Outcome::aborted, counters_.recovered_by_peers);
        } else if (status) {
            ++one.undecided_peers;
        }
    }
}

// The ballots of all orphans go through their phases side by side: a peer that does not answer
// costs one time-out per phase and not one per branch.
void Recovery::run_ballots(std::vector<Case>& cases) {
    std::vector<Attempt> attempts;
    for (Case& one : cases) {
        // Without a quorum rule in the PREPARE only the coordinator may decide.
        if (is_orphan(one, Protocol::three_phase) && one.branch.context->quorum > 0 &&
            one.branch.key.branch < Terminator::coordinator_group && is_its_turn(one)) {
            if (auto terminator = promise_to_itself(one)) {
                attempts.push_back({&one, std::move(*terminator)});
            }
        }
    }
    ask_acceptors(attempts, Terminator::Phase::promising);
    for (Attempt& attempt : attempts) {
        attempt.terminator.end_promises();
        accept_itself(attempt);
    }
    ask_acceptors(attempts, Terminator::Phase::accepting);
    // Peers take a commit or abort only from coordinators, so each runs a ballot of its own.
    for (Attempt& attempt : attempts) {
        const Terminator& terminator = attempt.terminator;
        if (terminator.phase() == Terminator::Phase::decided) {
            finish(*attempt.one, terminator.value(), counters_.recovered_by_ballot);
        }
    }
}

// Participants that lost their coordinators together would outbid each other's ballots. So one of
// them, another one for every transaction, begins; the others follow an interval apart, in case it
// is dead. Only a matter of speed: nothing depends on who proposes.
bool Recovery::is_its_turn(const Case& one) const {
    static constexpr std::size_t most_steps = 3;
    std::uint32_t hash = 2'166'136'261U; // FNV-1a: the same wherever it is computed
    for (const char byte : one.branch.key.xid.value()) {
        hash = (hash ^ static_cast<unsigned char>(byte)) * 16'777'619U;
    }
    const std::vector<Peer>& peers = one.branch.context->peers;
    const auto own = static_cast<std::size_t>(
        std::count_if(peers.begin(), peers.end(),
                      [&one](const Peer& peer) { return peer.branch < one.branch.key.branch; }));
    const std::size_t count = std::max<std::size_t>(1, peers.size());
    const std::size_t place = (own + count - hash % count) % count;
    return one.branch.age >=
           options_.grace + options_.interval * static_cast<int>(std::min(place, most_steps));
}

// The own acceptor promises first, in the store. It does so once per ballot, so two replicas of
// this participant can never propose under the same number.
std::optional<Terminator> Recovery::promise_to_itself(const Case& one) {
    ++counters_.ballots_started;
    const BranchKey& key = one.branch.key;
    std::optional<Terminator> terminator;
    wire::BallotAnswer own;
    CONCORDAT_FAILPOINT("proposer.own_promise.before");
    const auto promised = resource_.change_acceptor(key, [&](const AcceptorState& state) {
        if (state.promised.round == Terminator::last_round) {
            return state; // nothing is above it: a peer that misbehaves has used all rounds up
        }
        terminator.emplace(key.branch, one.branch.context->quorum, state.promised);
        AcceptorStep step = promise(state, terminator->ballot());
        own = std::move(step.answer);
        return step.state;
    });
    if (!promised || !terminator) {
        return std::nullopt;
    }
    CONCORDAT_FAILPOINT("proposer.own_promise.after");
    terminator->on_promise(key.branch, own);
    return terminator;
}

void Recovery::accept_itself(Attempt& attempt) {
    Terminator& terminator = attempt.terminator;
    if (terminator.phase() != Terminator::Phase::accepting) {
        return;
    }
    const BranchKey& key = attempt.one->branch.key;
    wire::BallotAnswer own;
    CONCORDAT_FAILPOINT("proposer.own_accept.before");
    const auto accepted = resource_.change_acceptor(key, [&](const AcceptorState& state) {
        AcceptorStep step = accept(state, terminator.ballot(), terminator.value());
        own = std::move(step.answer);
        return step.state;
    });
    CONCORDAT_FAILPOINT("proposer.own_accept.after");
    if (accepted) {
        terminator.on_accept(key.branch, own);
    }
}

// All acceptors of all attempts at once. The group is one acceptor behind several doors: the first
// node is asked along with the peers, the next one only when that one had no answer for the group.
void Recovery::ask_acceptors(std::vector<Attempt>& attempts, Terminator::Phase phase) {
    Questions questions{.phase = phase, .calls = {}, .asked = {}};
    for (Attempt& attempt : attempts) {
        attempt.group_answered = false;
        ask_peers_of(attempt, questions);
    }
    std::size_t node = 0;
    do {
        for (Attempt& attempt : attempts) {
            ask_group_of(attempt, node, questions);
        }
        hear_acceptors(questions);
        questions = {.phase = phase, .calls = {}, .asked = {}};
        ++node;
    } while (std::any_of(attempts.begin(), attempts.end(), [node](const Attempt& attempt) {
        return !attempt.group_answered && node < attempt.one->reached.size();
    }));
}

void Recovery::ask_peers_of(Attempt& attempt, Questions& questions) const {
    if (attempt.terminator.phase() != questions.phase) {
        return;
    }
    const InDoubtBranch& branch = attempt.one->branch;
    for (const Peer& peer : others(*attempt.one)) {
        questions.calls.push_back(
            {.base_url = peer.base_url,
             .method = "POST",
             .target = target_at(peer, branch.key.xid).append(ballot_step(questions.phase)),
             .headers = headers_for(peer),
             .body = ballot_body(attempt.terminator, branch.context->capability)});
        questions.asked.emplace_back(&attempt, peer.branch);
    }
}

void Recovery::ask_group_of(Attempt& attempt, std::size_t node, Questions& questions) const {
    const InDoubtBranch& branch = attempt.one->branch;
    if (attempt.terminator.phase() != questions.phase || attempt.group_answered ||
        !branch.context->coordinator_is_acceptor || node >= attempt.one->reached.size()) {
        return;
    }
    OutboundCall call{.base_url = attempt.one->reached[node],
                      .method = "POST",
                      .target = fmt::format("/v1/transactions/{}{}", branch.key.xid.value(),
                                            ballot_step(questions.phase)),
                      .headers = headers_with(token_),
                      .body = ballot_body(attempt.terminator, branch.context->capability)};
    add_age(call, branch);
    questions.calls.push_back(std::move(call));
    questions.asked.emplace_back(&attempt, Terminator::coordinator_group);
}

void Recovery::hear_acceptors(const Questions& questions) {
    if (questions.calls.empty()) {
        return;
    }
    const auto replies = outbound_.exchange(questions.calls, options_.call_timeout);
    for (std::size_t index = 0; index < replies.size(); ++index) {
        const auto [attempt, acceptor] = questions.asked[index];
        if (!is_answer(*attempt->one, questions.calls[index], replies[index])) {
            continue;
        }
        const auto answer = wire::decode_ballot_answer(replies[index]->body);
        if (!answer) {
            continue;
        }
        if (acceptor == Terminator::coordinator_group) {
            attempt->group_answered = true;
        }
        questions.phase == Terminator::Phase::promising
            ? attempt->terminator.on_promise(acceptor, *answer)
            : attempt->terminator.on_accept(acceptor, *answer);
        CONCORDAT_FAILPOINT("proposer.*.heard", ballot_step(questions.phase).substr(9));
    }
}

} // namespace concordat::participant
