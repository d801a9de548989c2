#include "coordinator/api/groups/search.hpp"

#include "coordinator/api/api.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <bitset>
#include <utility>

namespace concordat::api::groups {
namespace {

std::optional<core::LookupReply> read_lookup(const transport::Response& answer) {
    try {
        const auto document = nlohmann::json::parse(answer.body);
        const auto found = vocabulary::word_from<core::Known>(document.value("found", ""));
        if (answer.status != 200 || !found) {
            return std::nullopt;
        }
        core::LookupReply reply;
        reply.found = *found;
        reply.xid = core::parse_xid(document.value("xid", "")).value_or(core::Xid{});
        reply.remembers_from = document.value("remembers_from", std::uint32_t{0});
        return reply.remembers_from <= core::max_groups ? std::optional(reply) : std::nullopt;
    } catch (const nlohmann::json::exception&) {
        return std::nullopt;
    }
}

class Search : public std::enable_shared_from_this<Search> {
public:
    Search(Api& api, ExchangePtr exchange, Wanted wanted, std::function<void(const Found&)> done)
        : api_(api.shared_from_this()),
          exchange_(std::move(exchange)),
          list_(exchange_->groups),
          wanted_(std::move(wanted)),
          done_(std::move(done)) {}

    void ask_next() {
        const auto next = std::ranges::find_if(
            wanted_.groups, [this](std::size_t group) { return !asked_.test(group); });
        const bool has_it = found_.as == core::Known::transaction;
        const bool has_asked_all = next == wanted_.groups.end();
        if (!has_it && has_asked_all && failure_) {
            api_->answer(*exchange_, std::move(*failure_));
        } else if (has_it || has_asked_all) {
            done_(found_);
        } else {
            asked_.set(*next);
            send(*api_, exchange_, *next, lookup_at(*next), Delivery::here,
                 [self = shared_from_this(), group = *next](transport::Response answer) {
                     self->take(group, std::move(answer));
                     self->ask_next();
                 });
        }
    }

private:
    [[nodiscard]] transport::Request lookup_at(std::size_t group) const {
        std::string name = "key=" + transport::percent_encode(wanted_.idempotency_key);
        if (const auto& xid = wanted_.xid) {
            name = fmt::format("xids={}", fmt::join(wanted_.is_exact ? std::vector{xid->given}
                                                                     : xids_at(*list_, group, *xid),
                                                    ","));
        }
        transport::Request request =
            request_for(*exchange_, "GET",
                        fmt::format("/v1/groups/lookup?{}&home={}", name, group == wanted_.home));
        request.headers.add("Prefer", "wait=0");
        return request;
    }

    void take(std::size_t group, transport::Response answer) {
        const GroupList::Group& asked = list_->groups[group];
        const auto reply = read_lookup(answer);
        if (!reply) {
            failure_ =
                read_problem(answer)
                    ? blamed(std::move(answer), asked.name)
                    : render({.code = ProblemCode::not_ready,
                              .detail = "group " + asked.name + " gives no answer to a lookup"});
            return;
        }
        if (reply->remembers_from > asked.remembers_from) {
            api_->gateway.submit(core::NoteGroupRequest{asked.id, reply->remembers_from},
                                 [](const core::Reply&) {});
        }
        if (reply->found > found_.as) {
            found_ = {reply->found, group, reply->xid.value()};
        }
    }

    const std::shared_ptr<Api> api_;
    const ExchangePtr exchange_;
    const std::shared_ptr<const GroupList> list_;
    const Wanted wanted_;
    const std::function<void(const Found&)> done_;
    std::bitset<core::max_groups> asked_;
    Found found_;
    std::optional<transport::Response> failure_;
};

} // namespace

void search(Api& api, const ExchangePtr& exchange, Wanted wanted,
            std::function<void(const Found&)> done) {
    std::make_shared<Search>(api, exchange, std::move(wanted), std::move(done))->ask_next();
}

std::optional<std::size_t> group_named_by(const GroupList& list, const Spelling& xid) {
    const auto made = core::parse_server_xid(core::Xid{xid.plain});
    for (std::size_t group = 0; made && group < list.groups.size(); ++group) {
        if (made->group == core::group_number(list.groups[group].id)) {
            return group;
        }
    }
    return xid.named;
}

Wanted wanted_anywhere(const GroupList& list, Spelling xid) {
    Wanted wanted{.groups = {}, .home = Homes(list, xid.stem).current()};
    if (const auto named = group_named_by(list, xid)) {
        wanted.groups.push_back(*named);
    }
    wanted.groups.push_back(wanted.home);
    for (std::size_t group = 0; group < list.groups.size(); ++group) {
        wanted.groups.push_back(group);
    }
    wanted.xid = std::move(xid);
    return wanted;
}

transport::Request with_xid(const Exchange& exchange, const std::string& xid) {
    transport::Request request = exchange.request;
    if (const std::size_t start = exchange.route->pattern.find('{');
        !xid.empty() && start != std::string_view::npos) {
        request.target.replace(start, request.target.find_first_of("/?", start) - start, xid);
    }
    return request;
}

} // namespace concordat::api::groups
