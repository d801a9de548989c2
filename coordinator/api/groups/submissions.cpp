#include "coordinator/api/groups/submissions.hpp"

#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/search.hpp"
#include "coordinator/api/transactions/transaction_replies.hpp"

#include <utility>

namespace concordat::api::groups {
namespace {

constexpr const char* key_header = "Idempotency-Key";
// The metadata of claims. Released libraries write the first one too.
constexpr const char* moved_to = "moved_to_group";
constexpr const char* stands_for = "stands_for";

/// Under the xid, or else under the key.
transport::Request claim_of(const Exchange& exchange, const std::string& xid,
                            const std::string& key, const char* name, const std::string& value) {
    transport::Request claim = request_for(
        exchange, xid.empty() ? "POST" : "PUT",
        xid.empty() ? "/v1/transactions" : "/v1/transactions/" + xid,
        std::string(R"({"protocol":"3pc","mode":"interactive","timeout":"1ms","metadata":{")") +
            name + R"(":")" + value + "\"}}");
    if (xid.empty()) {
        claim.headers.add(key_header, key);
    }
    claim.headers.add("Prefer", "wait=5");
    return claim;
}

/// The slow way of a request at its home.
class Admission : public std::enable_shared_from_this<Admission> {
public:
    Admission(Api& api, ExchangePtr exchange, Wanted wanted, bool has_locks)
        : api_(api.shared_from_this()),
          exchange_(std::move(exchange)),
          list_(exchange_->groups),
          wanted_(std::move(wanted)),
          has_locks_(has_locks) {}

    void begin() {
        search(*api_, exchange_, wanted_, [self = shared_from_this()](const Found& found) {
            // A request with locks meets its own claim.
            if (found.as > (self->has_locks_ ? core::Known::claim : core::Known::nothing)) {
                self->deliver(found.group, found.xid);
            } else {
                self->claim_key();
            }
        });
    }

private:
    using Step = void (Admission::*)();

    void claim_key() {
        if (!wanted_.xid || wanted_.idempotency_key.empty()) {
            claim_other_stem();
            return;
        }
        claim(claim_of(*exchange_, {}, wanted_.idempotency_key, stands_for, wanted_.xid->stem),
              Delivery::routed, &Admission::claim_other_stem);
    }

    void claim_other_stem() {
        const std::string other = wanted_.xid ? wanted_.xid->other_stem() : std::string();
        if (!wanted_.xid || other.empty()) {
            claim_for_locks();
            return;
        }
        claim(claim_of(*exchange_, other, {}, stands_for, wanted_.xid->stem), Delivery::routed,
              &Admission::claim_for_locks, other);
    }

    void claim_for_locks() {
        if (!has_locks_ || list_->own == 0) {
            admit();
            return;
        }
        claim(claim_of(*exchange_, xid_at(list_->own), wanted_.idempotency_key, moved_to,
                       list_->groups.front().name),
              Delivery::here, &Admission::admit);
    }

    void admit() {
        const std::size_t group = has_locks_ ? 0 : list_->own;
        deliver(group, xid_at(group));
    }

    /// If a request has the xid `other` already, this one may repeat it.
    void claim(transport::Request claim, Delivery delivery, Step next, std::string other = {}) {
        send(*api_, exchange_, list_->own, std::move(claim), delivery,
             [self = shared_from_this(), next,
              other = std::move(other)](transport::Response answer) {
                 const auto problem = read_problem(answer);
                 if (answer.status < 300) {
                     ((*self).*next)();
                 } else if (!other.empty() && problem &&
                            problem->code == kind_of(ProblemCode::xid_reused).name) {
                     self->deliver(self->list_->own, other, Delivery::routed);
                 } else {
                     self->api_->answer(*self->exchange_, std::move(answer));
                 }
             });
    }

    /// Beside an xid, the key belongs to its claim.
    void deliver(std::size_t group, const std::string& xid, Delivery delivery = Delivery::here) {
        transport::Request request = with_xid(*exchange_, xid);
        if (wanted_.xid) {
            request.headers.remove(key_header);
        }
        relay(*api_, exchange_, group, std::move(request), delivery);
    }

    [[nodiscard]] std::string xid_at(std::size_t group) const {
        return wanted_.xid ? placed(*list_, group, wanted_.xid->stem) : std::string();
    }

    const std::shared_ptr<Api> api_;
    const ExchangePtr exchange_;
    const std::shared_ptr<const GroupList> list_;
    const Wanted wanted_;
    const bool has_locks_;
};

/// A library claims an xid before it uses a group that is being added.
bool is_clients_claim(const GroupList& list, const core::BeginRequest& request) {
    if (request.timeout != core::claim_timeout || !request.xid) {
        return false;
    }
    const auto group = request.metadata.find(moved_to);
    return request.protocol == core::Protocol::three_phase &&
           request.mode == core::Mode::interactive && request.branches.empty() &&
           group != request.metadata.end() && find_group(list, group->second);
}

/// The home does that work now, so the claim is granted and not stored. But a long xid reaches its
/// home as a hash. Only this group can find it, if it ran before there was a list.
void grant_claim(Api& api, const ExchangePtr& exchange, const core::BeginRequest& request) {
    const GroupList& list = *exchange->groups;
    core::TransactionReply granted;
    granted.view.xid = core::Xid{exchange->parameter};
    granted.view.protocol = request.protocol;
    granted.view.mode = request.mode;
    granted.view.metadata = request.metadata;
    granted.view.state = core::TransactionState::aborted;
    granted.view.outcome = core::Outcome::aborted;
    granted.view.reason = core::DecisionReason::deadline_passed;
    search(api, exchange, {{list.own}, list.own, spelling_of(list, exchange->parameter)},
           [self = api.shared_from_this(), exchange, granted](const Found& found) {
               if (found.as == core::Known::transaction) {
                   relay(*self, exchange, found.group, with_xid(*exchange, found.xid));
               } else {
                   self->answer(*exchange, render_progress(granted, Awaited::decision));
               }
           });
}

/// For an xid that has no home: a leader has made it, or its suffix names no group. The request may
/// repeat one that is anywhere.
void repeat_anywhere(Api& api, const ExchangePtr& exchange, const Spelling& xid) {
    search(api, exchange, wanted_anywhere(*exchange->groups, xid),
           [self = api.shared_from_this(), exchange, xid](const Found& found) {
               if (found.xid.empty() && xid.names_stranger) {
                   self->refuse(
                       *exchange,
                       {.code = ProblemCode::not_ready,
                        .detail = "the xid ends with ._ and the name of a shard that is not in the "
                                  "list of the nodes: see concordat group list"});
                   return;
               }
               relay(*self, exchange, found.group,
                     with_xid(*exchange, found.xid.empty() ? xid.plain : found.xid));
           });
}

bool admits_at(Api& api, const ExchangePtr& exchange, std::size_t group) {
    if (group != exchange->groups->own) {
        relay(api, exchange, group, exchange->request);
    }
    return group == exchange->groups->own;
}

/// `wanted` has the name of the request.
bool admits_at_home(Api& api, const ExchangePtr& exchange, core::BeginRequest& request,
                    Wanted wanted) {
    const GroupList& list = *exchange->groups;
    const Homes homes(list, wanted.xid ? wanted.xid->stem : wanted.idempotency_key);
    wanted.home = homes.current();
    if (wanted.home != list.own) {
        relay(api, exchange, wanted.home, exchange->request, Delivery::routed);
        return false;
    }
    wanted.groups = homes.former(list);
    const bool has_other_names =
        wanted.xid && (!wanted.idempotency_key.empty() || !wanted.xid->other_stem().empty() ||
                       (list.groups[list.own].remembers_from == 0 &&
                        xids_at(list, list.own, *wanted.xid).size() > 1));
    if (wanted.groups.empty() && !has_other_names && (request.locks.empty() || list.own == 0)) {
        if (wanted.xid) {
            request.xid = core::Xid{placed(list, list.own, wanted.xid->stem)};
        }
        return true;
    }
    if (!api.gateway.cluster().leader_is_serving) { // which logs what the lookups tell it
        api.forward(exchange);
        return false;
    }
    wanted.groups.insert(wanted.groups.begin(), list.own);
    std::make_shared<Admission>(api, exchange, std::move(wanted), !request.locks.empty())->begin();
    return false;
}

} // namespace

bool admits(Api& api, const ExchangePtr& exchange, core::BeginRequest& request) {
    const GroupList& list = *exchange->groups;
    if (exchange->stays_here) {
        return true;
    }
    const bool has_key = !request.idempotency_key.empty();
    Wanted wanted{.groups = {}, .idempotency_key = request.idempotency_key};
    if (!request.xid) {
        return has_key ? admits_at_home(api, exchange, request, std::move(wanted))
                       : admits_at(api, exchange, request.locks.empty() ? list.own : 0);
    }
    Spelling xid = spelling_of(list, request.xid->value());
    if (xid.names_stranger) {
        repeat_anywhere(api, exchange, xid);
        return false;
    }
    if (request.joined) { // its services know this xid already, and read the group from it
        return admits_at(api, exchange, request.locks.empty() ? xid.named.value_or(0) : 0);
    }
    if (is_clients_claim(list, request)) {
        grant_claim(api, exchange, request);
        return false;
    }
    const core::Xid plain = xid.named ? core::Xid{xid.plain} : *request.xid;
    const bool is_of_key = !core::split_key_xid(plain).request.empty();
    if (core::parse_server_xid(plain) || (is_of_key && (!has_key || xid.named))) {
        repeat_anywhere(api, exchange, xid);
        return false;
    }
    if (!is_of_key) {
        wanted.xid = std::move(xid);
    }
    return admits_at_home(api, exchange, request, std::move(wanted));
}

} // namespace concordat::api::groups
