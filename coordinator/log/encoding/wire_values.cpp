#include "coordinator/log/encoding/wire_values.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/transactions/views.hpp"

#include <chrono>
#include <limits>

namespace concordat::log::wire {

// What is stored of a word is its place in these lists, here and in core::FinishedNames. No place
// ever changes: what is new goes to the end.
static_assert(vocabulary::all<core::Protocol> == std::array{core::Protocol::two_phase,
                                                            core::Protocol::three_phase,
                                                            core::Protocol::saga});
static_assert(vocabulary::all<core::CallStage> ==
              std::array{core::CallStage::none, core::CallStage::announced,
                         core::CallStage::accepted, core::CallStage::lost});
static_assert(vocabulary::all<core::PauseCause> ==
              std::array{core::PauseCause::none, core::PauseCause::lost_commits,
                         core::PauseCause::lost_in_other_group, core::PauseCause::lost_cluster});
static_assert(vocabulary::all<core::Evidence> == std::array{core::Evidence::none,
                                                            core::Evidence::earlier_use,
                                                            core::Evidence::never_committed});
static_assert(vocabulary::all<core::Mode> ==
              std::array{core::Mode::submit, core::Mode::interactive});
static_assert(vocabulary::all<core::Outcome> ==
              std::array{core::Outcome::committed, core::Outcome::aborted});
static_assert(vocabulary::all<core::DecisionReason> ==
              std::array{
                  core::DecisionReason::all_voted_yes, core::DecisionReason::participant_refused,
                  core::DecisionReason::deadline_passed, core::DecisionReason::client_aborted,
                  core::DecisionReason::operator_aborted,
                  core::DecisionReason::inquiry_before_decision,
                  core::DecisionReason::participants_terminated,
                  core::DecisionReason::all_steps_done});
static_assert(vocabulary::all<core::TransactionState> ==
              std::array{core::TransactionState::active, core::TransactionState::precommitted,
                         core::TransactionState::committing, core::TransactionState::aborting,
                         core::TransactionState::committed, core::TransactionState::aborted});

namespace {

constexpr std::uint32_t digit_shift = 24;
constexpr core::Level highest_level = 9; // one digit

core::SharedBytes shared(const std::string& bytes) {
    return std::make_shared<const std::string>(bytes);
}

void put(const core::Step& step, wire::Step& out) {
    out.set_name(step.name);
    out.set_after(step.after);
    out.set_uses(step.uses);
    out.set_pivot(step.pivot);
    out.set_digest(step.digest);
    out.set_hold(step.hold);
    out.set_delay_ns(step.delay.count());
    out.set_plain_secret(step.plain_secret);
    if (step.joined) {
        out.mutable_joined()->set_endpoint(step.joined->endpoint);
        for (const core::ParticipantName& caller : step.joined->callers) {
            out.mutable_joined()->add_callers(caller.value());
        }
    }
    if (step.undo) {
        wire::Undo& undo = *out.mutable_undo();
        undo.set_participant(step.undo->participant.value());
        undo.set_plain_secret(step.undo->plain_secret);
        if (step.undo->payload) {
            undo.set_payload(*step.undo->payload);
        }
        if (step.undo->call_timeout) {
            undo.set_call_timeout_ns(step.undo->call_timeout->count());
        }
    }
}

core::Step get(const wire::Step& step) {
    core::Step result{
        step.name(),        step.after(),  step.uses(), step.pivot(),
        std::nullopt,       step.digest(), step.hold(), core::Duration{step.delay_ns()},
        step.plain_secret()};
    if (step.has_joined()) {
        core::JoinedRequest request{{}, step.joined().endpoint()};
        for (const std::string& caller : step.joined().callers()) {
            request.callers.emplace_back(caller);
        }
        result.joined = std::make_shared<const core::JoinedRequest>(std::move(request));
    }
    if (step.has_undo()) {
        core::Undo& undo = result.undo.emplace();
        undo.participant = core::ParticipantName{step.undo().participant()};
        undo.plain_secret = step.undo().plain_secret();
        if (step.undo().has_payload()) {
            undo.payload = shared(step.undo().payload());
        }
        if (step.undo().has_call_timeout_ns()) {
            undo.call_timeout = core::Duration{step.undo().call_timeout_ns()};
        }
    }
    return result;
}

void put(const core::PlainFunction& function, wire::PlainFunction& out) {
    out.set_text(function.text);
    out.set_digest(function.digest);
    out.set_remembers_ns(function.remembers.count());
    out.set_lingers_ns(function.lingers.count());
    out.set_can_be_asked(function.can_be_asked);
    out.set_has_result(function.has_result);
    out.set_can_be_polled(function.can_be_polled);
    out.set_seals(function.seals);
}

core::PlainFunction get(const wire::PlainFunction& function) {
    return {function.text(),
            function.digest(),
            core::Duration{function.remembers_ns()},
            core::Duration{function.lingers_ns()},
            function.can_be_asked(),
            function.has_result(),
            function.can_be_polled(),
            function.seals()};
}

using WireBranches = google::protobuf::RepeatedPtrField<wire::CommittedBranch>;

void put_branches(const std::vector<core::CommittedBranch>& branches, WireBranches& all) {
    for (const core::CommittedBranch& commit : branches) {
        wire::CommittedBranch& out = *all.Add();
        out.set_xid(commit.xid.value());
        out.set_branch(commit.branch.value());
        out.set_step(commit.step);
        out.set_decided_at_ms(to_milliseconds(commit.decided_at));
        out.set_begun_at_ms(to_milliseconds(commit.begun_at));
    }
}

std::vector<core::CommittedBranch> get_branches(const WireBranches& all) {
    std::vector<core::CommittedBranch> branches;
    for (const wire::CommittedBranch& commit : all) {
        branches.push_back({core::Xid{commit.xid()},
                            core::BranchNumber{static_cast<std::uint16_t>(commit.branch())},
                            commit.step(), wall_time(commit.decided_at_ms()),
                            wall_time(commit.begun_at_ms())});
    }
    return branches;
}

} // namespace

std::uint32_t frame_of(Frame kind, core::Level level) {
    CONCORDAT_ASSERT(level >= core::first_level && level <= highest_level);
    return static_cast<std::uint32_t>(kind) | ('0' + level) << digit_shift;
}

std::expected<core::Level, std::string> level_in(std::uint32_t found, Frame kind) {
    const core::Level level = (found >> digit_shift) - '0';
    const bool is_of_kind = (found & ((1U << digit_shift) - 1)) == static_cast<std::uint32_t>(kind);
    if (!is_of_kind || level < core::first_level || level > core::known_level()) {
        return std::unexpected(
            fmt::format("encoding {:08x} is not known here; a newer version wrote it", found));
    }
    return level;
}

std::int64_t to_milliseconds(core::WallTime time) {
    return time.time_since_epoch().count();
}
core::WallTime wall_time(std::int64_t milliseconds) {
    return core::WallTime{std::chrono::milliseconds{milliseconds}};
}

void put(const core::BranchSpec& branch, wire::BranchSpec& out) {
    out.set_participant(branch.participant.value());
    if (branch.payload) {
        out.set_payload(*branch.payload);
    }
    if (branch.call_timeout) {
        out.set_call_timeout_ns(branch.call_timeout->count());
    }
    out.set_enlist_key(branch.enlist_key);
    out.set_wants_result(branch.wants_result);
    out.set_database(branch.database.value());
    out.set_undo_database(branch.undo_database.value());
    if (branch.step) {
        put(*branch.step, *out.mutable_step());
    }
}

void put(const core::StepBegun& begun, wire::StepBegun& out) {
    out.set_xid(begun.xid.value());
    out.set_step(begun.step);
    out.set_undo(begun.undo);
    out.set_run(begun.run);
    out.set_stage(static_cast<std::uint32_t>(begun.stage));
    out.set_at_ms(to_milliseconds(begun.at));
    if (begun.poll_target) {
        out.set_poll_target(*begun.poll_target);
    }
}

void put(const core::StepEnded& ended, wire::StepEnded& out) {
    out.set_xid(ended.xid.value());
    out.set_step(ended.step);
    out.set_how(static_cast<std::uint32_t>(ended.how));
    out.set_undo(ended.undo);
    out.set_run(ended.run);
    if (ended.result) {
        out.set_result(*ended.result);
    }
    out.set_at_ms(to_milliseconds(ended.at));
    out.set_for_good(ended.for_good);
    out.set_evidence(static_cast<std::uint32_t>(ended.evidence));
}

void put(const core::Begin& begin, wire::Begin& out) {
    out.set_xid(begin.xid.value());
    out.set_protocol(static_cast<std::uint32_t>(begin.protocol));
    out.set_mode(static_cast<std::uint32_t>(begin.mode));
    for (const core::BranchSpec& branch : begin.branches) {
        put(branch, *out.add_branches());
    }
    out.set_timeout_ns(begin.timeout.count());
    out.set_digest(begin.digest.text);
    out.set_value_digest(begin.digest.value);
    out.set_idempotency_key(begin.idempotency_key);
    out.set_traceparent(begin.traceparent);
    out.set_tracestate(begin.tracestate);
    for (const auto& [key, value] : begin.metadata) {
        wire::MetadataItem& item = *out.add_metadata();
        item.set_key(key);
        item.set_value(value);
    }
    out.set_created_at_ms(to_milliseconds(begin.created_at));
    out.set_capability(begin.capability);
    out.set_joined(begin.joined);
    out.set_run(begin.run.value());
    out.set_nonce(begin.nonce);
    if (!begin.caller.empty()) {
        out.set_caller(begin.caller);
    }
}

void put(const core::Decide& decide, wire::Decide& out) {
    out.set_xid(decide.xid.value());
    out.set_outcome(static_cast<std::uint32_t>(decide.outcome));
    out.set_reason(static_cast<std::uint32_t>(decide.reason));
    out.set_detail(decide.detail);
    for (const core::BranchNumber branch : decide.without_effect) {
        out.add_without_effect(branch.value());
    }
    out.set_at_ms(to_milliseconds(decide.at));
    out.set_run(decide.run.value());
    out.set_resolves(decide.resolves);
    out.set_evidence(static_cast<std::uint32_t>(decide.evidence));
}

void put(const core::ParticipantDefinition& definition, wire::ParticipantDefinition& out) {
    out.set_base_url(definition.base_url);
    out.set_tls_name(definition.tls_name);
    out.set_call_timeout_ns(definition.call_timeout.count());
    out.set_max_concurrent_calls(definition.max_concurrent_calls);
    if (const core::PlainService* plain = definition.plain.get()) {
        put(plain->action, *out.mutable_plain()->mutable_action());
        if (plain->undo) {
            put(*plain->undo, *out.mutable_plain()->mutable_undo());
        }
        out.mutable_plain()->set_hooks_url(plain->hooks_url);
    }
    out.set_paused(definition.paused);
    out.set_renews(definition.renews);
    out.set_awaited(definition.awaited);
    out.set_database(definition.database.value());
    out.set_pinned(definition.pinned);
    out.set_announced(definition.announced);
    out.set_secret(definition.secret);
    out.set_pause_cause(static_cast<std::uint32_t>(definition.pause_cause));
    out.set_moved(definition.moved);
    out.mutable_metadata_keys()->Add(definition.metadata_keys.begin(),
                                     definition.metadata_keys.end());
    for (const auto& [key, header] : definition.metadata_headers) {
        wire::MetadataItem& item = *out.add_metadata_headers();
        item.set_key(key);
        item.set_value(header);
    }
}

void put(const core::OperatorAction& action, wire::OperatorAction& out) {
    out.set_who(action.who);
    out.set_action(action.action);
    out.set_object(action.object);
    out.set_why(action.why);
    out.set_at_ms(to_milliseconds(action.at));
}

void put(const core::Ballot& ballot, wire::Ballot& out) {
    out.set_round(ballot.round);
    out.set_proposer(ballot.proposer);
}

void put(const core::RetentionLimits& limits, wire::RetentionLimits& out) {
    out.set_finished_transactions(limits.finished_transactions);
    out.set_remembered_names(limits.remembered_names);
    out.set_finished_bytes(limits.finished_bytes);
}

void put(const core::NoteLosses& note, wire::NoteLosses& out) {
    out.set_participant(note.participant.value());
    out.set_clears(note.clears);
    if (note.recheck) {
        wire::RecheckResult& recheck = *out.mutable_recheck();
        recheck.set_complete_since_ms(to_milliseconds(note.recheck->complete_since));
        recheck.set_finished(note.recheck->is_finished);
        recheck.set_reaches_back(note.recheck->reaches_back);
        recheck.set_checked(note.recheck->checked);
        recheck.set_unlisted(note.recheck->unlisted);
    }
    put_branches(note.dropped, *out.mutable_dropped());
    put_branches(note.repaired, *out.mutable_repaired());
    put_branches(note.lost, *out.mutable_lost());
}

void put(const core::RestorePoint& point, wire::RestorePoint& out) {
    out.set_name(point.name);
    for (const core::RestorePoint::Database& database : point.databases) {
        wire::RestorePoint::Database& place = *out.add_databases();
        for (const core::ParticipantName& name : database.participants) {
            place.add_participants(name.value());
        }
        place.set_system(database.system);
        place.set_timeline(database.timeline);
        place.set_lsn(database.lsn);
    }
    for (const core::ParticipantName& name : point.without) {
        out.add_without(name.value());
    }
    out.set_at_ms(to_milliseconds(point.at));
}

core::NoteLosses get(const wire::NoteLosses& note) {
    core::NoteLosses result{core::ParticipantName{note.participant()},
                            note.clears(),
                            std::nullopt,
                            get_branches(note.dropped()),
                            get_branches(note.repaired()),
                            get_branches(note.lost())};
    if (note.has_recheck()) {
        const wire::RecheckResult& recheck = note.recheck();
        result.recheck =
            core::RecheckResult{wall_time(recheck.complete_since_ms()), recheck.finished(),
                                recheck.reaches_back(), recheck.checked(), recheck.unlisted()};
    }
    return result;
}

core::RestorePoint get(const wire::RestorePoint& point) {
    const auto names = [](const auto& texts) {
        return std::vector<core::ParticipantName>(texts.begin(), texts.end());
    };
    core::RestorePoint result{point.name(), {}, names(point.without()), wall_time(point.at_ms())};
    for (const wire::RestorePoint::Database& place : point.databases()) {
        result.databases.push_back(
            {names(place.participants()), place.system(), place.timeline(), place.lsn()});
    }
    return result;
}

void put(const core::GroupList& list, wire::GroupList& out) {
    for (const core::GroupList::Group& group : list.groups) {
        wire::GroupList::Group& one = *out.add_groups();
        one.set_name(group.name);
        one.set_id(group.id.value());
        one.mutable_urls()->Add(group.urls.begin(), group.urls.end());
        one.set_remembers_from(group.remembers_from);
    }
    out.set_own(list.own);
    out.set_grew_at(list.grew_at.value());
}

core::GroupList get(const wire::GroupList& list, Checked& check) {
    core::GroupList result{{}, list.own(), core::LogIndex{list.grew_at()}};
    for (const wire::GroupList::Group& one : list.groups()) {
        result.groups.push_back({one.name(),
                                 core::GroupId{one.id()},
                                 {one.urls().begin(), one.urls().end()},
                                 one.remembers_from()});
    }
    if (result.own >= result.groups.size() || result.groups.size() > core::max_groups) {
        check.fail("a list of groups");
    }
    return result;
}

core::RetentionLimits get(const wire::RetentionLimits& limits) {
    return {.finished_transactions = limits.finished_transactions(),
            .remembered_names = limits.remembered_names(),
            .finished_bytes = limits.finished_bytes()};
}

core::BranchSpec extract(wire::BranchSpec& branch) {
    core::BranchSpec result{
        core::ParticipantName{branch.participant()},
        std::make_shared<const std::string>(std::move(*branch.mutable_payload())), std::nullopt};
    if (branch.has_call_timeout_ns()) {
        result.call_timeout = core::Duration{branch.call_timeout_ns()};
    }
    result.enlist_key = branch.enlist_key();
    result.wants_result = branch.wants_result();
    result.database = core::DatabaseId{branch.database()};
    result.undo_database = core::DatabaseId{branch.undo_database()};
    if (branch.has_step()) {
        result.step = std::make_shared<const core::Step>(get(branch.step()));
    }
    return result;
}

core::StepBegun get(const wire::StepBegun& begun, Checked& check) {
    return {core::Xid{begun.xid()},
            static_cast<std::uint16_t>(begun.step()),
            begun.undo(),
            static_cast<std::uint16_t>(begun.run()),
            check.word<core::CallStage>(begun.stage()),
            wall_time(begun.at_ms()),
            begun.has_poll_target() ? std::make_shared<const std::string>(begun.poll_target())
                                    : nullptr};
}

core::StepEnded get(const wire::StepEnded& ended, Checked& check) {
    return {core::Xid{ended.xid()},
            static_cast<std::uint16_t>(ended.step()),
            check.word<core::StepEnd>(ended.how()),
            ended.undo(),
            static_cast<std::uint16_t>(ended.run()),
            ended.has_result() ? shared(ended.result()) : nullptr,
            wall_time(ended.at_ms()),
            ended.for_good(),
            check.word<core::Evidence>(ended.evidence())};
}

core::Begin extract(wire::Begin& begin, Checked& check) {
    core::Begin result;
    result.xid = core::Xid{std::move(*begin.mutable_xid())};
    result.protocol = check.word<core::Protocol>(begin.protocol());
    result.mode = check.word<core::Mode>(begin.mode());
    result.branches.reserve(static_cast<std::size_t>(begin.branches_size()));
    for (wire::BranchSpec& branch : *begin.mutable_branches()) {
        result.branches.push_back(extract(branch));
    }
    result.timeout = core::Duration{begin.timeout_ns()};
    result.digest.text = std::move(*begin.mutable_digest());
    result.digest.value = std::move(*begin.mutable_value_digest());
    result.idempotency_key = begin.idempotency_key();
    result.traceparent = begin.traceparent();
    result.tracestate = begin.tracestate();
    for (const wire::MetadataItem& item : begin.metadata()) {
        result.metadata[item.key()] = item.value();
    }
    result.created_at = wall_time(begin.created_at_ms());
    result.capability = std::move(*begin.mutable_capability());
    result.joined = begin.joined();
    result.run = core::RunId{begin.run()};
    result.nonce = begin.nonce();
    if (!begin.caller().empty()) {
        result.caller = begin.caller();
    }
    return result;
}

core::Decide extract(wire::Decide& decide, Checked& check) {
    core::Decide result;
    result.xid = core::Xid{std::move(*decide.mutable_xid())};
    result.outcome = check.word<core::Outcome>(decide.outcome());
    result.reason = check.word<core::DecisionReason>(decide.reason());
    result.detail = decide.detail();
    for (const std::uint32_t branch : decide.without_effect()) {
        if (branch > std::numeric_limits<std::uint16_t>::max()) {
            check.fail("a branch number");
        }
        result.without_effect.emplace_back(static_cast<std::uint16_t>(branch));
    }
    result.at = wall_time(decide.at_ms());
    result.run = core::RunId{decide.run()};
    result.resolves = decide.resolves();
    result.evidence = check.word<core::Evidence>(decide.evidence());
    return result;
}

core::ParticipantDefinition get(const wire::ParticipantDefinition& definition, Checked& check) {
    core::ParticipantDefinition result{definition.base_url(), definition.tls_name(),
                                       core::Duration{definition.call_timeout_ns()},
                                       definition.max_concurrent_calls()};
    if (definition.has_plain()) {
        const wire::PlainService& plain = definition.plain();
        result.plain = std::make_shared<const core::PlainService>(core::PlainService{
            get(plain.action()), plain.has_undo() ? std::optional{get(plain.undo())} : std::nullopt,
            plain.hooks_url()});
    }
    result.paused = definition.paused();
    result.renews = definition.renews();
    result.awaited = definition.awaited();
    result.database = core::DatabaseId{definition.database()};
    result.pinned = definition.pinned();
    result.announced = definition.announced();
    result.secret = definition.secret();
    result.pause_cause = check.word<core::PauseCause>(definition.pause_cause());
    result.moved = definition.moved();
    result.metadata_keys = {definition.metadata_keys().begin(), definition.metadata_keys().end()};
    for (const wire::MetadataItem& item : definition.metadata_headers()) {
        result.metadata_headers[item.key()] = item.value();
    }
    return result;
}

core::OperatorAction get(const wire::OperatorAction& action) {
    return {action.who(), action.action(), action.object(), action.why(),
            wall_time(action.at_ms())};
}

core::Ballot get(const wire::Ballot& ballot) {
    // The log holds only numbers that a route let in, so they fit.
    return {static_cast<std::uint32_t>(ballot.round()),
            static_cast<std::uint16_t>(ballot.proposer())};
}

} // namespace concordat::log::wire
