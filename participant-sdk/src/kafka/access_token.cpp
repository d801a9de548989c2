#include "participant-sdk/src/kafka/access_token.hpp"

#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <openssl/evp.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <future>
#include <string_view>

namespace concordat::kafka {
namespace {

using std::chrono::seconds;
using std::chrono::system_clock;

constexpr std::string_view file_scheme = "file://";
constexpr seconds distrusted_keeping{60};
constexpr seconds reported_life{20}; // well above the time that a caller may wait for a token
constexpr seconds of_file{60};       // then it is read again
constexpr seconds unless_told{60};   // "expires_in" is only recommended
constexpr seconds longest_life{86'400};
constexpr std::size_t longest_reason = 300;

std::string base64(const std::string& text) {
    std::string out(4 * ((text.size() + 2) / 3) + 1, '\0');
    const int size = EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                                     reinterpret_cast<const unsigned char*>(text.data()),
                                     static_cast<int>(text.size()));
    out.resize(static_cast<std::size_t>(size));
    return out;
}

// A string member of what may be anything.
std::string text_of(const nlohmann::json& object, const char* name) {
    const auto found = object.is_object() ? object.find(name) : object.end();
    return found != object.end() && found->is_string() ? found->get<std::string>() : std::string{};
}

// Some providers write the number as text.
seconds life_of(const nlohmann::json& answer) {
    const auto found = answer.find("expires_in");
    std::int64_t life = unless_told.count();
    if (found != answer.end() && found->is_number()) {
        life = static_cast<std::int64_t>(std::clamp(found->get<double>(), 0.0, 1e9));
    } else if (const std::string text = text_of(answer, "expires_in"); !text.empty()) {
        std::from_chars(text.data(), text.data() + text.size(), life);
    }
    return std::clamp(seconds(life), seconds(1), longest_life);
}

std::string one_line(std::string text) {
    std::ranges::replace_if(text, [](char c) { return c >= 0 && c < ' '; }, ' ');
    text.resize(std::min(text.size(), longest_reason));
    return text;
}

TokenResult read_file(const std::string& path) {
    auto token = wire::read_first_word(path);
    if (!token) {
        return std::unexpected(std::move(token.error()));
    }
    return AccessToken{.value = std::move(*token), .expiry = system_clock::now() + of_file};
}

TokenResult ask(const TokenRequest& request) {
    // Errors leave the query out, because it may hold a key.
    const std::string endpoint = request.url.substr(0, request.url.find('?'));
    const auto url = transport::parse_base_url(endpoint);
    if (!url) {
        const std::string shown = transport::without_user(request.url);
        return std::unexpected(
            fmt::format("{}: {}", shown.substr(0, shown.find('?')), url.error()));
    }
    auto tls = transport::TlsContext::load_if_any({{}, {}, request.ca_file});
    if (!tls) {
        return std::unexpected(tls.error());
    }
    transport::OutboundRequest message;
    // Some endpoints insist on their last slash, which a base URL has not.
    message.target = url->base_path + (endpoint.ends_with('/') ? "/" : "");
    if (message.target.empty()) {
        message.target = "/";
    }
    message.target += request.url.substr(endpoint.size());
    message.content_type = "application/x-www-form-urlencoded";
    message.body = "grant_type=client_credentials";
    if (!request.scope.empty()) {
        message.body += "&scope=" + transport::percent_encode(request.scope);
    }
    if (!request.form.empty()) {
        message.body += "&" + request.form;
    }
    message.headers.add("Accept", "application/json");
    message.headers.add("Authorization",
                        "Basic " + base64(transport::percent_encode(request.client_id) + ":" +
                                          transport::percent_encode(request.client_secret)));
    message.timeout = token_patience;

    transport::IoThreads threads(1, "kafka-login");
    transport::ClientOptions options;
    options.tls = std::move(*tls);
    transport::Client client(threads, std::move(options));
    threads.start();
    std::promise<transport::Client::Result> promise;
    auto result = promise.get_future();
    client.send(url->origin, std::move(message), [&promise](transport::Client::Result answer) {
        promise.set_value(std::move(answer));
    });
    const auto answer = result.get();
    client.stop();
    threads.stop();
    if (!answer) {
        return std::unexpected(fmt::format("{}: {}", endpoint, answer.error().detail));
    }
    auto token = read_token_answer(answer->status, answer->body, system_clock::now());
    if (!token) {
        return std::unexpected(fmt::format("{} {}", endpoint, token.error()));
    }
    return token;
}

} // namespace

TokenResult read_token_answer(int status, const std::string& body, system_clock::time_point now) {
    const auto answer = nlohmann::json::parse(body, nullptr, false);
    if (status != 200) {
        return std::unexpected(
            one_line(fmt::format("refuses with status {} {} {}", status, text_of(answer, "error"),
                                 text_of(answer, "error_description"))));
    }
    AccessToken token{.value = text_of(answer, "access_token"), .expiry = now};
    if (token.value.empty()) {
        return std::unexpected("answers without an access_token");
    }
    token.expiry += life_of(answer);
    return token;
}

TokenResult fetch_token(const TokenRequest& request) {
    return request.url.starts_with(file_scheme) ? read_file(request.url.substr(file_scheme.size()))
                                                : ask(request);
}

TokenResult TokenSource::get(Clock::time_point now) {
    const unsigned known_failures = failures_;
    const std::lock_guard lock(mutex_);
    if (failures_ != known_failures) {
        return std::unexpected(failure_); // of somebody who asked while this caller waited
    }
    Clock::duration keep_for = (kept_.expiry - fetched_at_) / 2;
    if (is_distrusted_) {
        keep_for = std::min<Clock::duration>(keep_for, distrusted_keeping);
    }
    if (now < fetched_at_ || now >= fetched_at_ + keep_for) {
        if (auto token = fetch_(request_)) {
            kept_ = std::move(*token);
            fetched_at_ = now;
            is_distrusted_ = false;
        } else if (now + seconds(1) >= kept_.expiry) {
            failure_ = token.error();
            ++failures_;
            return token;
        }
    }
    return AccessToken{.value = kept_.value, .expiry = std::min(kept_.expiry, now + reported_life)};
}

} // namespace concordat::kafka
