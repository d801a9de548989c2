#include "coordinator/api/query_reading.hpp"

#include "coordinator/api/body_reading.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/characters.hpp"

#include <algorithm>
#include <utility>

namespace concordat::api {

void for_each_parameter(std::string_view query, std::vector<Complaint>& complaints,
                        const OnParameter& on_parameter) {
    if (query.empty()) {
        return;
    }
    const auto parameters = transport::parse_query(query);
    if (!parameters) {
        complaints.push_back({Complaint::Place::query, "", parameters.error()});
        return;
    }
    for (auto at = parameters->begin(); at != parameters->end(); ++at) {
        const auto same = [&at](const auto& other) { return other.first == at->first; };
        std::string wrong = std::any_of(parameters->begin(), at, same)
                                ? std::string("appears more than once")
                                : on_parameter(at->first, at->second);
        if (!wrong.empty()) {
            complaints.push_back({Complaint::Place::query, at->first, std::move(wrong)});
        }
    }
}

std::string page_limit(std::size_t& out, const std::string& value) {
    const auto limit = parse_number<std::size_t>(value);
    if (!limit || *limit < 1 || *limit > 200) {
        return "must be a number from 1 to 200";
    }
    out = *limit;
    return {};
}

std::string consistency_parameter(bool& stale_allowed, const std::string& value) {
    stale_allowed = value == "stale";
    return stale_allowed || value == "leader" ? "" : "must be leader or stale";
}

std::string parse_reason_query(std::string_view query, std::vector<Complaint>& complaints) {
    std::string reason;
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        if (name != "reason") {
            return std::string(unknown_parameter);
        }
        reason = value;
        return std::string(wire::count_characters(value) > max_reason_length
                               ? "must be at most 1024 characters"
                               : "");
    });
    return reason;
}

void refuse_query(std::string_view query, std::vector<Complaint>& complaints) {
    for_each_parameter(query, complaints, [](const std::string&, const std::string&) {
        return std::string(unknown_parameter);
    });
}

} // namespace concordat::api
