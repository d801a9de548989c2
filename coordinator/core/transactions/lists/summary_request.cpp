// The answer to a SummaryRequest. Its cost does not grow with the number of transactions.

#include "coordinator/core/transactions/lists/transaction_lists.hpp"
#include "coordinator/core/transactions/views.hpp"

#include <algorithm>
#include <set>

namespace concordat::core {
namespace {

constexpr Duration longest_traffic_period = std::chrono::minutes{10};
/// Bounds the turn. The period of a busy group is shorter.
constexpr std::size_t most_traffic_branches = 5'000;

std::set<Traffic::Link> links_of(const Begin& begin) {
    std::set<Traffic::Link> links;
    const auto add = [&links](const ParticipantName& from, const ParticipantName& to,
                              LinkKind kind) {
        if (from != to) {
            links.emplace(from, to, kind);
        }
    };
    const BranchSpec* previous = begin.branches.data();
    for (const BranchSpec& branch : begin.branches) {
        if (!branch.step) {
            add(begin.branches.front().participant, branch.participant, LinkKind::with);
        } else if (!branch.step->joined) {
            add(previous->participant, branch.participant, LinkKind::then);
        } else {
            const auto& callers = branch.step->joined->callers;
            for (std::size_t i = 0; i < callers.size(); ++i) {
                add(callers[i], i + 1 < callers.size() ? callers[i + 1] : branch.participant,
                    LinkKind::calls);
            }
        }
        previous = &branch;
    }
    return links;
}

void add_to_traffic(Traffic& traffic, const TransactionRecord& record) {
    ++traffic.transactions;
    std::set<ParticipantName> names;
    for (const Traffic::Link& link : links_of(record.begin)) {
        ++traffic.links[link];
        names.insert(std::get<0>(link)); // a caller may have no branch
    }
    for (const BranchSpec& branch : record.begin.branches) {
        names.insert(branch.participant);
    }
    for (const ParticipantName& name : names) {
        Traffic::Outcomes& outcomes = traffic.participants[name];
        ++(record.state == TransactionState::committed ? outcomes.committed : outcomes.aborted);
    }
}

Traffic traffic_of(const FinishedRecords& records, WallTime now) {
    Traffic traffic;
    std::size_t branches = 0;
    records.for_each_newest(0, [&](const auto& record) {
        const Duration age = now - record->finished_at.value_or(now);
        traffic.period = std::clamp(age, traffic.period, longest_traffic_period);
        if (age > longest_traffic_period || branches >= most_traffic_branches) {
            return false;
        }
        branches += std::max<std::size_t>(1, record->begin.branches.size());
        add_to_traffic(traffic, *record);
        return true;
    });
    return traffic;
}

} // namespace

void TransactionLists::serve(RequestToken token, const SummaryRequest& request,
                             const std::deque<Xid>& aborts, WaitCensus& census) {
    const auto brief_view = [this](const TransactionRecord& record) {
        const Xid& xid = record.begin.xid;
        TransactionView view =
            make_view(record, live_.find_known(xid), state_.locks().find(xid), false);
        for (BranchView& branch : view.branches) {
            branch.result.reset();
        }
        return view;
    };
    SummaryReply reply{.unfinished = state_.transactions().unfinished().size()};
    if (turn_.is_serving()) {
        for (const auto& [cause, group] : reply.waits.emplace(census.latest()).groups) {
            for (const auto& [begun_at, xid] : group.oldest) {
                if (const auto* record = state_.find(xid);
                    record != nullptr && !is_finished(record->state)) {
                    reply.oldest.emplace(xid, brief_view(*record));
                }
            }
        }
    }
    for (const Xid& xid : aborts) {
        if (const TransactionRecord* record = records_.find_or_remember(xid)) {
            reply.aborts.push_back(brief_view(*record));
        }
    }
    if (request.with_traffic) {
        Traffic& traffic = reply.traffic.emplace(
            traffic_of(state_.transactions().finished_in_order(), turn_.wall()));
        // A participant that is down finishes nothing, and keeps its links this way.
        for (const auto& [xid, view] : reply.oldest) {
            for (const Traffic::Link& link : links_of(state_.find(xid)->begin)) {
                traffic.links.try_emplace(link, 0);
            }
        }
    }
    turn_.reply(token, std::move(reply));
}

} // namespace concordat::core
