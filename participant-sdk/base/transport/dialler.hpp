// Connects to one of the addresses of a name.
//
// An address that is silent costs a quarter of a second: then the next one is tried beside it, and
// the first that answers is taken (RFC 8305). IPv6 and IPv4 take turns, for mostly a whole family
// cannot be reached.
//
// Threading: one loop's thread. Ownership: it keeps itself alive until it has called back or was
// cancelled. The function runs at most once, and never inside start().
#pragma once

#include "participant-sdk/base/transport/io_loop.hpp"
#include "participant-sdk/base/transport/timer.hpp"

#include <boost/system/error_code.hpp>

#include <chrono>
#include <cstddef>
#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace concordat::transport::detail {

class Dialler : public std::enable_shared_from_this<Dialler> {
public:
    struct Connection {
        Socket socket;
        Endpoint endpoint;
    };
    // Or trouble().
    using Result = std::expected<Connection, std::string>;
    using Callback = std::move_only_function<void(Result)>;

    static constexpr std::chrono::milliseconds head_start{250};

    Dialler(IoLoop& loop, const std::vector<Endpoint>& endpoints, Callback done);

    void start();
    void cancel();
    // For people: each address that was tried, and why it could not be reached.
    [[nodiscard]] std::string trouble() const;

private:
    void try_next();
    void answered(std::size_t index, const boost::system::error_code& error);
    void end(Result result);

    IoLoop& loop_;
    Timer next_{loop_};
    const std::vector<Endpoint> endpoints_;
    std::vector<Socket> sockets_;       // one for each address that was tried; they do not move
    std::vector<std::string> refusals_; // of the same
    std::size_t failed_ = 0;
    Callback done_;
};

// As they came, but IPv6 and IPv4 in turns.
[[nodiscard]] std::vector<Endpoint> in_turns(const std::vector<Endpoint>& endpoints);

} // namespace concordat::transport::detail
