// Access tokens by the client credentials grant of OAuth 2.0 (RFC 6749, 4.4), or from a file that
// somebody else renews.
//
// Threading: a TokenSource from any thread; get() blocks while it asks, for `token_patience` at
// most, and others wait for the same answer. Errors: a sentence for operators, without secrets.
#pragma once

#include <atomic>
#include <chrono>
#include <expected>
#include <functional>
#include <mutex>
#include <string>
#include <utility>

namespace concordat::kafka {

struct TokenRequest {
    std::string url; // http:// or https://: the token endpoint; file:///…: the token itself
    std::string client_id;
    std::string client_secret;
    std::string scope;      // empty: the endpoint's default
    std::string ca_file;    // whom to trust as the endpoint; empty: whom the system trusts
    std::string extensions; // "name=value,…", for the brokers, beside the token
    std::string form;       // "name=value&…", further fields for the endpoint, URL-encoded

    [[nodiscard]] bool operator==(const TokenRequest&) const = default;
};

struct AccessToken {
    std::string value;
    std::chrono::system_clock::time_point expiry;
};

// How long one attempt to get a token may take.
inline constexpr std::chrono::milliseconds token_patience{5000};

using TokenResult = std::expected<AccessToken, std::string>;
[[nodiscard]] TokenResult fetch_token(const TokenRequest& request);

class TokenSource {
public:
    using Clock = std::chrono::system_clock;
    using Fetch = std::function<TokenResult(const TokenRequest&)>;

    explicit TokenSource(TokenRequest request, Fetch fetch = fetch_token)
        : request_(std::move(request)), fetch_(std::move(fetch)) {}

    // All clients share a token for half its life. While the endpoint is away, the last one is
    // given for as long as brokers take it. The result expires within seconds, because librdkafka
    // asks again only near the expiry, even if brokers refuse the token.
    [[nodiscard]] TokenResult get(Clock::time_point now = Clock::now());
    // Brokers may be refusing the token, so get() replaces it once it is a minute old. Never waits.
    void distrust() noexcept { is_distrusted_ = true; }
    [[nodiscard]] const TokenRequest& request() const noexcept { return request_; }

private:
    const TokenRequest request_;
    const Fetch fetch_;
    std::mutex mutex_;
    AccessToken kept_;
    Clock::time_point fetched_at_;
    std::string failure_;
    std::atomic<unsigned> failures_{0};
    std::atomic<bool> is_distrusted_{false};
};

// The token of an endpoint's answer, which came at `now`.
[[nodiscard]] TokenResult read_token_answer(int status, const std::string& body,
                                            std::chrono::system_clock::time_point now);

} // namespace concordat::kafka
