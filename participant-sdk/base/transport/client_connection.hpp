// One client connection: a coroutine that connects, and then reads the answer to each request.
//
//   waiting ──▶ connecting ──▶ idle ◀──▶ busy
//      └─────────────┴───────────┴────────┴──▶ closed
//
// Threading: one loop's thread. Ownership: its pool and its coroutine hold it.
#pragma once

#include "participant-sdk/base/transport/channel.hpp"
#include "participant-sdk/base/transport/client_shard.hpp"

#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace concordat::transport::detail {

class ClientConnection : public std::enable_shared_from_this<ClientConnection> {
public:
    ClientConnection(std::shared_ptr<ClientShared> shared, IoLoop& loop,
                     std::shared_ptr<ClientPool> pool);

    void start();
    [[nodiscard]] bool is_waiting_for_address() const noexcept { return state_ == State::waiting; }
    void connect(std::vector<Endpoint> endpoints);
    // Sends on an idle connection. Completes nothing before it returns.
    void begin(Pending pending);
    // Completes the request under way with `stopped`.
    void cancel();
    void cancel_if_abandoned(bool is_pool_full);
    // Closes without a word to the pool.
    void discard();

private:
    enum class State : std::uint8_t { waiting, connecting, idle, busy, closed };
    using Kind = TransportError::Kind;
    // The error is a sentence for people.
    using Opened = std::expected<void, std::string>;

    static Task<> run(std::shared_ptr<ClientConnection> self);
    Task<Opened> open();
    Task<Opened> dial();
    Task<Opened> open_tls();

    Task<> read_answer();
    // These two end the exchange when they do not return `incomplete` or `complete`.
    Reading read_head(std::optional<ResponseParser>& parser);
    Reading read_body(ResponseParser& parser);
    [[nodiscard]] bool has_sound_framing() const;
    [[nodiscard]] bool is_too_old() const;
    void finish(bool is_kept_alive);
    void on_broken(bool has_answer_begun);
    void fail_for_large_body();
    void fail(Kind kind, std::string detail, std::shared_ptr<const Response> head = nullptr);
    void leave_pool();

    const std::shared_ptr<ClientShared> shared_;
    IoLoop& loop_;
    const std::shared_ptr<ClientPool> pool_;
    std::shared_ptr<Channel> channel_; // until the coroutine has ended
    std::vector<Endpoint> endpoints_;  // that have not been connected to

    const Time opened_at_ = Clock::now();
    std::optional<CertificateLife> certificate_;
    State state_ = State::waiting;
    std::size_t exchanges_ = 0;

    Pending pending_;
    Response response_;
    std::size_t interim_answers_ = 0;
};

} // namespace concordat::transport::detail
