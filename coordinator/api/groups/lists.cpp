// A search in the lists of all groups. Its cursor consists of a cursor for each group.
// A long xid runs under its hash, so a long term takes a second search, with cursors of its own.

#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/all_groups.hpp"
#include "coordinator/api/groups/homes.hpp"
#include "coordinator/api/reply_text.hpp"
#include "coordinator/api/transactions/list_query.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>
#include <ranges>
#include <tuple>
#include <utility>

namespace concordat::api::groups {
namespace {

struct Listed {
    std::string_view text; ///< as the group has written it, so that results keep their numbers
    core::ListPosition position;
    bool is_claim = false; ///< it would look like the abort of the request that it stands for
};

struct Page {
    std::deque<Listed> items;
    std::string next_cursor;
};

/// What the pages say about the whole list.
struct Totals {
    std::map<std::string, std::uint64_t, std::less<>> counts;
    std::string complete_since;
    bool is_stale = false;
};

Listed read_listed(std::string_view text) {
    Listed out{text, {}};
    bool is_empty = false;
    wire::JsonReader reader(text);
    reader.lenient_object([&](std::string_view name) {
        if (name == "branches") {
            is_empty = reader.raw() == "[]";
        } else if (name == "metadata") {
            const std::string_view metadata = reader.raw().value_or("");
            out.is_claim = is_empty && (metadata.starts_with(R"({"moved_to_group":)") ||
                                        metadata.starts_with(R"({"stands_for":)"));
        } else if (name == "xid") {
            out.position.xid = reader.string().value_or("");
        } else if (name == "finished_at" || (name == "created_at" && !out.position.is_finished)) {
            out.position.at = parse_time(reader.string().value_or("")).value_or(core::WallTime{});
            out.position.is_finished = name == "finished_at";
        } else {
            reader.raw();
        }
    });
    return out;
}

Page read_page(std::string_view text, Totals& totals) {
    Page page;
    wire::JsonReader reader(text);
    reader.lenient_object([&](std::string_view name) {
        if (name == "transactions") {
            reader.array(
                [&](std::size_t) { page.items.push_back(read_listed(reader.raw().value_or(""))); });
        } else if (name == "next_cursor") {
            page.next_cursor = reader.string().value_or("");
        } else if (name == "unfinished" || name == "remembered") {
            totals.counts[std::string(name)] += reader.integer(0, UINT64_MAX).value_or(0);
        } else if (name == "complete_since") {
            totals.complete_since = std::max(totals.complete_since, reader.string().value_or(""));
        } else {
            totals.is_stale |= name == "stale";
            reader.raw();
        }
    });
    return page;
}

bool comes_before(const core::ListPosition& left, const core::ListPosition& right, bool by_age) {
    return by_age ? std::tie(left.is_finished, right.at, right.xid) <
                        std::tie(right.is_finished, left.at, left.xid)
                  : left.xid < right.xid;
}

/// Takes items from the pages, and moves the cursors behind them. It stops where a page ends that
/// has a successor.
std::vector<std::string_view> take_items(std::vector<Page>& pages,
                                         std::vector<std::string>& cursors,
                                         const core::ListRequest& request, std::size_t groups) {
    std::vector<std::string_view> items;
    for (bool has_gap = false; items.size() < request.limit && !has_gap;) {
        const auto next = std::ranges::min_element(pages, [&](const Page& left, const Page& right) {
            return !left.items.empty() &&
                   (right.items.empty() ||
                    comes_before(left.items.front().position, right.items.front().position,
                                 request.newest_first));
        });
        if (next->items.empty()) {
            break;
        }
        const Listed item = next->items.front();
        if (!item.is_claim) {
            items.push_back(item.text);
        }
        // Both searches of a group may have found it.
        for (auto at = static_cast<std::size_t>(next - pages.begin()) % groups; at < pages.size();
             at += groups) {
            Page& page = pages[at];
            if (!page.items.empty() && page.items.front().position.xid == item.position.xid) {
                cursors[at] = request.newest_first ? make_cursor(item.position)
                                                   : make_cursor(item.position.xid);
                page.items.pop_front();
                has_gap |= page.items.empty() && !page.next_cursor.empty();
            }
        }
    }
    return items;
}

transport::Response merged(const std::vector<transport::Response>& answers,
                           std::vector<std::string> cursors, const core::ListRequest& request,
                           std::size_t groups) {
    Totals totals;
    Totals repeated;
    std::vector<Page> pages;
    pages.reserve(answers.size());
    for (const transport::Response& answer : answers) {
        pages.push_back(read_page(answer.body, pages.size() < groups ? totals : repeated));
    }
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    append_list(response.body, writer, "transactions", take_items(pages, cursors, request, groups),
                [&response](std::string_view item) { response.body += item; });
    bool has_more = false;
    for (std::size_t group = 0; group < pages.size(); ++group) {
        const Page& page = pages[group];
        has_more |= !page.items.empty() || !page.next_cursor.empty();
        if (page.items.empty() && !page.next_cursor.empty()) {
            cursors[group] = page.next_cursor;
        }
    }
    if (has_more) {
        writer.text("next_cursor", fmt::to_string(fmt::join(cursors, "~")));
    }
    for (const auto& [name, count] : totals.counts) {
        writer.number(name, count);
    }
    if (!totals.complete_since.empty()) {
        writer.text("complete_since", totals.complete_since);
    }
    if (totals.is_stale) {
        writer.boolean("stale", true);
    }
    writer.end();
    return response;
}

struct ListSearch {
    core::ListRequest request;
    std::string filters; ///< the query without term and cursor
    std::vector<std::string> terms;
    std::vector<std::string> cursors;         ///< for each term, those of all groups
    std::vector<transport::Response> answers; ///< in the same order
};

void search_next_term(Api& api, const ExchangePtr& exchange,
                      const std::shared_ptr<ListSearch>& state) {
    const std::size_t groups = exchange->group_count();
    const std::size_t done = state->answers.size();
    if (done == state->cursors.size()) {
        api.answer(*exchange, merged(state->answers, state->cursors, state->request, groups));
        return;
    }
    std::vector<transport::Request> requests;
    requests.reserve(groups);
    for (const std::string& cursor : std::span(state->cursors).subspan(done, groups)) {
        requests.push_back(request_for(
            *exchange, "GET",
            fmt::format("/v1/transactions?search={}{}{}{}",
                        transport::percent_encode(state->terms[done / groups]), state->filters,
                        cursor.empty() ? "" : "&cursor=", transport::percent_encode(cursor))));
        requests.back().headers.add("Prefer", "wait=5");
    }
    send_all(api, exchange, std::move(requests),
             [self = api.shared_from_this(), exchange, state](auto answers) {
                 if (!passes_refusal_on(*self, exchange, answers)) {
                     std::ranges::move(answers, std::back_inserter(state->answers));
                     search_next_term(*self, exchange, state);
                 }
             });
}

} // namespace

bool search_lists(Api& api, const ExchangePtr& exchange) {
    const auto state = std::make_shared<ListSearch>();
    std::string query;
    for (const auto& [name, value] :
         transport::parse_query(exchange->request.query()).value_or(transport::QueryParameters{})) {
        if (name != "cursor") {
            const auto pair =
                transport::percent_encode(name) + "=" + transport::percent_encode(value);
            query += (query.empty() ? "" : "&") + pair;
            state->filters += name == "search" ? "" : "&" + pair;
            continue;
        }
        for (const auto cursor : std::views::split(value, '~')) {
            state->cursors.emplace_back(std::string_view(cursor));
        }
    }
    core::ListRequest& request = state->request;
    std::vector<Complaint> complaints;
    parse_list_query(query, request, complaints);
    if (!complaints.empty() || request.search.empty() || request.stale_allowed) {
        return false;
    }
    state->terms = {request.search};
    if (const Spelling xid = spelling_of(*exchange->groups, request.search);
        xid.stem != xid.plain) {
        state->terms.push_back(xid.stem.substr(0, xid.stem.find('.'))); // without the run's number
    }
    state->cursors.resize(state->terms.size() * exchange->group_count());
    search_next_term(api, exchange, state);
    return true;
}

} // namespace concordat::api::groups
