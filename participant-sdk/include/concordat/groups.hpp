#pragma once

// Several groups of coordinators as one. docs/guides/groups.md has the rules.
// Sharding is beta: see docs/reference/stability.md.
//
//   auto groups = concordat::Groups::open({{"a", {"http://a1:8700"}}, {"b", {"http://b1:8700"}}});
//   auto done = (*groups)->submit({.branches = {{"orders", R"({"sku":"a"})"}}});
//
// A key, such as a tenant, chooses the group to ask. An empty key stands for the xid.
// Nodes that have a list of groups pass the request on to its home, whatever the key.
//
// Threading: every member from any thread; calls block. Errors: ClientError, with its effect.

#include <concordat/client.hpp>
#include <concordat/cxx23.hpp>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace concordat {

struct Group {
    /// `[a-z0-9-]{1,16}`. It decides which keys the group gets, so it must never change.
    std::string name{};
    std::vector<std::string> coordinators{}; ///< base URLs
};

/// The client of a transaction's group, and the xid to pass to that client.
struct Route {
    Client* client; ///< never null. It belongs to the Groups
    Xid xid;
};

class Groups {
public:
    /// Each group gets a client with `options`, which name no coordinators. Error: a sentence.
    CONCORDAT_OF_CLIENT [[nodiscard]] static std::expected<std::unique_ptr<Groups>, std::string>
    open(std::vector<Group> groups, const ClientOptions& options = {});
    ~Groups();
    Groups(const Groups&) = delete;
    Groups& operator=(const Groups&) = delete;

    /// The client of the first group, which has all locks.
    [[nodiscard]] Client& first() noexcept;
    /// The name of the group that gets new transactions with this key.
    [[nodiscard]] std::string owner(std::string_view key) const;

    /// Client::submit() at the xid's group. Without an xid it first chooses a random one. A
    /// transaction with locks goes to the first group.
    [[nodiscard]] ClientResult<TransactionStatus> submit(Submission submission,
                                                         std::string_view key = {});
    /// The client and the xid with which to begin or repeat a transaction. An error has no effect.
    [[nodiscard]] ClientResult<Route> route(const Xid& xid, std::string_view key = {});
    /// The route of an existing transaction. It only reads. The errors are those of Client::get(),
    /// and "outcome-unknown" for a transaction that has moved and is not found.
    [[nodiscard]] ClientResult<Route> find(const Xid& xid, std::string_view key = {});

    /// Client::stop() for all groups.
    void stop();

private:
    class Impl;
    explicit Groups(std::unique_ptr<Impl> impl);
    std::unique_ptr<Impl> impl_;
};

} // namespace concordat
