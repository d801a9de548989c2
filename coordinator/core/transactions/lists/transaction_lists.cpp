#include "coordinator/core/transactions/lists/transaction_lists.hpp"

#include "coordinator/core/transactions/lists/list_filter.hpp"
#include "coordinator/core/transactions/views.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

constexpr std::size_t max_looked_at_per_page = 5'000;
/// Records that a turn looks at beside its other work, and without any.
constexpr std::size_t looks_beside_work = 100;
constexpr std::size_t looks_alone = 2'000;

/// What is left of one set of xids.
struct Rest {
    std::set<std::string_view>::const_iterator next;
    std::set<std::string_view>::const_iterator end;
};

/// The one with the lowest xid; null when nothing is left.
Rest* first_of(std::vector<Rest>& rests) {
    Rest* first = nullptr;
    for (Rest& rest : rests) {
        if (rest.next != rest.end && (first == nullptr || *rest.next < *first->next)) {
            first = &rest;
        }
    }
    return first;
}

} // namespace

void TransactionLists::serve(RequestToken token, const ListRequest& request) {
    const LeaderContext& context = *this;
    lists_.push_back({token,
                      request,
                      {},
                      0,
                      request.newest_first ? std::make_unique<NewestFirst>(context) : nullptr});
}

void TransactionLists::forget(RequestToken token) {
    std::erase_if(lists_, [token](const List& list) { return list.token == token; });
}

void TransactionLists::advance(bool beside_work) {
    std::size_t looks = beside_work ? looks_beside_work : looks_alone;
    while (!lists_.empty() && look(lists_.front(), looks)) {
        lists_.front().page.is_stale = !turn_.is_serving();
        turn_.reply(lists_.front().token, std::move(lists_.front().page));
        lists_.pop_front();
    }
}

/// True when the page is complete; else there were no looks left.
bool TransactionLists::look(List& list, std::size_t& looks) const {
    ListRequest& request = list.request;
    if (list.newest_first) {
        return list.newest_first->look(request, list.page, looks);
    }
    std::vector<Rest> rests;
    const auto add_rest = [&](const std::set<std::string_view>& xids) {
        rests.push_back({request.after_xid < request.xid_prefix
                             ? xids.lower_bound(request.xid_prefix)
                             : xids.upper_bound(request.after_xid),
                         xids.end()});
    };
    if (!request.state || !is_finished(*request.state)) {
        add_rest(state_.transactions().unfinished());
    }
    for (const Outcome outcome : {Outcome::committed, Outcome::aborted}) {
        if (may_list_finished(request, outcome)) {
            add_rest(state_.transactions().finished(outcome));
        }
    }
    if (may_list_finished(request, Outcome::aborted)) {
        add_rest(state_.transactions().forgotten_aborts().xids());
    }
    const std::size_t limit = std::clamp<std::size_t>(request.limit, 1, max_page);
    std::string_view last = request.after_xid;
    bool is_complete = true;
    for (Rest* rest = first_of(rests);
         rest != nullptr && rest->next->starts_with(request.xid_prefix); rest = first_of(rests)) {
        if (list.page.items.size() == limit || list.looked_at == max_looked_at_per_page) {
            list.page.next_after_xid = std::string{last};
            break;
        }
        if (looks == 0) {
            is_complete = false;
            break;
        }
        --looks;
        ++list.looked_at;
        last = *rest->next++;
        const Xid xid{std::string{last}};
        const TransactionRecord* known = state_.find(xid);
        const TransactionRecord& record =
            known != nullptr ? *known : *state_.transactions().forgotten_aborts().find(xid);
        if (passes_filters(request, record, live_.find_known(xid), turn_)) {
            list.page.items.push_back(
                make_view(record, live_.find_known(xid), state_.locks().find(xid), false));
        }
    }
    request.after_xid = std::string{last};
    return is_complete;
}

} // namespace concordat::core
