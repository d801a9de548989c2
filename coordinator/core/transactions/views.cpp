#include "coordinator/core/transactions/views.hpp"

#include "coordinator/core/locks/lock_views.hpp"
#include "coordinator/core/transactions/saga/view.hpp"
#include "coordinator/core/transactions/two_phase/view.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

void add_known_events(TransactionView& view, const VolatileTransaction& known) {
    view.timeline.reserve(known.events.size() + 1);
    for (const CompactEvent& event : known.events) {
        TimelineEvent line;
        line.at = event.at;
        line.event = name_of(event.kind);
        line.count = event.repeats + 1U;
        line.last_at = event.last_at;
        if (event.branch != CompactEvent::no_branch) {
            line.branch = BranchNumber{event.branch};
        }
        if (event.detail != 0) {
            line.detail = known.details[event.detail - 1];
        }
        view.timeline.push_back(std::move(line));
    }
    if (known.events_dropped > 0) {
        view.timeline.push_back({view.timeline.back().at, "events_dropped", std::nullopt,
                                 std::to_string(known.events_dropped)});
    }
}

void add_recorded_events(TransactionView& view, const TransactionRecord& record) {
    view.timeline.push_back({record.begin.created_at, "begun", std::nullopt, {}});
    if (record.precommitted_at) {
        view.timeline.push_back({*record.precommitted_at, "precommitted", std::nullopt, {}});
    }
    if (record.decision) {
        const bool committed = record.decision->outcome == Outcome::committed;
        view.timeline.push_back({record.decision->at,
                                 committed ? "decided_commit" : "decided_abort", std::nullopt,
                                 record.decision->detail});
    }
    if (record.finished_at) {
        view.timeline.push_back({*record.finished_at, "ended", std::nullopt, {}});
    }
}

/// A leader that takes a transaction over notes its decision again, but must not date it.
void add_events_of_earlier_leaders(TransactionView& view, const TransactionRecord& record) {
    TransactionView logged;
    add_recorded_events(logged, record);
    auto& all = view.timeline;
    const auto resumed = [&all] {
        return std::ranges::find(all, "resumed", &TimelineEvent::event);
    };
    for (TimelineEvent& event : logged.timeline) {
        if (resumed() != all.end() && event.event != "ended" && event.at < resumed()->at) {
            std::erase_if(all,
                          [&event](const TimelineEvent& one) { return one.event == event.event; });
            all.insert(resumed(), std::move(event));
        }
    }
}

void add_order_of_steps(TransactionView& view, const TransactionRecord& record) {
    if (record.steps.empty() || record.begin.mode != Mode::submit) {
        return;
    }
    const SagaPlan plan(record.begin.branches);
    for (std::size_t step = 0; step < view.branches.size(); ++step) {
        if (plan.before(step) != step_bit(step) - 1) {
            view.branches[step].after = plan.before(step);
        }
    }
}

} // namespace

const char* name_of(EventKind kind) noexcept {
    switch (kind) {
    case EventKind::begun:
        return "begun";
    case EventKind::resumed:
        return "resumed";
    case EventKind::enlisted:
        return "enlisted";
    case EventKind::commit_requested:
        return "commit_requested";
    case EventKind::voted_yes:
        return "voted_yes";
    case EventKind::voted_no:
        return "voted_no";
    case EventKind::voted_read_only:
        return "voted_read_only";
    case EventKind::call_failed:
        return "call_failed";
    case EventKind::precommitted:
        return "precommitted";
    case EventKind::accepted:
        return "accepted";
    case EventKind::superseded:
        return "superseded";
    case EventKind::deadline_passed:
        return "deadline_passed";
    case EventKind::decided_commit:
        return "decided_commit";
    case EventKind::decided_abort:
        return "decided_abort";
    case EventKind::acknowledged:
        return "acknowledged";
    case EventKind::alarm:
        return "alarm";
    case EventKind::retry_requested:
        return "retry_requested";
    case EventKind::ended:
        return "ended";
    case EventKind::step_done:
        return "step_done";
    case EventKind::step_refused:
        return "step_refused";
    case EventKind::step_sealed:
        return "step_sealed";
    case EventKind::step_undone:
        return "step_undone";
    case EventKind::step_settled:
        return "step_settled";
    case EventKind::turned_back:
        return "turned_back";
    case EventKind::locked:
        return "locked";
    case EventKind::step_in_doubt:
        return "step_in_doubt";
    case EventKind::step_answered:
        return "step_answered";
    case EventKind::step_accepted:
        return "step_accepted";
    case EventKind::step_delayed:
        return "step_delayed";
    }
    return "unknown";
}

TransactionRecord make_remembered(const Xid& xid, const Ending& ending) {
    TransactionRecord record;
    record.is_outcome_only = true;
    record.begin.xid = xid;
    record.begin.protocol = ending.protocol;
    record.begin.mode = ending.mode;
    record.begin.created_at = ending.finished_at;
    record.state = ending.outcome == Outcome::committed ? TransactionState::committed
                                                        : TransactionState::aborted;
    record.decision.emplace();
    record.decision->xid = xid;
    record.decision->outcome = ending.outcome;
    record.decision->reason = ending.reason;
    record.decision->detail = "finished long ago: only the outcome is still known";
    record.decision->at = ending.finished_at;
    record.finished_at = ending.finished_at;
    return record;
}

TransactionView make_view(const TransactionRecord& record, const VolatileTransaction* known,
                          const ClaimRecord* locks, bool with_timeline) {
    TransactionView view;
    view.xid = record.begin.xid;
    view.protocol = record.begin.protocol;
    view.mode = record.begin.mode;
    view.joined = record.begin.joined;
    view.caller = record.begin.caller;
    view.state = record.state;
    view.details_expired = record.is_outcome_only;
    view.metadata = record.begin.metadata;
    view.created_at = record.begin.created_at;
    view.changed_index = record.changed_index;
    view.finished_at = record.finished_at;
    if (record.decision) {
        view.outcome = record.decision->outcome;
        view.reason = record.decision->reason;
        view.detail = record.decision->detail;
        view.decided_at = record.decision->at;
    }
    view.branches.resize(record.begin.branches.size());
    if (record.steps.empty()) { // also of a saga whose record is forgotten
        show_branches(view, record, known);
    } else {
        show_steps(view, record, known);
    }
    if (known != nullptr) {
        view.needs_attention |= known->attention && known->is_live();
    }
    if (locks != nullptr) {
        view.locks = view_of(*locks).locks;
        view.waits_for_locks = !locks->is_held;
    }
    if (with_timeline) {
        add_order_of_steps(view, record);
        view.misses_attempts = known == nullptr || known->is_taken_over;
        if (known != nullptr && !known->events.empty()) {
            add_known_events(view, *known);
            add_events_of_earlier_leaders(view, record);
        } else {
            add_recorded_events(view, record);
        }
    }
    return view;
}

} // namespace concordat::core
