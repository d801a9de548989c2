#pragma once

// What the example services have in common: an API of JSON, and lines on stdout.

#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/base/daemon/trace_export.hpp"

#include <concordat/log.hpp>
#include <concordat/service.hpp>
#include <concordat/typed.hpp>

#include <nlohmann/json.hpp>
#include <pqxx/pqxx>

#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace example {

using Json = nlohmann::json;

[[nodiscard]] inline concordat::HttpResponse answer(int status, const Json& body) {
    return {.status = status, .headers = {}, .body = body.dump()};
}

/// Throws for a number such as 1.9, which nlohmann's get() would turn into 1.
[[nodiscard]] inline std::int64_t whole_number(const Json& number) {
    return concordat::parse_as<std::int64_t>(number.dump());
}

/// Bodies that are no JSON, lack a member or have a wrong number are answered with 400.
[[nodiscard]] inline concordat::HttpHandler routes(concordat::HttpHandler handler) {
    return [handler = std::move(handler)](const concordat::HttpRequest& request) {
        try {
            return handler(request);
        } catch (const Json::exception&) {
            return answer(400, {{"error", "the body is not what this resource takes"}});
        } catch (const std::invalid_argument& error) {
            return answer(400, {{"error", error.what()}});
        }
    };
}

/// The rest of `target` after `prefix`, without a query: "/stock/apple" → "apple".
[[nodiscard]] inline std::string after(std::string_view target, std::string_view prefix) {
    target = target.substr(0, target.find('?'));
    return target.starts_with(prefix) ? std::string(target.substr(prefix.size())) : std::string{};
}

/// Runs `action` in a local transaction on a connection of this thread.
template <class Action>
auto in_database(const concordat::Service& service, const Action& action) {
    thread_local std::unique_ptr<pqxx::connection> connection;
    if (!connection || !connection->is_open()) {
        connection = std::make_unique<pqxx::connection>(service.options().postgres.url);
    }
    try {
        pqxx::work transaction(*connection);
        auto result = action(transaction);
        transaction.commit();
        return result;
    } catch (const pqxx::failure&) {
        connection.reset(); // its server may be gone, or a standby by now
        throw;
    }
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
