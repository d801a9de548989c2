// The rechecks of all groups as one. Each group checks its own commits.

#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/all_groups.hpp"
#include "coordinator/api/registry/registry_requests.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <tuple>
#include <utility>

namespace concordat::api::groups {
namespace {

using Recheck = nlohmann::json;

/// The result is no better than either.
void add_recheck(Recheck& sum, const Recheck& one) {
    for (const char* count : {"checked", "remaining", "lost_count", "repaired_count"}) {
        if (one.contains(count)) {
            sum[count] = sum.value(count, std::uint64_t{0}) + one.at(count).get<std::uint64_t>();
        }
    }
    for (const Recheck& lost : one.at("lost")) {
        sum.at("lost").push_back(lost);
    }
    if (one.contains("last_error")) {
        sum["last_error"] = one.at("last_error");
    }
    if (sum.at("state") == "none" || one.at("state") == "none") {
        sum["state"] = "none";
        sum.erase("complete_since");
    } else {
        sum["state"] = sum.at("remaining") > 0 ? "running" : "finished";
        sum["complete_since"] = std::max(sum.at("complete_since"), one.at("complete_since"));
    }
    if (sum.at("state") == "finished") {
        sum["reaches_back"] = sum.value("reaches_back", false) && one.value("reaches_back", false);
    } else {
        sum.erase("reaches_back");
    }
}

transport::Response sum_of(const std::vector<transport::Response>& answers) try {
    Recheck sum = Recheck::parse(answers.front().body);
    for (std::size_t group = 1; group < answers.size(); ++group) {
        add_recheck(sum, Recheck::parse(answers[group].body));
    }
    std::ranges::sort(sum.at("lost").get_ref<Recheck::array_t&>(), {}, [](const Recheck& lost) {
        return std::tuple{lost.value("decided_at", ""), lost.value("xid", ""),
                          lost.value("branch", 0)};
    });
    return {.status = answers.front().status, .headers = {}, .body = sum.dump()};
} catch (const Recheck::exception&) {
    return render(
        {.code = ProblemCode::internal_error, .detail = "a shard's recheck is unreadable"});
}

void sum_rechecks(Api& api, const ExchangePtr& exchange, const transport::Request& request) {
    send_all(api, exchange, {exchange->groups->groups.size(), request},
             [self = api.shared_from_this(), exchange](auto answers) {
                 if (!passes_refusal_on(*self, exchange, answers)) {
                     self->answer(*exchange, sum_of(answers));
                 }
             });
}

} // namespace

bool recheck_all(Api& api, const ExchangePtr& exchange) {
    sum_rechecks(api, exchange, exchange->request);
    return true;
}

bool repair_all(Api& api, const ExchangePtr& exchange) {
    const auto repair = decode_repair(exchange->request.body);
    if (!repair) {
        return false;
    }
    // Only one group has lost an xid.
    const std::string_view harmless =
        repair->xid ? kind_of(ProblemCode::nothing_to_settle).name : "";
    send_all(api, exchange, copies_of(*exchange),
             [self = api.shared_from_this(), exchange, harmless](auto answers) {
                 if (!passes_refusal_on(*self, exchange, answers, harmless)) {
                     sum_rechecks(*self, exchange,
                                  request_for(*exchange, "GET",
                                              "/v1/participants/" +
                                                  transport::percent_encode(exchange->parameter) +
                                                  "/recheck"));
                 }
             });
    return true;
}

} // namespace concordat::api::groups
