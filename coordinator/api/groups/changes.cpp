#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/all_groups.hpp"
#include "coordinator/api/groups/homes.hpp"
#include "coordinator/calls/plain/bodies.hpp"
#include "coordinator/core/transactions/views.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <utility>

namespace concordat::api::groups {
namespace {

bool is_confirmed(const transport::Response& answer) {
    return answer.status < 300;
}

/// Other groups have carried the request out.
transport::Response as_half_done(transport::Response problem) {
    auto document = nlohmann::ordered_json::parse(problem.body, nullptr, false);
    if (document.is_object()) {
        document["effect"] = "unknown";
        document["detail"] = document.value("detail", "") +
                             ". Other shards have carried the request out, so repeat it";
        problem.body = document.dump();
    }
    return problem;
}

/// Each group draws its own secret for a service. Whichever answer is passed on gets them all.
/// If a group confirms without one, a new replica would refuse its calls. It then gets none, so
/// that it stays unready.
void pool_secrets(std::vector<transport::Response>& answers) {
    std::vector<nlohmann::ordered_json> documents;
    auto secrets = nlohmann::ordered_json::array();
    bool is_complete = true;
    for (const transport::Response& answer : answers) {
        const auto& document =
            documents.emplace_back(nlohmann::ordered_json::parse(answer.body, nullptr, false));
        if (const auto own = document.find("secrets"); own != document.end() && own->is_array()) {
            secrets.insert(secrets.end(), own->begin(), own->end());
        } else if (is_confirmed(answer)) {
            is_complete = false;
        }
    }
    for (std::size_t i = 0; i < answers.size() && !secrets.empty(); ++i) {
        if (documents[i].is_object()) {
            documents[i]["secrets"] = secrets;
            if (!is_complete) {
                documents[i].erase("secrets");
            }
            answers[i].body = documents[i].dump();
        }
    }
}

/// Repeats a renewal with the news for the groups that lack it. If that fails, the next one does.
void spread_pause(Api& api, const ExchangePtr& exchange,
                  const std::vector<transport::Response>& answers) {
    const auto has_found_loss = [](const transport::Response& answer) {
        return answer.headers.find(pause_header) ==
               concordat::name_of(core::PauseCause::lost_commits);
    };
    if (std::ranges::none_of(answers, has_found_loss)) {
        return;
    }
    transport::Request news = exchange->request;
    news.headers.set(pause_header, concordat::name_of(core::PauseCause::lost_in_other_group));
    for (std::size_t group = 0; group < answers.size(); ++group) {
        if (is_confirmed(answers[group]) && !answers[group].headers.contains(pause_header)) {
            send(api, exchange, group, news, Delivery::here, [](const transport::Response&) {});
        }
    }
}

} // namespace

bool passes_refusal_on(Api& api, const ExchangePtr& exchange,
                       std::vector<transport::Response>& answers, std::string_view harmless) {
    const bool is_begun = std::ranges::any_of(answers, is_confirmed);
    const auto refusal = std::ranges::find_if(answers, [harmless](const auto& answer) {
        const auto problem = read_problem(answer);
        return !is_confirmed(answer) && !(problem && problem->code == harmless);
    });
    if (refusal == answers.end()) {
        if (!is_begun) {
            api.answer(*exchange, std::move(answers[exchange->groups->own]));
        }
        return !is_begun;
    }
    const auto group = static_cast<std::size_t>(refusal - answers.begin());
    transport::Response problem = blamed(std::move(*refusal), exchange->groups->groups[group].name);
    api.answer(*exchange, is_begun && !exchange->route->changes_nothing()
                              ? as_half_done(std::move(problem))
                              : std::move(problem));
    return true;
}

bool change_all(Api& api, const ExchangePtr& exchange) {
    // What a repetition meets in the groups that have confirmed the first try.
    const std::string_view harmless =
        kind_of(exchange->request.method == "DELETE" ? ProblemCode::participant_not_found
                                                     : ProblemCode::already_exists)
            .name;
    send_all(api, exchange, copies_of(*exchange),
             [self = api.shared_from_this(), exchange, harmless](auto answers) {
                 pool_secrets(answers);
                 spread_pause(*self, exchange, answers);
                 if (!passes_refusal_on(*self, exchange, answers, harmless)) {
                     self->answer(*exchange,
                                  std::move(*std::ranges::find_if(answers, is_confirmed)));
                 }
             });
    return true;
}

bool pass_hook(Api& api, const ExchangePtr& exchange) {
    transport::Request& request = exchange->request;
    if (auto json = calls::plain::json_of_hook(request.body,
                                               request.headers.find("Content-Type").value_or(""))) {
        request.body = std::move(*json);
        request.headers.set("Content-Type", "application/json");
    }
    if (const auto named = spelling_of(*exchange->groups, exchange->parameter).named) {
        relay(api, exchange, *named, request);
        return true;
    }
    send_all(api, exchange, copies_of(*exchange),
             [self = api.shared_from_this(), exchange](auto answers) {
                 if (const auto done = std::ranges::find_if(answers, is_confirmed);
                     done != answers.end()) {
                     self->answer(*exchange, std::move(*done));
                 } else {
                     passes_refusal_on(*self, exchange, answers,
                                       kind_of(ProblemCode::transaction_not_found).name);
                 }
             });
    return true;
}

} // namespace concordat::api::groups
