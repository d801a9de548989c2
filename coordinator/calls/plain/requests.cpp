#include "coordinator/calls/plain/requests.hpp"

#include "coordinator/calls/fields.hpp"
#include "coordinator/calls/header_fields.hpp"
#include "coordinator/calls/plain/paths.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "coordinator/calls/plain/text_templates.hpp"
#include "participant-sdk/base/transport/sha256.hpp"
#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

#include <algorithm>
#include <utility>

namespace concordat::calls::plain {
namespace {

constexpr std::size_t longest_header_value = 4096;
constexpr std::size_t uuid_bytes = 16;

std::string json_string(std::string_view text) {
    std::string out;
    wire::append_json_string(out, text);
    return out;
}

/// A UUID of version 8 (RFC 9562), because some services take no other key. Every version must make
/// the same key for a call. Groups without an id differ only by their names and, where the server
/// has made the xid, by the step's secret.
std::string key_of(const core::ParticipantCall& call, std::string_view cluster_name) {
    std::string content;
    append_field(content, cluster_name);
    append_field(content, call.key.xid.value());
    append_field(content, std::to_string(call.key.branch.value()));
    append_field(content,
                 core::parse_server_xid(call.key.xid) ? call.plain->secret : std::string());
    if (call.group != core::GroupId{}) {
        append_field(content, core::to_text(call.group));
    }
    std::string hex = wire::to_hex(transport::sha256(content).substr(0, uuid_bytes));
    hex[12] = '8';
    hex[16] = '8';
    for (const std::size_t dash : {8U, 13U, 18U, 23U}) {
        hex.insert(dash, 1, '-');
    }
    return hex;
}

std::string hook_of(const core::ParticipantCall& call) {
    std::string_view base = call.plain->service->hooks_url;
    base.remove_suffix(base.ends_with('/') ? 1 : 0);
    return std::string(base) + "/v1/hooks/" + call.key.xid.value() +
           "?token=" + std::to_string(call.key.branch.value()) + '.' + call.plain->secret;
}

Values values_of(const std::string& payload, const core::Metadata& metadata) {
    Values values;
    values.emplace("payload", payload);
    append_metadata(values["metadata"], metadata);
    return values;
}

/// Results that are null are left out: no request is made of them.
Values values_of(const core::ParticipantCall& call, const std::string& key) {
    Values values = values_of(*call.payload, call.metadata);
    values.emplace("xid", json_string(call.key.xid.value()));
    values.emplace("step", json_string(call.plain->step));
    values.emplace("key", json_string(key));
    values.emplace("hook", json_string(hook_of(call)));
    if (const auto* undo = std::get_if<core::UndoInput>(&call.input);
        undo != nullptr && undo->result) {
        values["result"] = *undo->result;
    }
    std::string& results = values["results"];
    wire::ObjectWriter writer(results);
    if (const auto* step = std::get_if<core::StepInput>(&call.input)) {
        for (const auto& [name, result] : step->results) {
            if (result) {
                writer.key(name);
                results += *result;
            }
        }
    }
    writer.end();
    return values;
}

Filled header_of(const std::string& name, const std::string& text, const Values& values) {
    const Filled filled = fill_json(text, values);
    if (!filled) {
        return filled;
    }
    const auto value = text_of_value(*filled);
    if (!value || value->size() > longest_header_value) {
        return std::unexpected("needs a number or a text of at most 4096 bytes for the header " +
                               name);
    }
    return header_value(*value);
}

Filled body_of(const Function& function, const Values& values) {
    const Filled json =
        function.body ? fill_json(*function.body, values) : Filled{values.at("payload")};
    return json && function.is_form ? as_form(*json) : json;
}

Filled target_of(std::string_view path, const core::ParticipantCall& call, const Values& values) {
    if (!begins_with_address(path)) {
        return fill_path(path, values);
    }
    const Filled below = fill_address(
        path, values,
        transport::parse_base_url(call.target->base_url).value_or(transport::BaseUrl{}));
    return below ? fill_path(*below, values) : below;
}

Filled target_of(const core::ParticipantCall& call, const Function& function,
                 const Values& values) {
    if (call.key.operation != core::Operation::learn) {
        return target_of(function.path, call, values);
    }
    if (call.plain->polls && call.plain->poll_target) {
        return fill_path(*call.plain->poll_target, values);
    }
    return function.ask ? target_of(function.ask->path, call, values)
                        : std::unexpected("has no address to ask at");
}

/// The end of a sentence, or empty.
std::string fill_request(transport::OutboundRequest& request, const core::ParticipantCall& call,
                         const Function& function, const Values& values) {
    const bool asks = call.key.operation == core::Operation::learn;
    request.method = asks ? "GET" : function.method;
    Filled target = target_of(call, function, values);
    if (!target) {
        return target.error();
    }
    request.target = std::move(*target);
    for (const auto& [name, text] : function.headers) {
        const Filled value = header_of(name, text, values);
        if (!value) {
            return value.error();
        }
        request.headers.set(name, *value);
    }
    if (!asks && function.sends_body()) {
        Filled body = body_of(function, values);
        if (!body) {
            return body.error();
        }
        request.body = std::move(*body);
        const char* usual =
            function.is_form ? "application/x-www-form-urlencoded" : "application/json";
        request.content_type = function.content_type.empty() ? usual : function.content_type;
    }
    return {};
}

/// The client has said what the pointer leads to. All else is known later.
bool is_from_client(std::string_view pointer) {
    return root_of(pointer) == "payload" || root_of(pointer) == "metadata";
}

std::string objection_to_texts(const std::string& json, const Values& values) {
    for (const TextTemplate& text : text_templates_in(json)) {
        for (const std::string& pointer : text.pointers()) {
            if (const Filled value = is_from_client(pointer) ? text_at(pointer, values) : Filled{};
                !value) {
                return value.error();
            }
        }
    }
    return {};
}

std::string objection_to_segments(const std::string& path, const Values& values) {
    for (const std::string& pointer : pointers_in_path(path)) {
        if (const Filled segment =
                is_from_client(pointer) ? fill_segment(pointer, values) : Filled{};
            !segment) {
            return segment.error();
        }
    }
    return {};
}

} // namespace

std::expected<transport::OutboundRequest, std::string> request_of(const core::ParticipantCall& call,
                                                                  const Function& function,
                                                                  std::string_view cluster_name) {
    const bool asks = call.key.operation == core::Operation::learn;
    const std::string key = key_of(call, cluster_name);
    transport::OutboundRequest request;
    request.headers.add("Accept", "application/json");
    request.headers.add("User-Agent", "concordat");
    add_metadata_headers(call, request.headers);
    const Values values = values_of(call, key);
    std::string why_not = fill_request(request, call, function, values);
    if (why_not.empty() && function.ask) { // nothing is called of which nobody could ask
        const Filled question = target_of(function.ask->path, call, values);
        why_not = question ? std::string() : question.error();
    }
    if (!why_not.empty()) {
        return std::unexpected("no request can be made: the function " + why_not);
    }
    if (!asks && !function.key_header.empty()) {
        request.headers.set(function.key_header, key);
    }
    if (!asks && function.waits() && !call.plain->service->hooks_url.empty()) {
        request.headers.add("Concordat-Hook", hook_of(call));
    }
    request.headers.add("Concordat-Step", call.key.xid.value() + ' ' + call.plain->step + ' ' +
                                              std::to_string(call.plain->attempt));
    request.timeout = std::chrono::ceil<std::chrono::milliseconds>(call.timeout);
    request.idempotent = asks; // only the core repeats a call
    return request;
}

std::string objection_to_payload(const core::PlainFunction& registered, const std::string& payload,
                                 const core::Metadata& metadata) {
    const Function function = function_of(registered);
    const Values values = values_of(payload, metadata);
    for (const std::string& path :
         {function.path, function.ask ? function.ask->path : std::string()}) {
        if (std::string why = objection_to_segments(path, values); !why.empty()) {
            return why;
        }
    }
    for (const auto& [name, text] : function.headers) {
        const std::vector<std::string> pointers = pointers_in_json(text);
        if (const Filled value = header_of(name, text, values);
            !value && std::ranges::all_of(pointers, is_from_client)) {
            return value.error();
        }
        if (std::string why = objection_to_texts(text, values); !why.empty()) {
            return why;
        }
    }
    if (!function.body) {
        const Filled form = function.is_form && function.sends_body() ? as_form(payload) : Filled{};
        return form ? std::string() : form.error();
    }
    if (std::string why = objection_to_texts(*function.body, values); !why.empty()) {
        return why;
    }
    for (const std::string& pointer : pointers_in_json(*function.body)) {
        if (is_from_client(pointer) && !find_value(values, pointer)) {
            return "finds nothing at " + pointer;
        }
    }
    return {};
}

std::string result_validation_error(const core::PlainFunction& undo, const std::string& result) {
    const Values values{{"result", result}};
    for (const std::string& pointer : pointers_of_requests(function_of(undo))) {
        if (root_of(pointer) == "result" && !find_value(values, pointer)) {
            return "finds nothing at " + pointer;
        }
    }
    return {};
}

std::vector<std::string> pointers_of_requests(const Function& function) {
    std::vector<std::string> all = pointers_in_json(function.body.value_or("null"));
    for (const std::string& path :
         {function.path, function.ask ? function.ask->path : std::string()}) {
        std::ranges::move(pointers_in_path(path), std::back_inserter(all));
    }
    for (const auto& [name, text] : function.headers) {
        std::ranges::move(pointers_in_json(text), std::back_inserter(all));
    }
    return all;
}

std::optional<HookToken> parse_hook_token(std::string_view token) {
    const std::size_t dot = token.find('.');
    const auto branch = parse_number<std::uint16_t>(token.substr(0, dot));
    if (!branch || dot == std::string_view::npos) {
        return std::nullopt;
    }
    return HookToken{core::BranchNumber{*branch}, std::string(token.substr(dot + 1))};
}

} // namespace concordat::calls::plain
