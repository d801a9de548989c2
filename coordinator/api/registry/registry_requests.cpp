#include "coordinator/api/registry/registry_requests.hpp"

#include "coordinator/api/query_reading.hpp"
#include "coordinator/calls/header_fields.hpp"
#include "coordinator/calls/plain/function.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <algorithm>
#include <utility>

namespace concordat::api {
namespace {

constexpr core::Duration longest_call_timeout = std::chrono::minutes{10};
constexpr std::uint64_t most_concurrent_calls = 4096;

void read_metadata_headers(wire::JsonReader& reader, core::Metadata& out) {
    read_metadata(reader, out);
    for (const auto& [key, header] : out) {
        if (std::string why = calls::objection_to_header(header, calls::HeaderSource::registration);
            !why.empty()) {
            reader.complain_about(key, std::move(why));
        }
    }
}

void read_metadata_keys(wire::JsonReader& reader, std::set<std::string>& out) {
    reader.array([&](std::size_t) {
        std::string key;
        read_text(reader, key, max_metadata_key_length);
        if (key.empty()) {
            reader.complain("must be 1 to 64 characters");
        }
        out.insert(std::move(key));
    });
}

void read_pin(wire::JsonReader& reader, core::ParticipantDefinition& out) {
    const auto text = reader.string();
    out.database = core::parse_database_id(text.value_or("")).value_or(core::DatabaseId{});
    out.pinned = out.database != core::DatabaseId{};
    if (text && !out.pinned && *text != "any") {
        reader.complain("must be \"any\", or an id from the table concordat_identity: 16 digits of "
                        "0-9 and a-f");
    }
}

std::string audit_parameter(core::ListAuditRequest& request, std::string_view name,
                            const std::string& value) {
    if (name == "object") {
        request.object = value;
    } else if (name == "cursor") {
        const std::size_t dot = std::min(value.find('.'), value.size());
        const auto index = parse_number<std::uint64_t>(std::string_view(value).substr(0, dot));
        const auto passed = parse_number<std::size_t>(
            std::string_view(value).substr(std::min(dot + 1, value.size())));
        if (!index || !passed) {
            return not_a_cursor;
        }
        request.behind = core::AuditPosition{core::LogIndex{*index}, *passed};
    } else if (name == "limit") {
        return page_limit(request.limit, value);
    } else {
        return unknown_parameter;
    }
    return {};
}

} // namespace

Decoded<core::ParticipantDefinition> decode_participant(std::string_view body) {
    wire::JsonReader reader(body);
    core::ParticipantDefinition out;
    bool has_url = false;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "base_url") {
            has_url = true;
            read_text(reader, out.base_url, transport::max_url_bytes);
            if (const auto url = transport::parse_base_url(out.base_url);
                !url && !reader.broken() && reader.complaints().empty()) {
                reader.complain(url.error());
            }
        } else if (key == "tls_name") {
            read_text(reader, out.tls_name, 253);
        } else if (key == "call_timeout") {
            std::optional<core::Duration> timeout;
            read_duration(reader, timeout);
            if (timeout && *timeout > longest_call_timeout) {
                reader.complain("must be at most 10m");
            }
            out.call_timeout = timeout.value_or(out.call_timeout);
        } else if (key == "max_concurrent_calls") {
            if (const auto calls = reader.integer(1, most_concurrent_calls)) {
                out.max_concurrent_calls = static_cast<std::uint32_t>(*calls);
            }
        } else if (key == "plain") {
            out.plain = calls::plain::read_service(
                reader, calls::plain::find_value(body, "/plain").value_or("null"));
        } else if (key == "database") {
            read_pin(reader, out);
        } else if (key == "wants_secret") {
            out.secret = reader.boolean().value_or(false) ? transport::new_secret() : "";
        } else if (key == "metadata_keys") {
            read_metadata_keys(reader, out.metadata_keys);
        } else if (key == "metadata") {
            read_metadata_headers(reader, out.metadata_headers);
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && !has_url) {
        reader.complain_about("base_url", "is missing");
    }
    if (out.pinned && out.plain) {
        reader.complain_about("database", "is not for a plain service");
    }
    return finished(reader, std::move(out));
}

Decoded<core::RecheckRequest> decode_repair(std::string_view body) {
    wire::JsonReader reader(or_empty_object(body));
    core::RecheckRequest out{.participant = {}, .action = core::RecheckRequest::Action::repair};
    bool names_xid = false;
    bool wants_all = false;
    reader.object([&](std::string_view key) {
        if (key == "xid") {
            names_xid = true;
            const auto text = reader.string();
            out.xid = core::parse_xid(text.value_or(""));
            if (text && !out.xid) {
                reader.complain("must match [A-Za-z0-9._-]{1,64}");
            }
        } else if (key == "branch") {
            const auto number = reader.integer(0, UINT16_MAX);
            out.branch = core::BranchNumber{static_cast<std::uint16_t>(number.value_or(0))};
        } else if (key == "all") {
            wants_all = reader.boolean().value_or(false);
        } else if (key == "reason") {
            read_text(reader, out.why, max_reason_length);
        } else {
            reader.unknown_member();
        }
    });
    if (names_xid == wants_all) {
        reader.complain_about("xid", "or \"all\": true is required, but not both");
    } else if (wants_all && out.branch) {
        reader.complain_about("branch", "needs \"xid\"");
    }
    return finished(reader, std::move(out));
}

void parse_participants_query(std::string_view query, core::ListParticipantsRequest& request,
                              std::vector<Complaint>& complaints) {
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        if (name != "health") {
            return std::string(unknown_parameter);
        }
        request.with_health = value == "true";
        return std::string(value == "true" || value == "false" ? "" : "must be true or false");
    });
}

bool parse_renew_query(std::string_view query, std::vector<Complaint>& complaints) {
    bool renews = false;
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        if (name != "renew") {
            return std::string(unknown_parameter);
        }
        renews = value == "true";
        return std::string(renews || value == "false" ? "" : "must be true or false");
    });
    return renews;
}

void parse_audit_query(std::string_view query, core::ListAuditRequest& request,
                       std::vector<Complaint>& complaints) {
    for_each_parameter(query, complaints, [&](const std::string& name, const std::string& value) {
        return audit_parameter(request, name, value);
    });
}

std::string make_audit_cursor(const core::AuditPosition& position) {
    return std::to_string(position.index.value()) + '.' + std::to_string(position.passed);
}

} // namespace concordat::api
