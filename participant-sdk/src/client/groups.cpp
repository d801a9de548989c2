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

/// Returns whether a transaction only reserves an xid that runs in another group. Such a claim is
/// empty and aborted. Its rare protocol identifies it after the group has dropped its metadata.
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
        return in(client::ranked(groups, key).front(), xid);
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
            const auto is_claim = has_claim(group, route.xid);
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

    ClientResult<bool> has_claim(std::size_t group, const Xid& xid) {
        client::Call call;
        call.method = "GET";
        call.target = "/v1/transactions/" + xid.value();
        call.xid = xid.value();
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
