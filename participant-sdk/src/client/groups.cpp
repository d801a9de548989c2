#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/submitted_xid.hpp"
#include "participant-sdk/src/client/documents.hpp"
#include "participant-sdk/src/client/exchange.hpp"
#include "participant-sdk/src/client/group_list.hpp"

#include <concordat/groups.hpp>

#include <deque>
#include <utility>

namespace concordat {
namespace {

constexpr std::string_view moved_to_group = "moved_to_group";

/// An empty transaction that aborts at once. Its rare protocol identifies it after the group has
/// dropped its metadata.
std::string write_xid_claim(const Group& owner) {
    return client::write_submission({.protocol = Protocol::three_phase,
                                     .timeout = std::chrono::milliseconds{1},
                                     .metadata = {{std::string(moved_to_group), owner.name}}},
                                    client::Mode::interactive);
}

/// Returns whether a transaction is such a claim.
ClientResult<bool> read_is_xid_claim(std::string_view body) {
    const auto status = client::read_transaction(body);
    if (!status) {
        return std::unexpected(status.error());
    }
    std::string protocol;
    std::string mode;
    bool is_marked = false;
    wire::JsonReader reader(body);
    reader.lenient_object([&](std::string_view name) {
        if (name == "protocol" || name == "mode") {
            (name == "mode" ? mode : protocol) = reader.string().value_or("");
        } else if (name == "metadata") {
            reader.lenient_object([&](std::string_view key) {
                is_marked = is_marked || key == moved_to_group;
                reader.raw();
            });
        } else {
            reader.raw();
        }
    });
    const bool is_empty_abort = status->outcome == Outcome::aborted && status->branches.empty();
    return protocol == "3pc" && mode == "interactive" && (is_empty_abort || is_marked);
}

std::unexpected<ClientError> unlisted_group(const Xid& xid) {
    return std::unexpected(ClientError{
        "invalid-request", "the xid " + xid.value() + " names a group that is not in the list",
        Effect::none, false, 0, xid.value()});
}

} // namespace

class Groups::Impl {
public:
    Impl(std::vector<Group> list, const ClientOptions& options)
        : groups(std::move(list)), deadline_(options.deadline) {
        for (const Group& group : groups) {
            clients.emplace_back(client::options_for(group, options));
            exchanges.emplace_back(client::options_for(group, options));
        }
    }

    ClientResult<Route> route(const Xid& xid, std::string_view key) {
        if (const auto named = client::named_by(groups, xid)) {
            return Route{&clients[*named], xid};
        }
        if (!client::group_name_in(xid).empty()) {
            return unlisted_group(xid);
        }
        const std::size_t owner = client::ranked(groups, key).front();
        if (!groups[owner].adding) {
            return in(owner, xid);
        }
        const std::size_t previous = client::established_owner(groups, key);
        Route old = in(previous, xid);
        auto is_claim = ask(previous, "PUT", old.xid, write_xid_claim(groups[owner]));
        if (is_claim) {
            // A group that has aborted the xid after an inquiry answers any body with that abort.
            return *is_claim ? in(owner, xid) : old;
        }
        ClientError& error = is_claim.error();
        if (error.code == "xid-reused" || error.code == "xid-closed") {
            return old;
        }
        error.detail =
            "the group " + groups[previous].name + " has not released the xid: " + error.detail;
        error.effect = Effect::none;
        error.xid = xid.value();
        return std::unexpected(std::move(error));
    }

    ClientResult<Route> find(const Xid& xid, std::string_view key) {
        const auto named = client::named_by(groups, xid);
        if (!named && !client::group_name_in(xid).empty()) {
            return unlisted_group(xid);
        }
        ClientError missing{"transaction-not-found",
                            "no group knows the xid",
                            Effect::none,
                            false,
                            404,
                            xid.value()};
        for (const std::size_t group : named ? std::vector{*named} : client::ranked(groups, key)) {
            Route route = named ? Route{&clients[group], xid} : in(group, xid);
            const auto is_claim = ask(group, "GET", route.xid, {});
            if (!is_claim && is_claim.error().code != "transaction-not-found") {
                return std::unexpected(is_claim.error());
            }
            if (is_claim && !*is_claim) {
                return route;
            }
            if (is_claim) {
                missing = {"outcome-unknown",
                           xid.value() + " has moved to a group that has not got it yet, or is not "
                                         "in the list",
                           Effect::unknown,
                           true,
                           0,
                           xid.value()};
            }
        }
        return std::unexpected(std::move(missing));
    }

    const std::vector<Group> groups;
    std::deque<Client> clients;
    std::deque<client::Exchange> exchanges; ///< a Client does not tell a claim from an abort

private:
    Route in(std::size_t group, const Xid& xid) {
        return {&clients[group], client::placed(groups, group, xid)};
    }

    /// Returns whether the answer describes a claim.
    ClientResult<bool> ask(std::size_t group, const char* method, const Xid& xid,
                           std::string body) {
        client::Call call;
        call.method = method;
        call.target = "/v1/transactions/" + xid.value();
        call.xid = xid.value();
        call.body = std::move(body);
        const auto answer =
            exchanges[group].run(call, std::chrono::steady_clock::now() + deadline_);
        return answer ? read_is_xid_claim(answer->body) : std::unexpected(answer.error());
    }

    const std::chrono::milliseconds deadline_;
};

std::expected<std::unique_ptr<Groups>, std::string> Groups::open(std::vector<Group> groups,
                                                                 const ClientOptions& options) {
    if (std::string wrong = client::check_groups(groups, options); !wrong.empty()) {
        return std::unexpected(std::move(wrong));
    }
    return std::unique_ptr<Groups>(new Groups(std::make_unique<Impl>(std::move(groups), options)));
}

Groups::Groups(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Groups::~Groups() = default;

Client& Groups::first() noexcept {
    return impl_->clients.front();
}

std::string Groups::owner(std::string_view key) const {
    return impl_->groups[client::ranked(impl_->groups, key).front()].name;
}

ClientResult<TransactionStatus> Groups::submit(Submission submission, std::string_view key) {
    if (!submission.locks.empty()) {
        return first().submit(submission);
    }
    const auto chosen = route(wire::xid_to_submit(submission.xid), key);
    if (!chosen) {
        return std::unexpected(chosen.error());
    }
    submission.xid = chosen->xid;
    return chosen->client->submit(submission);
}

ClientResult<Route> Groups::route(const Xid& xid, std::string_view key) {
    return impl_->route(xid, key.empty() ? xid.value() : key);
}

ClientResult<Route> Groups::find(const Xid& xid, std::string_view key) {
    return impl_->find(xid, key.empty() ? xid.value() : key);
}

void Groups::stop() {
    for (Client& client : impl_->clients) {
        client.stop();
    }
    for (client::Exchange& exchange : impl_->exchanges) {
        exchange.stop();
    }
}

} // namespace concordat
