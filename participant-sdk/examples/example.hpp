#pragma once

// What the example services have in common: an API of JSON, and lines on stdout.

#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/base/daemon/trace_export.hpp"

#include <concordat/log.hpp>
#include <concordat/service.hpp>
#include <concordat/typed_rows.hpp>

#include <nlohmann/json.hpp>

#include <array>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <random>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

namespace example {

using Json = nlohmann::json;

[[nodiscard]] inline concordat::HttpResponse answer(int status, const Json& body) {
    return {.status = status, .headers = {}, .body = body.dump()};
}

/// Reads a field of the request's body. Throws unless it is a whole number and not negative.
[[nodiscard]] inline std::int64_t count_in(const concordat::HttpRequest& request,
                                           const std::string& field) {
    const Json body = Json::parse(request.body, nullptr, false);
    if (!body.contains(field)) {
        throw std::invalid_argument(field + " is missing");
    }
    // nlohmann's get() would turn 1.9 into 1.
    const auto count = concordat::parse_as<std::int64_t>(body[field].dump());
    if (count < 0) {
        throw std::invalid_argument(field + " must not be negative");
    }
    return count;
}

/// Bodies that are no JSON, lack a member or have a wrong number are answered with 400.
[[nodiscard]] inline concordat::AsyncHttpHandler routes(concordat::AsyncHttpHandler handler) {
    return [handler = std::move(handler)](const concordat::HttpRequest& request,
                                          const concordat::Respond& respond) {
        try {
            handler(request, respond);
        } catch (const Json::exception&) {
            respond(answer(400, {{"error", "the body is not what this resource takes"}}));
        } catch (const std::invalid_argument& error) {
            respond(answer(400, {{"error", error.what()}}));
        }
    };
}

/// The rest of `target` after `prefix`, without a query: "/stock/apple" → "apple".
[[nodiscard]] inline std::string after(std::string_view target, std::string_view prefix) {
    target = target.substr(0, target.find('?'));
    return target.starts_with(prefix) ? std::string(target.substr(prefix.size())) : std::string{};
}

[[nodiscard]] inline concordat::HttpResponse wrong_method(const std::string& allowed) {
    concordat::HttpResponse response = answer(405, {{"error", "this resource takes " + allowed}});
    response.headers.emplace_back("Allow", allowed);
    return response;
}

[[nodiscard]] inline bool only_reads(const concordat::HttpRequest& request) {
    return request.method == "GET" || request.method == "HEAD";
}

/// The name that a part of a path stands for: "ada%40example.org" → "ada@example.org". Earlier
/// versions stored names as they stood in the path, so one that `exists` in that form stays.
[[nodiscard]] std::string name_in(const std::string& part, const auto& exists) {
    std::string name;
    for (std::size_t at = 0; at < part.size(); ++at) {
        const std::string_view digits = std::string_view(part).substr(at + 1, 2);
        unsigned char byte = 0;
        const bool is_escape =
            part[at] == '%' && digits.size() == 2 &&
            std::from_chars(digits.begin(), digits.end(), byte, 16).ptr == digits.end();
        name += is_escape ? static_cast<char>(byte) : part[at];
        at += is_escape ? 2 : 0;
    }
    if (name == part || exists(part)) {
        return part;
    }
    const auto written = [&name](auto on_error) {
        return Json(name).dump(-1, ' ', false, on_error);
    };
    if (name.contains('\0') ||
        written(Json::error_handler_t::ignore) != written(Json::error_handler_t::replace)) {
        throw std::invalid_argument("the path must encode text in UTF-8");
    }
    return name;
}

/// A UUID that begins with the time, so that new rows share the last pages of their indexes.
[[nodiscard]] inline std::string uuid_v7() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const auto time = static_cast<std::uint64_t>(now / std::chrono::milliseconds(1));
    thread_local std::random_device random; // to make one traps in a virtual machine
    std::array<char, 37> text{};
    static_cast<void>(std::snprintf(text.data(), text.size(), "%08x-%04x-7%03x-%04x-%04x%08x",
                                    static_cast<unsigned>(time >> 16U),
                                    static_cast<unsigned>(time & 0xFFFFU), random() & 0xFFFU,
                                    0x8000U | (random() & 0x3FFFU), random() & 0xFFFFU, random()));
    return text.data();
}

/// Service::run(), with all lines of the SDK on stdout, and spans for OpenTelemetry.
[[nodiscard]] inline int run(concordat::Service& service, int argc, char** argv) {
    if (const auto status = service.configure(argc, argv)) {
        return *status;
    }
    const std::string name = service.options().name;
    concordat::daemon::set_up_log("info", "auto");
    concordat::log_to([&name](const concordat::LogLine& line) {
        concordat::daemon::print_line(name + ": " + std::string(line.event) + ": " +
                                      std::string(line.detail) + " " + std::string(line.xid));
    });
    // Spans go to where OTEL_EXPORTER_OTLP_ENDPOINT says. A service with an OpenTelemetry of its
    // own calls concordat::trace_with_opentelemetry() instead.
    const concordat::daemon::TraceExport traces({}, name, CONCORDAT_VERSION);
    const int status = service.run(argc, argv); // without them a variable would override a flag
    concordat::log_to({});
    return status;
}

} // namespace example
