// One server connection: a coroutine that takes requests, and writes their answers in order.
//
// Threading: the connection's loop, except where a member says "any thread".
// Ownership: Responders hold it, perhaps longer than the loop lives. Its channel ends with serve().
#pragma once

#include "participant-sdk/base/transport/channel.hpp"
#include "participant-sdk/base/transport/server_shared.hpp"

#include <atomic>
#include <mutex>
#include <optional>
#include <utility>

namespace concordat::transport::detail {

// Shared by the thread of a StreamWriter and the connection's.
struct StreamState {
    std::mutex mutex;
    std::shared_ptr<ServerConnection> connection; // until closed
    std::size_t limit_bytes = 0;
    std::string pending;
    bool announced = false; // the connection has been told and has not looked yet
    bool finished = false;  // by the writer
    bool closed = false;    // by the peer or the server
    std::move_only_function<void()> on_closed;
};

class ServerConnection : public std::enable_shared_from_this<ServerConnection> {
public:
    ServerConnection(std::shared_ptr<ServerShared> shared, IoLoop& loop,
                     std::string remote_address);

    void start(Socket socket);
    // Closes as soon as the request in flight, if any, is answered.
    void begin_stop();
    void close_now();

    // Any thread. One of these three follows each call of the handler.
    void respond(Response response);
    void abandon(); // the Responder died without an answer
    std::shared_ptr<StreamState> open_stream(Response head);
    // Any thread. Bytes or the end wait in the stream's state.
    void stream_ready();

    std::atomic<bool> has_hung_up{false}; // see Responder::hang_up_flag()

private:
    using Kind = ProtocolError::Kind;

    // Runs the function on the loop, and lets the coroutine look at what it has changed. False: the
    // loop has ended.
    template <class Function>
    bool tell(Function function);

    static Task<> serve(std::shared_ptr<ServerConnection> self);
    Task<> open_tls();
    // These return false when they have refused the request or closed the connection.
    Task<bool> read_head(std::string_view& head);
    bool accept_head(std::string_view head, RequestParser& parser);
    bool passes_check();
    Task<bool> read_body(RequestParser& parser);

    Task<> take_request();
    void send_answer(Response& response);
    Task<> write_stream(const Response& head);
    bool take_from_stream(std::string& out);
    void end_stream() noexcept;
    Task<> finish_sending();
    Task<> linger();

    bool refuse(Kind kind, int status, std::string_view detail);
    void give_up(); // without an answer, as the peer is too slow
    // Notices the peer's end. A peer that has only ended its side may still wait for an answer.
    [[nodiscard]] bool is_open();
    // The certificate that the client has shown does not count any more: what the client asks for
    // needs a new connection.
    [[nodiscard]] bool is_outdated() const;

    const std::shared_ptr<ServerShared> shared_;
    IoLoop& loop_;
    const std::shared_ptr<Mailbox> mailbox_;
    std::shared_ptr<Channel> channel_;
    const std::string remote_address_;
    std::string peer_identity_;
    std::shared_ptr<const PeerCertificate> peer_certificate_;
    CertificateTerm peer_term_;
    HeldBytes held_;
    bool is_opening_ = false;
    bool stopping_ = false;
    bool close_after_ = false;

    // Of the current request.
    Request request_;
    Framing framing_;
    bool omit_body_ = false; // it was HEAD
    bool only_reads_ = false;
    std::optional<Response> answer_;
    std::string out_;                           // its head, and a small body
    std::shared_ptr<StreamState> event_stream_; // if the answer is its head
};

} // namespace concordat::transport::detail
