#pragma once

#include "coordinator/log/peers/peer_codec.hpp"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <cstdint>
#include <string>
#include <vector>

namespace concordat::log::test {

/// A peer that greets whoever dials it, and reads nothing more until it is told to.
class DeafPeer {
public:
    explicit DeafPeer(std::uint16_t port) : listener_(::socket(AF_INET, SOCK_STREAM, 0)) {
        const int yes = 1;
        const int little = 4096;
        ::setsockopt(listener_, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
        const timeval patience{20, 0}; // of accept() and recv()
        ::setsockopt(listener_, SOL_SOCKET, SO_RCVBUF, &little, sizeof little);
        ::setsockopt(listener_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        address.sin_port = htons(port);
        EXPECT_EQ(::bind(listener_, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
        EXPECT_EQ(::listen(listener_, 8), 0);
    }
    ~DeafPeer() {
        for (const int connection : connections_) {
            ::close(connection);
        }
        ::close(listener_);
    }
    DeafPeer(const DeafPeer&) = delete;
    DeafPeer& operator=(const DeafPeer&) = delete;

    void greet_next(const Hello& hello) {
        connections_.push_back(::accept(listener_, nullptr, nullptr));
        std::string bytes;
        encode_frame(hello, bytes);
        EXPECT_EQ(::send(connections_.back(), bytes.data(), bytes.size(), MSG_NOSIGNAL),
                  static_cast<ssize_t>(bytes.size()));
    }

    /// What the last connection brings, up to this kind of message.
    template <class Last>
    std::vector<Message> read_through() {
        std::vector<Message> messages;
        says_leaving = false;
        std::string bytes;
        while (messages.empty() || !std::holds_alternative<Last>(messages.back().body)) {
            const auto header = decode_frame_header(bytes, std::string::npos);
            const std::size_t whole = frame_header_bytes + (header ? header->payload_bytes : 0);
            if (header && bytes.size() >= whole) {
                const auto payload =
                    std::string_view{bytes}.substr(frame_header_bytes, header->payload_bytes);
                auto frame = decode_frame(*header, payload);
                says_leaving = says_leaving || (frame && std::holds_alternative<Leaving>(*frame));
                if (auto* message = frame ? std::get_if<Message>(&*frame) : nullptr) {
                    messages.push_back(std::move(*message));
                }
                bytes.erase(0, whole);
                continue;
            }
            std::string block(1UL << 20, '\0');
            const ssize_t count = ::recv(connections_.back(), block.data(), block.size(), 0);
            if (count <= 0) {
                ADD_FAILURE() << "the connection ended";
                return messages;
            }
            bytes.append(block, 0, static_cast<std::size_t>(count));
        }
        return messages;
    }

    bool says_leaving = false; ///< in what was read last

private:
    int listener_;
    std::vector<int> connections_;
};

} // namespace concordat::log::test
