// One client connection as a state machine with callbacks.
//
//   waiting ──▶ connecting ──▶ idle ◀──▶ busy
//      └─────────────┴───────────┴────────┴──▶ closed
//
// One read is always pending: on an idle connection it sees the peer's end (or bytes nobody asked
// for) at once, and on a busy one the answer comes without another system call.
#pragma once

#include "participant-sdk/base/transport/client_shard.hpp"
#include "participant-sdk/base/transport/dialler.hpp"
#include "participant-sdk/base/transport/head_scanner.hpp"
#include "participant-sdk/base/transport/message_parser.hpp"
#include "participant-sdk/base/transport/stream.hpp"

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace concordat::transport::detail {

class ClientConnection final : public PooledConnection,
                               public Timed,
                               public std::enable_shared_from_this<ClientConnection> {
public:
    ClientConnection(std::shared_ptr<ClientShared> shared, IoLoop& loop,
                     std::shared_ptr<ClientPool> pool);
    ~ClientConnection() override;

    void start();
    void connect(std::vector<Endpoint> endpoints) override;
    void begin(Pending pending) override;
    void cancel() override;
    void cancel_if_abandoned(bool is_pool_full) override;
    void discard() override;
    [[nodiscard]] bool is_waiting_for_address() const noexcept override {
        return state_ == State::waiting;
    }
    void on_deadline(Time now) override;

private:
    enum class State : std::uint8_t { waiting, connecting, idle, busy, closed };
    using Kind = TransportError::Kind;

    void dial();
    void dialled(Dialler::Result result);
    void open_tls();
    void ready();
    void connect_failed(std::string detail);
    void read();
    void on_read(std::size_t bytes, const boost::system::error_code& error);
    void flush();
    bool flush_at_once();
    void stop_sending(const boost::system::error_code& error);
    void parse();
    bool parse_head();
    bool parse_body();
    [[nodiscard]] bool has_sound_framing() const;
    void on_broken(const boost::system::error_code& cause);
    [[nodiscard]] bool is_too_old() const;
    void finish();
    void fail_for_large_body();
    void fail(Kind kind, std::string detail, std::shared_ptr<const Response> head = nullptr);
    void close();

    [[nodiscard]] std::string_view unread() const noexcept {
        return {in_.get() + in_begin_, in_end_ - in_begin_};
    }
    [[nodiscard]] std::array<boost::asio::const_buffer, 2> unsent() const noexcept;
    [[nodiscard]] std::size_t request_size() const noexcept {
        return pending_.head.size() + pending_.body.size();
    }

    const std::shared_ptr<ClientShared> shared_;
    IoLoop& loop_;
    std::shared_ptr<ClientPool> pool_; // until closed
    std::optional<Stream> stream_;
    std::vector<Endpoint> endpoints_;  // that have not been connected to
    std::shared_ptr<Dialler> dialler_; // while connecting

    const Time opened_at_ = Clock::now();
    std::optional<CertificateLife> certificate_;
    State state_ = State::waiting;
    bool read_pending_ = false;
    bool write_pending_ = false;
    bool reused_ = false;       // this exchange is not the connection's first
    bool answer_begun_ = false; // any byte of it has come
    std::size_t exchanges_ = 0;
    std::size_t interim_answers_ = 0;

    const std::size_t in_capacity_;
    const std::unique_ptr<char[]> in_;
    std::size_t in_begin_ = 0;
    std::size_t in_end_ = 0;

    Pending pending_;
    std::size_t sent_ = 0;
    std::string send_failure_;
    HeadScanner scanner_;
    Response response_;
    std::optional<ResponseParser> parser_;
};

} // namespace concordat::transport::detail
