// A search in the lists of all groups. Its cursor consists of a cursor for each group.

#include "coordinator/http/api.hpp"
#include "coordinator/http/groups/all_groups.hpp"
#include "coordinator/http/reply_text.hpp"
#include "coordinator/http/transactions/list_query.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <deque>
#include <map>
#include <ranges>
#include <tuple>
#include <utility>

namespace concordat::http::groups {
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
                                         const core::ListRequest& request) {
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
        const Listed& item = next->items.front();
        if (!item.is_claim) {
            items.push_back(item.text);
        }
        cursors[static_cast<std::size_t>(next - pages.begin())] =
            request.newest_first ? make_cursor(item.position) : make_cursor(item.position.xid);
        next->items.pop_front();
        has_gap = next->items.empty() && !next->next_cursor.empty();
    }
    return items;
}

transport::Response merged(const std::vector<transport::Response>& answers,
                           std::vector<std::string> cursors, const core::ListRequest& request) {
    Totals totals;
    std::vector<Page> pages;
    pages.reserve(answers.size());
    for (const transport::Response& answer : answers) {
        pages.push_back(read_page(answer.body, totals));
    }
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    append_list(response.body, writer, "transactions", take_items(pages, cursors, request),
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

} // namespace

bool search_lists(Api& api, const ExchangePtr& exchange) {
    std::vector<std::string> cursors;
    std::string query;
    for (const auto& [name, value] :
         transport::parse_query(exchange->request.query()).value_or(transport::QueryParameters{})) {
        if (name != "cursor") {
            query += (query.empty() ? "" : "&") + transport::percent_encode(name) + "=" +
                     transport::percent_encode(value);
            continue;
        }
        for (const auto cursor : std::views::split(value, '~')) {
            cursors.emplace_back(std::string_view(cursor));
        }
    }
    core::ListRequest request;
    std::vector<Complaint> complaints;
    parse_list_query(query, request, complaints);
    if (!complaints.empty() || request.search.empty() || request.stale_allowed) {
        return false;
    }
    cursors.resize(exchange->groups->groups.size());
    std::vector<transport::Request> requests;
    requests.reserve(cursors.size());
    for (const std::string& cursor : cursors) {
        requests.push_back(request_for(
            *exchange, "GET",
            fmt::format("/v1/transactions?{}{}{}", query,
                        cursor.empty() ? "" : "&cursor=", transport::percent_encode(cursor))));
        requests.back().headers.add("Prefer", "wait=5");
    }
    api.courier.send_all(api, exchange, std::move(requests),
                         [self = api.shared_from_this(), exchange, cursors, request](auto answers) {
                             if (!passes_refusal_on(*self, exchange, answers)) {
                                 self->answer(*exchange, merged(answers, cursors, request));
                             }
                         });
    return true;
}

} // namespace concordat::http::groups
