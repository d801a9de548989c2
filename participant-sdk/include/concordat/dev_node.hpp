#pragma once

// A real coordinator for tests, with any framework: `concordatd --dev` on a free port.
//
//   const auto node = concordat::testing::DevNode::start();
//   ASSERT_TRUE(node) << node.error();
//   auto done = (*node)->client().submit(…);
//
// Ownership: the node stops and deletes its data with this object, or at the latest with this
// process. Threading: every member from any thread.

#include <concordat/client.hpp>
#include <concordat/cxx23.hpp>

#include <map>
#include <memory>
#include <string>

namespace concordat::testing {

struct DevNodeOptions {
    /// The path of concordatd. Empty: the variable CONCORDATD, or else the PATH.
    std::string program{};
    /// Settings of the node, such as "transactions.default_timeout".
    std::map<std::string, std::string> settings{};
};

class DevNode {
public:
    /// Waits until the node is ready. Error: a sentence, and the log of a node that has failed.
    CONCORDAT_OF_CLIENT [[nodiscard]] static std::expected<std::unique_ptr<DevNode>, std::string>
    start(DevNodeOptions options = {});
    ~DevNode();
    DevNode(const DevNode&) = delete;
    DevNode& operator=(const DevNode&) = delete;

    [[nodiscard]] const std::string& url() const noexcept { return url_; }
    [[nodiscard]] Client& client() noexcept { return client_; }
    /// What the node has logged so far.
    [[nodiscard]] std::string log() const;

private:
    class Process;
    DevNode(std::unique_ptr<Process> process, std::string url);

    const std::unique_ptr<Process> process_;
    const std::string url_;
    Client client_;
};

} // namespace concordat::testing
