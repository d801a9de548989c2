#include "coordinator/core/transactions/rechecks.hpp"

#include "coordinator/core/transactions/saga/steps.hpp"
#include "coordinator/core/transactions/two_phase/plan.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

/// Participants may have deleted the outcomes of older transactions.
constexpr std::chrono::hours max_recheck_age{24};
constexpr std::size_t max_probes_in_flight = 8;
constexpr Duration probe_pause = std::chrono::seconds{1};
constexpr int spot_check_tries = 3;
/// A new leader searches so many records for the last commits of a participant.
constexpr std::size_t spot_check_records = 2'000;
constexpr std::size_t max_losses_kept = 100'000;
constexpr std::size_t max_losses_listed = 10'000;

bool acknowledges_commit(const CallResult& result) {
    if (result.key.operation == Operation::commit) {
        return std::holds_alternative<CallResult::Done>(result.answer);
    }
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    return result.key.operation != Operation::pre_commit && decided != nullptr &&
           decided->outcome == Outcome::committed;
}

bool tells_of_abort(const CallResult& result) {
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    const auto* refused = std::get_if<CallResult::Refused>(&result.answer);
    return (decided != nullptr && decided->outcome == Outcome::aborted) ||
           (refused != nullptr && refused->outcome == Outcome::aborted);
}

bool is_commit(const TransactionRecord& record) {
    return record.state == TransactionState::committing ||
           record.state == TransactionState::committed;
}

/// The branches of a transaction that the participant must have, or will have, as committed. An
/// unfinished saga relies on the steps that are done, whatever its outcome will be.
std::vector<CommittedBranch> commits_at(const ParticipantName& participant,
                                        const TransactionRecord& record, WallTime now) {
    const Begin& begin = record.begin;
    std::vector<CommittedBranch> commits;
    const bool is_running_saga = !record.steps.empty() && !is_finished(record.state);
    if (!(is_commit(record) || is_running_saga) || now - begin.created_at >= max_recheck_age) {
        return commits;
    }
    const WallTime at = record.decision ? record.decision->at : begin.created_at;
    for (std::size_t i = 0; i < begin.branches.size(); ++i) {
        const BranchSpec& branch = begin.branches[i];
        const BranchNumber number{static_cast<std::uint16_t>(i)};
        if (branch.participant != participant) {
            continue;
        }
        if (!branch.step) {
            if (is_one_phase(begin.mode, begin.branches.size()) ||
                std::ranges::count(decision_of(record).without_effect, number) == 0) {
                commits.push_back({begin.xid, number, {}, at});
            }
        } else if (record.steps[i].how == StepEnd::done && !branch.step->is_plain()) {
            commits.push_back({begin.xid, number_of({number.value(), false, record.steps[i].run}),
                               branch.step->name, at});
        }
    }
    return commits;
}

/// Earlier commits belong to another service that had this name.
WallTime last_removal(const RegistryTable& registry, const ParticipantName& participant) {
    WallTime at{};
    for (const auto& [index, done] : registry.audit()) {
        if (done.action == "remove-participant" && done.object == participant.value()) {
            at = done.at;
        }
    }
    return at;
}

} // namespace

// ------------------------------------------------------------------------------------- rechecks

void Rechecks::serve(RequestToken token, RecheckRequest&& request) {
    const ParticipantName& name = request.participant;
    const ParticipantDefinition* known = state_.find_participant(name);
    const bool starts = request.action == RecheckRequest::Action::start;
    if (known == nullptr && (starts || !reports_.contains(name))) {
        turn_.reject(token, RejectCode::participant_not_found, "no such participant");
        return;
    }
    if (starts && known->plain) {
        turn_.reject(token, RejectCode::invalid_request,
                     "a plain service keeps no outcomes that could be checked: compare its books");
        return;
    }
    if (request.action != RecheckRequest::Action::read) {
        registry_.audit(std::move(request.who), starts ? "recheck" : "clear-recheck", name.value(),
                        std::move(request.why));
        starts ? start_recheck(name) : clear(name);
    }
    turn_.reply(token, report_of(name));
}

void Rechecks::start_recheck(const ParticipantName& participant) {
    Work& work = work_[participant];
    work.waiting.clear();
    work.recheck = ++rechecks_;
    const auto add = [&](const auto& record) {
        add_probes(participant, *record, work.waiting);
        return true;
    };
    const TransactionTable& table = state_.transactions();
    for (const std::string_view xid : table.unfinished()) {
        add(table.find(Xid{std::string{xid}}));
    }
    table.finished_in_order().for_each_newest(0, add);
    const WallTime removed_at = last_removal(state_.registry(), participant);
    std::erase_if(work.waiting,
                  [&](const Probe& probe) { return probe.commit.decided_at < removed_at; });
    reports_[participant].progress = {
        .participant = participant,
        .complete_since = std::max<WallTime>(
            {table.complete_since(), turn_.wall() - max_recheck_age, removed_at}),
        .remaining = work.waiting.size()};
}

void Rechecks::clear(const ParticipantName& participant) {
    RecentCommits& recent = calls_.lane(participant).recent_commits;
    recent = {.xids = {}, .count = 0, .last_at = turn_.now()}; // they would raise the alarm again
    reports_.erase(participant);
    figures_.lost_commits.erase(participant);
    if (const auto work = work_.find(participant); work != work_.end()) {
        work->second.waiting.clear();
        work->second.recheck = ++rechecks_; // answers that are on their way no longer count
    }
}

void Rechecks::note(const Sent& sent, bool is_lost) {
    const CommittedBranch& commit = sent.probe.commit;
    const BranchName name{commit.xid, commit.branch};
    auto& lost = reports_[sent.participant].lost;
    if (!is_lost) {
        lost.erase(name);
    } else if (!lost.contains(name)) {
        ++figures_.heuristic_alarms;
        losses_.push_back({sent.participant, commit});
        if (lost.size() < max_losses_kept) {
            lost.emplace(name, commit);
        }
    }
    figures_.lost_commits[sent.participant] = lost.size();
}

RecheckReply Rechecks::report_of(const ParticipantName& participant) const {
    const auto report = reports_.find(participant);
    if (report == reports_.end()) {
        return {participant};
    }
    RecheckReply reply = report->second.progress;
    reply.lost_count = report->second.lost.size();
    for (const auto& [name, commit] : report->second.lost) {
        if (reply.lost.size() == max_losses_listed) {
            break;
        }
        reply.lost.push_back(commit);
    }
    std::ranges::sort(reply.lost, {}, &CommittedBranch::decided_at);
    return reply;
}

// ---------------------------------------------------------------------------------- spot checks

void Rechecks::observe(const VolatileBranch& branch, const CallResult& result) {
    if (options_.recheck_after == Duration::zero() || branch.plain ||
        branch.step == StepState::undoing || !acknowledges_commit(result)) {
        return;
    }
    RecentCommits& recent = branch.lane->recent_commits;
    if (!recent.last_at || turn_.now() - *recent.last_at >= options_.recheck_after) {
        spot_check(*branch.lane);
    }
    recent.last_at = turn_.now();
    recent.xids[recent.count++ % recent.xids.size()] = result.key.xid;
}

void Rechecks::spot_check(CallLane& lane) {
    RecentCommits& recent = lane.recent_commits;
    std::deque<Probe> probes;
    if (!recent.last_at && !reports_.contains(lane.participant)) { // this leader is new
        std::size_t searched = 0;
        state_.transactions().finished_in_order().for_each_newest(0, [&](const auto& record) {
            add_probes(lane.participant, *record, probes);
            return probes.size() < recent.xids.size() && ++searched < spot_check_records;
        });
    }
    for (std::size_t i = 0; i < std::min(recent.count, recent.xids.size()); ++i) {
        if (const TransactionRecord* record = state_.find(recent.xids[i])) {
            add_probes(lane.participant, *record, probes);
        }
    }
    recent.count = 0;
    const WallTime removed_at = last_removal(state_.registry(), lane.participant);
    std::erase_if(probes, [&](const Probe& probe) { return probe.commit.decided_at < removed_at; });
    work_.try_emplace(lane.participant, Work{.waiting = std::move(probes)});
}

// ---------------------------------------------------------------------------------------- calls

void Rechecks::add_probes(const ParticipantName& participant, const TransactionRecord& record,
                          std::deque<Probe>& probes) const {
    for (CommittedBranch& commit : commits_at(participant, record, turn_.wall())) {
        const ParticipantDefinition* known = state_.find_participant(participant);
        const bool wants_metadata = known != nullptr && !known->metadata_headers.empty();
        const Begin& begin = record.begin;
        const bool was_prepared = record.steps.empty()
                                      ? !is_one_phase(begin.mode, begin.branches.size())
                                      : begin.branches[step_run_of(commit.branch).step].step->hold;
        probes.push_back({std::move(commit), wants_metadata ? begin.metadata : Metadata{},
                          was_prepared, !is_commit(record)});
    }
}

void Rechecks::take_calls(std::vector<ParticipantCall>& calls) {
    for (auto next = work_.begin(); next != work_.end();) {
        auto& [participant, work] = *next;
        if (turn_.now() >= work.not_before) {
            send(participant, work, calls);
        }
        next = work.waiting.empty() && work.in_flight == 0 ? work_.erase(next) : std::next(next);
    }
}

void Rechecks::send(const ParticipantName& participant, Work& work,
                    std::vector<ParticipantCall>& calls) {
    const auto& participants = state_.registry().participants();
    const auto known = participants.find(participant);
    if (known == participants.end() || known->second->plain) {
        clear(participant);
        return;
    }
    while (!known->second->awaited && !work.waiting.empty() &&
           work.in_flight < max_probes_in_flight &&
           CallScheduler::borrow_slot(calls_.lane(participant))) {
        const CommittedBranch& commit = work.waiting.front().commit;
        ParticipantCall& call = calls.emplace_back();
        call.key = {commit.xid, commit.branch, work.waiting.front().operation, recheck_attempt};
        call.participant = participant;
        call.target = known->second;
        call.metadata = work.waiting.front().metadata;
        call.database = known->second->database;
        call.group = state_.group();
        call.epoch = state_.epoch();
        call.timeout = known->second->call_timeout;
        sent_.emplace(BranchName{call.key.xid, call.key.branch},
                      Sent{participant, std::move(work.waiting.front()), work.recheck});
        work.waiting.pop_front();
        ++work.in_flight;
    }
}

void Rechecks::answered(const CallResult& result) {
    const auto node = sent_.extract({result.key.xid, result.key.branch});
    if (node.empty()) {
        return; // an earlier leadership has sent it
    }
    Sent& sent = node.mapped();
    Work& work = work_.at(sent.participant);
    --work.in_flight;
    calls_.return_slot(calls_.lane(sent.participant));
    const bool is_undone = sent.probe.may_be_undone && tells_of_abort(result);
    if (sent.recheck != work.recheck || (!is_undone && follow_up(sent.probe, work, result))) {
        return;
    }
    const bool is_lost = !is_undone && std::holds_alternative<CallResult::Refused>(result.answer);
    if (!is_lost && !is_undone && !acknowledges_commit(result)) {
        try_again(std::move(sent), work, result);
    } else if (work.recheck != 0) {
        RecheckReply& progress = reports_.at(sent.participant).progress;
        ++progress.checked;
        --progress.remaining;
        progress.last_error.clear();
        note(sent, is_lost);
    } else if (is_lost) {
        start_recheck(sent.participant);
        note(sent, true);
    }
}

bool Rechecks::follow_up(Probe& probe, Work& work, const CallResult& result) {
    const bool has_failed = std::holds_alternative<CallResult::Later>(result.answer) ||
                            (std::holds_alternative<CallResult::Unknown>(result.answer) &&
                             (work.recheck == 0 || !result.has_response));
    StepRun run = step_run_of(probe.commit.branch);
    if (tells_of_abort(result) && !probe.was_prepared && !probe.commit.step.empty() &&
        run.run < last_run) {
        ++run.run; // this run was refused, and the log need not know the one that was done
        probe.commit.branch = number_of(run);
    } else if (probe.operation == Operation::commit || acknowledges_commit(result) || has_failed) {
        return false;
    } else if (std::holds_alternative<CallResult::NotKnown>(result.answer) && work.recheck == 0 &&
               !probe.was_prepared) {
        return true; // a service that only runs steps gets no COMMIT unless an operator asks
    } else {
        probe.operation = Operation::commit;
    }
    work.waiting.push_front(std::move(probe));
    return true;
}

void Rechecks::try_again(Sent&& sent, Work& work, const CallResult& result) {
    work.not_before = turn_.now() + probe_pause;
    if (work.recheck != 0) {
        const auto* unknown = std::get_if<CallResult::Unknown>(&result.answer);
        const auto* later = std::get_if<CallResult::Later>(&result.answer);
        reports_.at(sent.participant).progress.last_error =
            unknown != nullptr ? unknown->detail
            : later != nullptr && !later->detail.empty()
                ? later->detail
                : "the participant asks to come back later";
    }
    if (work.recheck != 0 || ++sent.probe.failures < spot_check_tries) {
        work.waiting.push_back(std::move(sent.probe));
    }
}

std::optional<Instant> Rechecks::next_timer() const {
    std::optional<Instant> earliest;
    for (const auto& [participant, work] : work_) {
        if (work.not_before > turn_.now()) {
            earliest = std::min(work.not_before, earliest.value_or(work.not_before));
        }
    }
    return earliest;
}

void Rechecks::end_leadership() {
    work_.clear();
    sent_.clear();
    reports_.clear();
    figures_.lost_commits.clear();
}

} // namespace concordat::core
