#include "participant-sdk/src/joining/joining_messages.hpp"

#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <algorithm>
#include <cstddef>

namespace concordat::service {

NameList pieces_of(std::string_view text, char separator) {
    NameList pieces;
    for (std::size_t at = 0; at <= text.size();) {
        const std::size_t end = std::min(text.find(separator, at), text.size());
        std::string& piece = pieces.emplace_back(text.substr(at, end - at));
        piece.erase(piece.find_last_not_of(" \t") + 1);
        piece.erase(0, piece.find_first_not_of(" \t"));
        at = end + 1;
    }
    return pieces;
}

void remove_header(HeaderList& headers, std::string_view name) {
    std::erase_if(headers, [name](const auto& header) {
        return transport::equals_ignoring_case(header.first, name);
    });
}

NameList read_callers(std::string_view header) {
    constexpr std::size_t most = 16;
    NameList names = pieces_of(header, ',');
    std::erase_if(names, [](const std::string& name) { return !wire::is_participant_name(name); });
    names.resize(std::min(names.size(), most));
    return names;
}

bool is_step_name(std::string_view name) {
    constexpr std::size_t longest = 32;
    return name.size() <= longest && wire::is_participant_name(name);
}

std::optional<NameList> read_receipts(std::string_view header) {
    NameList names = pieces_of(header, ',');
    if (!std::ranges::all_of(names, is_step_name)) {
        return std::nullopt;
    }
    std::erase(names, "-");
    return names;
}

std::string write_names(const NameList& names) {
    std::string text;
    for (const std::string& name : names) {
        text += (text.empty() ? "" : ",") + name;
    }
    return text.empty() ? "-" : text;
}

std::string write_joined_step(std::string_view name, std::string_view participant,
                              const NameList& callers, std::string_view endpoint) {
    constexpr std::size_t endpoint_bytes = 200;
    std::string out;
    wire::ObjectWriter step(out);
    step.text("name", name);
    step.text("participant", participant);
    step.key("joined");
    wire::ObjectWriter joined(out);
    joined.key("callers");
    out += '[';
    for (const std::string& caller : callers) {
        out += out.back() == '[' ? "" : ",";
        wire::append_json_string(out, caller);
    }
    out += ']';
    joined.text("endpoint",
                wire::first_bytes(wire::plain_text(endpoint, endpoint_bytes), endpoint_bytes));
    joined.end();
    step.end();
    return out;
}

std::string with_failure(std::string step, std::string_view why) {
    constexpr std::size_t failure_bytes = 1000;
    step.back() = ',';
    step += R"("failure":)";
    wire::append_json_string(
        step, wire::first_bytes(wire::plain_text(why, failure_bytes), failure_bytes));
    return step + '}';
}

bool only_reads(std::string_view method) {
    return method == "GET" || method == "HEAD";
}

bool is_route_pattern(std::string_view pattern) {
    const NameList words = pieces_of(pattern, ' ');
    return words.size() == 2 && !words[0].empty() &&
           std::ranges::all_of(words[0], [](char c) { return c >= 'A' && c <= 'Z'; }) &&
           words[1].starts_with('/') && words[1].find_first_of("?#*") == std::string::npos;
}

bool matches_route(std::string_view pattern, const HttpRequest& request) {
    const std::string_view method = pattern.substr(0, pattern.find(' '));
    if (method != request.method && !(method == "GET" && request.method == "HEAD")) {
        return false;
    }
    const std::string_view target = request.target;
    const auto fits = [](const std::string& wanted, const std::string& given) {
        return wanted.starts_with('{') && wanted.ends_with('}') ? !given.empty() : wanted == given;
    };
    return std::ranges::equal(pieces_of(pattern.substr(method.size()), '/'),
                              pieces_of(target.substr(0, target.find('?')), '/'), fits);
}

SplitUrl split_url(std::string_view url) {
    url = url.substr(0, url.find('#'));
    const std::size_t slash = url.find('/');
    const bool has_host = slash != std::string_view::npos && url.substr(slash).starts_with("//");
    const std::size_t end = std::min(url.find_first_of("/?", has_host ? slash + 2 : 0), url.size());
    const std::string target(url.substr(end));
    return {std::string(url.substr(0, end)), target.starts_with('/') ? target : '/' + target};
}

std::string name_of_call(std::string_view method, std::string_view url) {
    return std::string(method) + ' ' + split_url(url.substr(0, url.find('?'))).target;
}

} // namespace concordat::service
