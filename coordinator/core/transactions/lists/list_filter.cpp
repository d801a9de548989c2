#include "coordinator/core/transactions/lists/list_filter.hpp"

#include "coordinator/core/transactions/driver.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

bool has_metadata(const Metadata& metadata, std::string_view wanted) {
    const std::size_t equals = wanted.find('=');
    return std::ranges::any_of(metadata, [&](const auto& item) {
        return item.second == wanted ||
               (equals != std::string_view::npos && item.first == wanted.substr(0, equals) &&
                item.second == wanted.substr(equals + 1));
    });
}

bool passes_state_filters(const ListRequest& request, const TransactionRecord& record) {
    const auto& decision = record.decision;
    return (!request.decided || is_decided(record.state) == *request.decided) &&
           (!request.state || record.state == *request.state) &&
           (!request.outcome || (decision && decision->outcome == *request.outcome)) &&
           (!request.reason || (decision && decision->reason == *request.reason));
}

bool passes_time_filters(const ListRequest& request, const TransactionRecord& record,
                         WallTime now) {
    const auto at = [&record] {
        return record.decision ? record.decision->at : record.begin.created_at;
    };
    return (!request.older_than || now - record.begin.created_at >= *request.older_than) &&
           (!request.newer_than || now - at() <= *request.newer_than) &&
           (!request.since || at() >= *request.since) && (!request.until || at() < *request.until);
}

bool has_result(const ListRequest& request, const TransactionRecord& record) {
    for (std::size_t i = 0; i < std::max(record.steps.size(), record.results.size()); ++i) {
        const SharedBytes result = visible_result(record, i);
        if (result && request.result_matches != nullptr &&
            request.result_matches(*result, request.search)) {
            return true;
        }
    }
    return false;
}

bool passes_name_filters(const ListRequest& request, const TransactionRecord& record) {
    const Begin& begin = record.begin;
    const auto is_wanted = [&request](const BranchSpec& branch) {
        return branch.participant == *request.participant;
    };
    return begin.xid.value().starts_with(request.xid_prefix) &&
           (request.metadata.empty() || has_metadata(begin.metadata, request.metadata)) &&
           (request.search.empty() || begin.xid.value().starts_with(request.search) ||
            has_metadata(begin.metadata, request.search) || has_result(request, record)) &&
           (!request.participant || std::ranges::any_of(begin.branches, is_wanted));
}

bool may_be_in_doubt(const TransactionRecord& record, const VolatileTransaction* known) {
    return record.state != TransactionState::active ||
           (known != nullptr &&
            (known->attention ||
             std::ranges::any_of(known->branches, [known](const VolatileBranch& branch) {
                 return known->driver->is_in_doubt(branch);
             })));
}

/// Each step whose turn has come is delayed, or a plain service has accepted its call.
bool is_planned_by_log(const TransactionRecord& record, WallTime now) {
    bool waits = false;
    for (std::size_t i = 0; i < record.steps.size(); ++i) {
        const Step& step = *record.begin.branches[i].step;
        bool has_turn = !record.steps[i].how;
        WallTime from = record.begin.created_at;
        for (std::size_t earlier = 0; has_turn && earlier < i; ++earlier) {
            if ((step.after & step_bit(earlier)) != 0) {
                has_turn = record.steps[earlier].how.has_value();
                from = std::max(from, record.steps[earlier].at);
            }
        }
        if (has_turn && now - from >= step.delay && record.steps[i].call != CallStage::accepted) {
            return false;
        }
        waits |= has_turn;
    }
    return waits && record.state != TransactionState::aborting;
}

bool is_in_clients_hands(const TransactionRecord& record) noexcept {
    return record.begin.mode == Mode::interactive && record.state == TransactionState::active;
}

bool is_waiting(const ListRequest& request, const TransactionRecord& record,
                const VolatileTransaction* known, const Turn& turn) {
    if (known == nullptr) {
        return waits_by_log(record, turn.wall());
    }
    if (!request.participant && !waits_for_operator(*known) &&
        waits_as_planned(*known, turn.now())) {
        return false;
    }
    const bool is_open = is_in_clients_hands(record);
    const bool waits_for_participant =
        std::ranges::any_of(known->branches, [&request](const VolatileBranch& branch) {
            return is_awaited(branch) &&
                   (!request.participant || branch.spec.participant == *request.participant);
        });
    return waits_for_participant || (!request.participant && (!is_open || known->attention ||
                                                              known->stage == Stage::queued));
}

bool wants_only_unfinished(const ListRequest& request) noexcept {
    return request.unfinished || request.in_doubt || request.waiting || request.needs_help;
}

} // namespace

bool waits_for_operator(const VolatileTransaction& transaction) noexcept {
    return transaction.saga && (transaction.saga->needs_help | transaction.saga->in_doubt) != 0;
}

bool waits_by_log(const TransactionRecord& record, WallTime now) {
    return !is_in_clients_hands(record) && !is_planned_by_log(record, now);
}

bool may_list_finished(const ListRequest& request, Outcome outcome) noexcept {
    const TransactionState state =
        outcome == Outcome::committed ? TransactionState::committed : TransactionState::aborted;
    return !wants_only_unfinished(request) && request.decided.value_or(true) &&
           request.state.value_or(state) == state && request.outcome.value_or(outcome) == outcome;
}

bool passes_filters(const ListRequest& request, const TransactionRecord& record,
                    const VolatileTransaction* known, const Turn& turn) {
    if (!passes_state_filters(request, record) ||
        !passes_time_filters(request, record, turn.wall()) ||
        !passes_name_filters(request, record)) {
        return false;
    }
    if (is_finished(record.state)) {
        return !wants_only_unfinished(request);
    }
    return (!request.in_doubt || may_be_in_doubt(record, known)) &&
           (!request.waiting || is_waiting(request, record, known, turn)) &&
           (!request.needs_help || (known != nullptr && waits_for_operator(*known)));
}

} // namespace concordat::core
