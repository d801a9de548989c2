#include "coordinator/api/transactions/list_query.hpp"

#include "coordinator/api/query_reading.hpp"
#include "coordinator/api/transactions/result_search.hpp"
#include "coordinator/core/transactions/views.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"
#include "participant-sdk/base/wire/hex.hpp"

#include <algorithm>
#include <chrono>

namespace concordat::api {
namespace {

/// `shape` has a 0 for each digit.
bool has_shape(std::string_view text, std::string_view shape) {
    return std::ranges::equal(text, shape, [](char found, char wanted) {
        return wanted == '0' ? found >= '0' && found <= '9' : found == wanted;
    });
}

/// "u" or "f" for unfinished or finished, the time in milliseconds, ".", the xid in hex.
std::optional<core::ListPosition> read_position(std::string_view cursor) {
    const std::size_t dot = cursor.find('.');
    if ((!cursor.starts_with('u') && !cursor.starts_with('f')) || dot == std::string_view::npos) {
        return std::nullopt;
    }
    const auto at = parse_number<std::int64_t>(cursor.substr(1, dot - 1));
    auto xid = wire::from_hex(cursor.substr(dot + 1));
    if (!at || !xid || !core::parse_xid(*xid)) {
        return std::nullopt;
    }
    return core::ListPosition{cursor.starts_with('f'),
                              core::WallTime{std::chrono::milliseconds{*at}}, std::move(*xid)};
}

// Each of these returns what is wrong with the value.

template <class Word>
std::string word_parameter(std::optional<Word>& out, const std::string& value) {
    out = vocabulary::word_from<Word>(value);
    return out ? "" : "must be " + vocabulary::choice_of<Word>();
}

template <class Truth>
std::string truth_parameter(Truth& out, const std::string& value) {
    out = value == "true";
    return value == "true" || value == "false" ? "" : "must be true or false";
}

std::string age_parameter(std::optional<core::Duration>& out, const std::string& value) {
    out = wire::parse_duration(value);
    return out ? "" : "must be a duration such as 250ms, 10s, 5m or 1h";
}

std::string time_parameter(std::optional<core::WallTime>& out, const std::string& value) {
    out = parse_time(value);
    return out ? "" : "must be a time such as 2026-01-31T08:00:00Z";
}

std::string cursor_parameter(core::ListRequest& request, const std::string& value) {
    request.behind = read_position(value);
    request.after_xid = read_cursor(value).value_or("");
    return request.behind || !request.after_xid.empty() ? "" : not_a_cursor;
}

std::string filter_parameter(core::ListRequest& request, std::string_view name,
                             const std::string& value) {
    if (name == "state") {
        return word_parameter(request.state, value);
    } else if (name == "outcome") {
        return word_parameter(request.outcome, value);
    } else if (name == "reason") {
        return word_parameter(request.reason, value);
    } else if (name == "decided") {
        return truth_parameter(request.decided, value);
    } else if (name == "in_doubt") {
        return truth_parameter(request.in_doubt, value);
    } else if (name == "unfinished") {
        return truth_parameter(request.unfinished, value);
    } else if (name == "waiting") {
        return truth_parameter(request.waiting, value);
    } else if (name == "needs_help") {
        return truth_parameter(request.needs_help, value);
    } else if (name == "older_than") {
        return age_parameter(request.older_than, value);
    } else if (name == "newer_than") {
        return age_parameter(request.newer_than, value);
    } else if (name == "since") {
        return time_parameter(request.since, value);
    } else if (name == "until") {
        return time_parameter(request.until, value);
    } else if (name == "participant") {
        request.participant = core::parse_participant_name(value);
        return request.participant ? "" : "is not a participant name";
    } else if (name == "metadata") {
        request.metadata = value;
    } else if (name == "search") {
        request.search = value;
        request.result_matches = result_matches;
    } else if (name == "xid_prefix") {
        request.xid_prefix = value;
        return core::parse_xid(value) ? "" : "is not the beginning of an xid";
    } else {
        return unknown_parameter;
    }
    return {};
}

} // namespace

std::optional<core::WallTime> parse_time(std::string_view text) {
    using namespace std::chrono;
    constexpr std::string_view shape = "0000-00-00T00:00:00";
    if (!has_shape(text.substr(0, shape.size()), shape)) {
        return std::nullopt;
    }
    const auto number = [&text](std::size_t at, std::size_t digits = 2) {
        return parse_number<int>(text.substr(at, digits)).value_or(0);
    };
    const year_month_day date = year{number(0, 4)} / number(5) / number(8);
    if (!date.ok() || number(11) > 23 || number(14) > 59 || number(17) > 60) {
        return std::nullopt;
    }
    core::WallTime time =
        sys_days{date} + hours{number(11)} + minutes{number(14)} + seconds{number(17)};
    text.remove_prefix(shape.size());
    if (text.starts_with('.')) {
        text.remove_prefix(1);
        for (int unit = 100; has_shape(text.substr(0, 1), "0"); unit /= 10) {
            time += milliseconds{unit * number(0, 1)};
            text.remove_prefix(1);
        }
    }
    if (has_shape(text, "+00:00") || has_shape(text, "-00:00")) {
        const minutes offset = hours{number(1)} + minutes{number(4)};
        return text.front() == '+' ? time - offset : time + offset;
    }
    return text == "Z" ? std::optional{time} : std::nullopt;
}

void parse_list_query(std::string_view query, core::ListRequest& request,
                      std::vector<Complaint>& complaints) {
    for_each_parameter(
        query, complaints, [&](const std::string& name, const std::string& value) -> std::string {
            if (name == "order") {
                request.newest_first = value == "newest";
                return request.newest_first || value == "xid" ? "" : "must be xid or newest";
            }
            if (name == "consistency") {
                return consistency_parameter(request.stale_allowed, value);
            }
            if (name == "cursor") {
                return cursor_parameter(request, value);
            }
            return name == "limit" ? page_limit(request.limit, value)
                                   : filter_parameter(request, name, value);
        });
    if (request.newest_first ? !request.after_xid.empty() : request.behind.has_value()) {
        complaints.push_back(
            {Complaint::Place::query, "cursor", "belongs to a list with another order"});
    }
}

std::string make_cursor(std::string_view last_xid) {
    return "c1" + wire::to_hex(last_xid);
}

std::optional<std::string> read_cursor(std::string_view cursor) {
    if (!cursor.starts_with("c1")) {
        return std::nullopt;
    }
    auto xid = wire::from_hex(cursor.substr(2));
    if (!xid || !core::parse_xid(*xid)) {
        return std::nullopt;
    }
    return xid;
}

std::string make_cursor(const core::ListPosition& position) {
    return (position.is_finished ? "f" : "u") +
           std::to_string(position.at.time_since_epoch().count()) + '.' +
           wire::to_hex(position.xid);
}

} // namespace concordat::api
