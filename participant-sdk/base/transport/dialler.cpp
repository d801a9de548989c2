#include "participant-sdk/base/transport/dialler.hpp"

#include "participant-sdk/base/transport/descriptors.hpp"

#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>

#include <algorithm>
#include <sstream>
#include <utility>

namespace concordat::transport::detail {

using boost::system::error_code;

std::vector<Endpoint> in_turns(const std::vector<Endpoint>& endpoints) {
    std::vector<Endpoint> first;
    std::vector<Endpoint> second;
    for (const Endpoint& endpoint : endpoints) {
        const bool is_first = endpoint.protocol() == endpoints.front().protocol();
        (is_first ? first : second).push_back(endpoint);
    }
    std::vector<Endpoint> mixed;
    for (std::size_t turn = 0; turn < std::max(first.size(), second.size()); ++turn) {
        if (turn < first.size()) {
            mixed.push_back(first[turn]);
        }
        if (turn < second.size()) {
            mixed.push_back(second[turn]);
        }
    }
    return mixed;
}

Dialler::Dialler(IoLoop& loop, const std::vector<Endpoint>& endpoints, Callback done)
    : loop_(loop), endpoints_(in_turns(endpoints)), done_(std::move(done)) {
    sockets_.reserve(endpoints_.size());
}

void Dialler::start() {
    try_next();
}

void Dialler::try_next() {
    const std::size_t index = sockets_.size();
    const Endpoint& endpoint = endpoints_[index];
    Socket& socket = sockets_.emplace_back(loop_.context().get_executor());
    refusals_.emplace_back("no answer");
    const auto answer = [self = shared_from_this(), index](const error_code& error) {
        self->answered(index, error);
    };
    error_code unopened;
    socket.open(endpoint.protocol(), unopened);
    if (!unopened && is_kept_for_others(socket.native_handle(), DescriptorUse::call)) {
        error_code ignored;
        socket.close(ignored);
        unopened = boost::asio::error::no_descriptors;
    }
    if (unopened) {
        boost::asio::post(loop_.context(), [answer, unopened] { answer(unopened); });
    } else {
        close_on_exec(socket.native_handle());
        socket.async_connect(endpoint, answer);
    }
    next_.cancel();
    if (sockets_.size() < endpoints_.size()) {
        next_.start(head_start, [this] { try_next(); });
    }
}

void Dialler::answered(std::size_t index, const error_code& error) {
    if (!done_) {
        return; // another address was quicker, or nobody waits any more
    }
    if (!error) {
        end(Connection{std::move(sockets_[index]), endpoints_[index]});
        return;
    }
    refusals_[index] = error.message();
    if (++failed_ == endpoints_.size()) {
        end(std::unexpected(trouble()));
    } else if (sockets_.size() < endpoints_.size()) {
        try_next();
    }
}

std::string Dialler::trouble() const {
    constexpr std::size_t most_told = 4;
    std::ostringstream text;
    text << "cannot connect to ";
    for (std::size_t index = 0; index < std::min(refusals_.size(), most_told); ++index) {
        text << (index == 0 ? "" : "; ") << endpoints_[index] << ": " << refusals_[index];
    }
    if (refusals_.size() > most_told) {
        text << "; nor to " << refusals_.size() - most_told << " more addresses";
    }
    return std::move(text).str();
}

void Dialler::end(Result result) {
    Callback done = std::exchange(done_, nullptr);
    cancel();
    done(std::move(result));
}

void Dialler::cancel() {
    const auto self = shared_from_this();
    done_ = nullptr;
    next_.cancel();
    for (Socket& socket : sockets_) {
        error_code ignored;
        socket.close(ignored);
    }
}

} // namespace concordat::transport::detail
