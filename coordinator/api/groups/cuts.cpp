// A cut of all groups (docs/internals/protocols.md, G5). Each group holds its own commits, and the
// caller takes its snapshots while all of them do. The id lists the groups' ids, so no node keeps
// anything about the whole.

#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/all_groups.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <ranges>
#include <utility>

namespace concordat::api::groups {
namespace {

using Cut = nlohmann::json;
constexpr char between_cuts = '.';

/// Empty unless the group has answered with a cut.
Cut cut_in(const transport::Response& answer) {
    Cut cut = Cut::parse(answer.body, nullptr, false);
    return answer.status < 300 && cut.is_object() && cut["cut"].is_string() ? cut : Cut{};
}

transport::Request closing(const Exchange& exchange, std::string_view cut) {
    transport::Request request =
        request_for(exchange, "DELETE", "/v1/cuts/" + transport::percent_encode(cut));
    request.headers.add("Prefer", "wait=0");
    return request;
}

/// Releases the groups that hold, and answers with the first refusal. False: there is none.
bool gives_up(Api& api, const ExchangePtr& exchange, std::vector<transport::Response>& answers) {
    const auto refusal =
        std::ranges::find_if(answers, [](const auto& answer) { return cut_in(answer).empty(); });
    if (refusal == answers.end()) {
        return false;
    }
    for (std::size_t group = 0; group < answers.size() && exchange->request.method == "POST";
         ++group) {
        if (const Cut cut = cut_in(answers[group]); !cut.empty()) {
            send(api, exchange, group, closing(*exchange, cut.value("cut", "")), Delivery::here,
                 [](const transport::Response&) {});
        }
    }
    const auto group = static_cast<std::size_t>(refusal - answers.begin());
    api.answer(*exchange, refusal->status < 300
                              ? wrong_reply()
                              : blamed(std::move(*refusal), exchange->groups->groups[group].name));
    return true;
}

transport::Response opened_together(const std::vector<transport::Response>& answers) {
    std::string id;
    Cut whole{{"sagas", Cut::array()}, {"restored", false}};
    for (const transport::Response& answer : answers) {
        Cut cut = cut_in(answer);
        id += (id.empty() ? "" : std::string(1, between_cuts)) + cut.value("cut", "");
        for (const Cut& saga : cut["sagas"]) {
            whole["sagas"].push_back(saga);
        }
        whole["restored"] = whole["restored"] == true || cut["restored"] == true;
    }
    whole["cut"] = id;
    transport::Response response{.status = 201, .headers = {}, .body = whole.dump()};
    response.headers.add("Location", "/v1/cuts/" + id);
    return response;
}

} // namespace

/// The first group goes first, so that it puts callers in order.
bool open_cuts(Api& api, const ExchangePtr& exchange) {
    send(api, exchange, 0, exchange->request, Delivery::here,
         [self = api.shared_from_this(), exchange](transport::Response first) {
             if (cut_in(first).empty()) {
                 self->answer(*exchange, std::move(first));
                 return;
             }
             send_all(
                 *self, exchange, copies_of(*exchange),
                 [self, exchange, first](auto answers) {
                     answers.front() = first;
                     if (!gives_up(*self, exchange, answers)) {
                         self->answer(*exchange, opened_together(answers));
                     }
                 },
                 1);
         });
    return true;
}

bool close_cuts(Api& api, const ExchangePtr& exchange) {
    std::vector<transport::Request> requests;
    for (const auto cut : std::views::split(exchange->parameter, between_cuts)) {
        requests.push_back(closing(*exchange, std::string_view(cut)));
    }
    if (requests.size() != exchange->groups->groups.size()) {
        api.refuse(*exchange,
                   {.code = ProblemCode::cut_broken,
                    .detail = "it has not held every shard: discard the snapshots, and try again"});
        return true;
    }
    send_all(api, exchange, std::move(requests),
             [self = api.shared_from_this(), exchange](auto answers) {
                 if (gives_up(*self, exchange, answers)) {
                     return;
                 }
                 Cut whole{{"cut", exchange->parameter}, {"held_ms", 0}};
                 for (const transport::Response& answer : answers) {
                     whole["held_ms"] = std::max<Cut>(whole["held_ms"], cut_in(answer)["held_ms"]);
                 }
                 self->answer(*exchange, {.status = 200, .headers = {}, .body = whole.dump()});
             });
    return true;
}

} // namespace concordat::api::groups
