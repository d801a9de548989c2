#include "participant-sdk/src/participant/delivery.hpp"

#include "participant-sdk/base/failpoint/failpoint.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/equal_secrets.hpp"
#include "participant-sdk/src/participant/acceptor.hpp"
#include "participant-sdk/src/participant/reasons.hpp"
#include "participant-sdk/src/store/branch_context.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>
#include <vector>

namespace concordat::participant {

namespace {

PrepareOrder order_of(wire::BranchRequest&& request, const BranchKey& key) {
    return {.key = key,
            .epoch = request.epoch,
            .payload = std::move(request.payload),
            .context = store::take_context(request),
            .is_step = request.is_step && request.operation == wire::Operation::commit_one_phase,
            .step_age = request.step_age,
            .wants_result = request.wants_result};
}

wire::BranchAnswer refusal(std::string reason) {
    wire::BranchAnswer answer;
    answer.status = 409;
    answer.reason = std::move(reason);
    return answer;
}

void set_use(wire::BranchAnswer& answer, const std::string& use, BranchState state) {
    if (!use.empty() && (state == BranchState::prepared || state == BranchState::committed)) {
        answer.use = use;
        answer.state = state;
    }
}

std::string name_of_branch(const BranchKey& key) {
    return fmt::format("{}/{}", key.xid.value(), key.branch);
}

} // namespace

Delivery::Delivery(Resource& resource, Counters& counters, AlarmSink alarm)
    : resource_(resource), counters_(counters), alarm_(std::move(alarm)) {
    if (auto* sharing = dynamic_cast<store::HasSharedCommits*>(&resource)) {
        shared_ = sharing->shared_commits();
    }
}

void Delivery::alarm(Alarm::Kind kind, std::string detail) {
    alarm_({.kind = kind, .detail = std::move(detail)});
}

wire::BranchAnswer Delivery::answer_of(const NotDone& failure) {
    wire::BranchAnswer answer;
    answer.reason = failure.reason;
    answer.outcome = failure.outcome;
    switch (failure.kind) {
    case NotDone::Kind::refused:
        ++counters_.refused;
        answer.status = 409;
        set_use(answer, failure.first_use.use, failure.first_use.state);
        break;
    case NotDone::Kind::later:
        ++counters_.later;
        answer.status = 503;
        answer.retry_after = failure.retry_after;
        break;
    case NotDone::Kind::unknown:
        ++counters_.unknown;
        answer.status = 500;
        break;
    }
    return answer;
}

wire::BranchAnswer Delivery::answer_to_work(const NotDone& failure) {
    wire::BranchAnswer answer = answer_of(failure);
    if (failure.kind == NotDone::Kind::refused) { // coordinators take it for a no
        set_refusal(answer, wire::plain_text(failure.reason, wire::max_reason_characters));
    }
    return answer;
}

bool Delivery::announce(std::vector<wire::BranchRequest>&& prepares) {
    std::vector<PrepareOrder> orders;
    orders.reserve(prepares.size());
    for (wire::BranchRequest& request : prepares) {
        const auto xid = Xid::parse(request.xid);
        if (!xid) {
            return false;
        }
        const BranchKey key{*xid, request.branch};
        orders.push_back(order_of(std::move(request), key));
    }
    return resource_.announce(orders);
}

wire::BranchAnswer Delivery::run(wire::BranchRequest&& request, bool is_announced) {
    const bool has_use = !request.use.empty();
    const auto xid = request.wants_result ? Xid::parse(request.xid) : std::nullopt;
    const auto result_of = xid ? std::optional(BranchKey{*xid, request.branch}) : std::nullopt;
    return as_asked(carry_out(std::move(request), is_announced), has_use, result_of);
}

bool Delivery::may_share(const wire::BranchRequest& request) const {
    return shared_ != nullptr && request.operation == wire::Operation::commit_one_phase &&
           request.is_step && Xid::parse(request.xid);
}

std::unique_ptr<store::BegunStep> Delivery::begin_step(wire::BranchRequest request) {
    CONCORDAT_FAILPOINT("participant.*.received", name_of(request.operation));
    const BranchKey key{Xid::of(request.xid), request.branch};
    return shared_->begin_step(order_of(std::move(request), key));
}

std::chrono::milliseconds Delivery::commit_together(std::span<store::BegunStep* const> steps) {
    const std::chrono::milliseconds pause = shared_->commit_together(steps);
    if (const auto shared = std::ranges::count_if(steps, &store::BegunStep::has_shared)) {
        counters_.steps += static_cast<std::uint64_t>(shared);
        ++counters_.step_commits;
    }
    return pause;
}

wire::BranchAnswer Delivery::end_step(store::BegunStep& step) {
    if (!step.end) {
        shared_->commit_alone(step);
    }
    const PrepareOrder& order = step.order;
    return as_asked(answer_to_one_phase(step.end.value(), !step.has_shared),
                    !order.context.use.empty(),
                    order.wants_result ? std::optional(order.key) : std::nullopt);
}

wire::BranchAnswer Delivery::as_asked(wire::BranchAnswer answer, bool has_use,
                                      const std::optional<BranchKey>& result_of) {
    const bool has_worked = answer.vote == Vote::yes || answer.outcome == Outcome::committed;
    if (result_of && answer.status == 200 && has_worked && answer.result.empty()) {
        auto stored = resource_.stored_result(*result_of);
        if (!stored) { // "later" would say that nothing is done
            return answer_of({NotDone::Kind::unknown, std::move(stored.error().reason)});
        }
        answer.result = std::move(*stored);
    } else if (!result_of && answer.vote) {
        answer.result.clear();
    }
    if (!has_use) { // as the SQL functions do, it names the first use only to a call with a use
        answer.use.clear();
        answer.state.reset();
    }
    return answer;
}

wire::BranchAnswer Delivery::carry_out(wire::BranchRequest&& request, bool is_announced) {
    CONCORDAT_FAILPOINT("participant.*.received", name_of(request.operation));
    const auto xid = Xid::parse(request.xid);
    if (!xid) {
        wire::BranchAnswer answer;
        answer.status = 400;
        answer.reason = "not a transaction id";
        return answer;
    }
    const BranchKey key{*xid, request.branch};
    switch (request.operation) {
    case wire::Operation::prepare: {
        const bool joined = request.joined;
        PrepareOrder order = order_of(std::move(request), key);
        order.is_announced = is_announced;
        return answer_to_vote(joined ? vote_joined(order) : resource_.prepare(order));
    }
    case wire::Operation::commit_one_phase: {
        const PrepareOrder order = order_of(std::move(request), key);
        return answer_to_one_phase(resource_.commit_one_phase(order), order.is_step);
    }
    case wire::Operation::pre_commit:
        return pre_commit(std::span(&key, 1)).front();
    case wire::Operation::learn:
        return learn(key);
    case wire::Operation::seal:
        return seal(key, request.reason);
    case wire::Operation::commit:
        return answer_of(Outcome::committed, finish(key, Outcome::committed));
    case wire::Operation::abort:
        return request.use.empty() ? answer_of(Outcome::aborted, finish(key, Outcome::aborted))
                                   : abort_use(key, request.use);
    }
    return refusal("unknown operation");
}

std::vector<wire::BranchAnswer> Delivery::run_all(std::span<const wire::BranchRequest> requests) {
    std::vector<BranchKey> keys;
    for (const wire::BranchRequest& request : requests) {
        CONCORDAT_FAILPOINT("participant.*.received", name_of(request.operation));
        if (const auto xid = Xid::parse(request.xid)) {
            keys.push_back({*xid, request.branch});
        }
    }
    if (keys.size() < requests.size()) {
        std::vector<wire::BranchAnswer> answers;
        for (const wire::BranchRequest& request : requests) {
            answers.push_back(run(wire::BranchRequest(request)));
        }
        return answers;
    }
    return requests.front().operation == wire::Operation::commit ? commit(keys) : pre_commit(keys);
}

std::vector<wire::BranchAnswer> Delivery::commit(std::span<const BranchKey> keys) {
    const auto done = resource_.commit_all(keys);
    std::vector<wire::BranchAnswer> answers;
    for (std::size_t at = 0; at < keys.size(); ++at) {
        note_end(keys[at], Outcome::committed, done[at]);
        answers.push_back(answer_of(Outcome::committed, done[at]));
    }
    return answers;
}

wire::BranchAnswer Delivery::answer_of(Outcome outcome, const std::expected<void, NotDone>& done) {
    if (!done) {
        return answer_of(done.error());
    }
    wire::BranchAnswer answer;
    answer.outcome = outcome;
    return answer;
}

// The call often overtakes the PREPARE TRANSACTION of its request, which any replica may serve.
std::expected<VoteCast, NotDone> Delivery::vote_joined(const PrepareOrder& order) {
    constexpr std::chrono::milliseconds longest_pause{64};
    for (std::chrono::milliseconds pause{1};; pause *= 2) {
        auto cast = resource_.vote_joined(order);
        if (cast || cast.error().kind != NotDone::Kind::later || pause > longest_pause) {
            return cast;
        }
        std::this_thread::sleep_for(pause);
    }
}

wire::BranchAnswer Delivery::answer_to_vote(const std::expected<VoteCast, NotDone>& cast) {
    if (!cast) {
        return answer_to_work(cast.error());
    }
    wire::BranchAnswer answer;
    answer.vote = cast->vote;
    switch (cast->vote) {
    case Vote::yes:
        ++counters_.votes_yes;
        answer.result = cast->result;
        set_use(answer, cast->first_use.use, cast->first_use.state);
        break;
    case Vote::no:
        ++counters_.votes_no;
        // The Resource of a service may return the work's own vote.
        set_refusal(answer, cast->code.empty() && cast->details.empty() ? cast->reason
                                                                        : stored_reason(*cast));
        break;
    case Vote::read_only:
        ++counters_.votes_read_only;
        break;
    }
    return answer;
}

wire::BranchAnswer Delivery::answer_to_one_phase(const std::expected<OnePhaseResult, NotDone>& done,
                                                 bool is_lone_step) {
    if (!done) {
        return answer_to_work(done.error());
    }
    ++(done->outcome == Outcome::committed ? counters_.committed : counters_.aborted);
    wire::BranchAnswer answer;
    answer.outcome = done->outcome;
    if (done->outcome == Outcome::aborted) {
        set_refusal(answer, done->reason);
    } else {
        set_use(answer, done->use, BranchState::committed);
        counters_.steps += is_lone_step ? 1 : 0;
        counters_.step_commits += is_lone_step ? 1 : 0;
    }
    answer.result = done->result;
    return answer;
}

std::expected<void, NotDone> Delivery::finish(const BranchKey& key, Outcome outcome) {
    auto done = outcome == Outcome::committed ? resource_.commit(key) : resource_.abort(key);
    note_end(key, outcome, done);
    return done;
}

// The work of another use contradicts no decision, so it raises no alarm.
wire::BranchAnswer Delivery::abort_use(const BranchKey& key, const std::string& use) {
    const auto done = resource_.abort_use(key, use);
    if (done || done.error().first_use.use.empty() || done.error().first_use.use == use) {
        note_end(key, Outcome::aborted, done);
    }
    return answer_of(Outcome::aborted, done);
}

void Delivery::note_end(const BranchKey& key, Outcome outcome,
                        const std::expected<void, NotDone>& done) {
    const bool commit = outcome == Outcome::committed;
    if (done) {
        ++(commit ? counters_.committed : counters_.aborted);
    } else if (done.error().kind == NotDone::Kind::refused) {
        alarm(done.error().outcome ? Alarm::Kind::heuristic_outcome
                                   : Alarm::Kind::prepared_branch_lost,
              fmt::format("{}: {} was decided, but {}", name_of_branch(key),
                          commit ? "commit" : "abort", done.error().reason));
    }
}

std::vector<wire::BranchAnswer> Delivery::pre_commit(std::span<const BranchKey> keys) {
    const std::vector<bool> accepted = resource_.accept_first(keys);
    std::vector<wire::BranchAnswer> answers;
    for (std::size_t at = 0; at < keys.size(); ++at) {
        answers.push_back(accepted[at] ? wire::BranchAnswer() : pre_commit(keys[at]));
    }
    return answers;
}

wire::BranchAnswer Delivery::pre_commit(const BranchKey& key) {
    wire::BranchAnswer answer;
    const auto stored = resource_.change_acceptor(key, [&answer](const AcceptorState& state) {
        PreCommitStep step = participant::pre_commit(state);
        answer = std::move(step.answer);
        return step.state;
    });
    return stored ? answer : answer_of(stored.error());
}

wire::BranchAnswer Delivery::learn(const BranchKey& key) {
    const auto state = resource_.change_acceptor(key, settled);
    if (!state) {
        return answer_of(state.error());
    }
    wire::BranchAnswer answer;
    answer.outcome = outcome_of(*state);
    return answer;
}

wire::BranchAnswer Delivery::seal(const BranchKey& key, const std::string& reason) {
    const auto state = resource_.change_acceptor(
        key, [&reason](const AcceptorState& before) { return sealed(before, reason); });
    if (!state) {
        return answer_of(state.error());
    }
    wire::BranchAnswer answer;
    answer.outcome = outcome_of(*state);
    if (!answer.outcome) {
        answer = refusal("the branch is prepared, for another transaction of this xid");
    }
    set_use(answer, state->use, state->state);
    if (answer.outcome == Outcome::aborted) {
        set_refusal(answer, state->reason);
    }
    answer.result = state->result;
    return answer;
}

wire::BallotAnswer Delivery::run(const wire::BallotRequest& request) {
    CONCORDAT_FAILPOINT("participant.*.received", request.value ? "accept" : "promise");
    wire::BallotAnswer answer;
    const auto xid = Xid::parse(request.xid);
    if (!xid || request.capability.empty()) {
        answer.status = 403;
        answer.reason = "the capability is missing";
        return answer;
    }
    bool forbidden = false;
    const auto stored =
        resource_.change_acceptor({*xid, request.branch}, [&](const AcceptorState& state) {
            // Without a PREPARE there is no capability to compare, and nothing to lose but the
            // right to vote yes.
            forbidden = !state.capability.empty() &&
                        !wire::are_equal_secrets(state.capability, request.capability);
            if (forbidden) {
                return state;
            }
            AcceptorStep step = request.value
                                    ? participant::accept(state, request.ballot, *request.value)
                                    : participant::promise(state, request.ballot);
            answer = std::move(step.answer);
            return step.state;
        });
    if (!stored) {
        const wire::BranchAnswer failure = answer_of(stored.error());
        answer = {};
        answer.status = failure.status;
        answer.reason = failure.reason;
    } else if (forbidden) {
        answer.status = 403;
        answer.reason = "the capability is wrong";
    }
    return answer;
}

std::expected<wire::BranchStatus, wire::BranchAnswer>
Delivery::status(const BranchKey& key, std::string_view capability) {
    const auto state = resource_.change_acceptor(key, settled);
    if (!state) {
        return std::unexpected(answer_of(state.error()));
    }
    if (!state->capability.empty() && !wire::are_equal_secrets(state->capability, capability)) {
        wire::BranchAnswer answer;
        answer.status = 403;
        answer.reason = "the capability is wrong";
        return std::unexpected(answer);
    }
    return wire::BranchStatus{state->state};
}

} // namespace concordat::participant
