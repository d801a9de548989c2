#include "coordinator/api/console/console_files.hpp"
#include "coordinator/api/request_headers.hpp"
#include "coordinator/calls/plain/answer_body.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

namespace concordat::api {
namespace {

constexpr std::string_view folder = "/console/";

// Nothing from elsewhere, and no text that becomes a script.
constexpr std::string_view content_policy =
    "default-src 'none'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'; "
    "script-src 'self'; style-src 'self'";

constexpr std::array<std::pair<std::string_view, std::string_view>, 5> safety{{
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "no-referrer"},
    {"Cross-Origin-Opener-Policy", "same-origin"},
    {"Cache-Control", "no-cache"}, // after an upgrade the page is the new one
    {"Vary", "Accept-Encoding"},
}};

std::string_view type_of(std::string_view name) {
    if (name.ends_with(".js")) {
        return "text/javascript; charset=utf-8";
    }
    if (name.ends_with(".css")) {
        return "text/css; charset=utf-8";
    }
    return name.ends_with(".svg") ? "image/svg+xml" : "text/html; charset=utf-8";
}

/// Relative, for a proxy may serve this node below a path of its own.
transport::Response lead_to(std::string_view place) {
    transport::Response response;
    response.status = 302;
    response.headers.add("Location", place);
    return response;
}

/// In the order of console_files().
std::vector<std::string> deflate_files() {
    std::vector<std::string> all;
    for (const ConsoleFile& file : console_files()) {
        all.push_back(calls::plain::deflated(file.content));
    }
    return all;
}

/// A weight may forbid the coding. Browsers send none.
bool accepts_deflate(const transport::Request& request) {
    const std::string_view codings = request.headers.find("Accept-Encoding").value_or("");
    return codings.contains("deflate") && !codings.contains(';');
}

} // namespace

std::optional<transport::Response> console_answer(const transport::Request& request) {
    const std::string_view path = request.path();
    if (request.method != "GET") {
        return std::nullopt;
    }
    if (path == "/" || path == "/console") {
        return lead_to("console/");
    }
    if (!path.starts_with(folder)) {
        return std::nullopt;
    }
    const std::string_view name = path == folder ? "index.html" : path.substr(folder.size());
    const auto files = console_files();
    const auto file = std::ranges::find(files, name, &ConsoleFile::name);
    if (file == files.end()) {
        return std::nullopt;
    }
    transport::Response response;
    response.headers.add("Content-Security-Policy", content_policy);
    for (const auto& [header, value] : safety) {
        response.headers.add(header, value);
    }
    static const std::vector<std::string> deflated = deflate_files();
    const std::string_view packed = deflated[static_cast<std::size_t>(file - files.begin())];
    const bool is_packed = accepts_deflate(request) && !packed.empty();
    response.headers.add("ETag", std::string(is_packed ? "W/" : "").append(file->tag));
    if (has_entity_tag(request.headers, file->tag)) {
        response.status = 304;
        return response;
    }
    response.content_type = type_of(name);
    if (is_packed) {
        response.headers.add("Content-Encoding", "deflate");
    }
    response.body = is_packed ? packed : file->content;
    return response;
}

} // namespace concordat::api
