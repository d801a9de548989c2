// The checks of all groups as one report. A finding names its groups, unless all have it.

#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/all_groups.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

namespace concordat::api::groups {
namespace {

using check::Condition;
using check::Guarantee;
using check::Verdict;

struct Seen {
    std::optional<Guarantee> guarantee; ///< nothing for advice
    check::Finding finding;
    std::vector<std::string> groups{};
};

template <class Word>
Word word_in(const nlohmann::json& object, const char* name, Word otherwise) {
    return vocabulary::word_from<Word>(object.at(name).get<std::string>()).value_or(otherwise);
}

check::Finding finding_in(const nlohmann::json& finding) {
    return {word_in(finding, "condition", Condition::no_node_facts),
            word_in(finding, "verdict", Verdict::unknown),
            finding.at("subjects").get<std::vector<std::string>>(), finding.value("cause", ""),
            finding.value("remedy", "")};
}

/// Groups ask a service at different moments, so the ages in their causes may differ.
bool is_same(const Seen& left, const Seen& right) {
    const auto key_of = [](const Seen& one) {
        return std::tie(one.guarantee, one.finding.condition, one.finding.verdict,
                        one.finding.subjects, one.finding.remedy);
    };
    return key_of(left) == key_of(right) &&
           (left.finding.condition == Condition::forgotten_branch ||
            left.finding.cause == right.finding.cause);
}

class JointReport {
public:
    explicit JointReport(std::size_t groups)
        : groups_(groups),
          report_(std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now())) {
    }

    void take(const std::string& group, const transport::Response& answer) try {
        const auto document = nlohmann::json::parse(answer.body);
        if (answer.status != 200) {
            lacks(group, document.value("detail", document.value("title", "")));
            return;
        }
        for (const nlohmann::json& line : document.at("guarantees")) {
            const auto guarantee = word_in(line, "name", Guarantee::one_outcome);
            if (const std::string detail = line.value("detail", ""); !detail.empty()) {
                details_[guarantee][detail].push_back(group);
            }
            for (const nlohmann::json& finding : line.at("findings")) {
                add(group, {guarantee, finding_in(finding)});
            }
        }
        for (const nlohmann::json& advice : document.value("advice", nlohmann::json::array())) {
            add(group, {std::nullopt, finding_in(advice)});
        }
        ++heard_;
    } catch (const nlohmann::json::exception&) {
        lacks(group, "its report is unreadable");
    }

    [[nodiscard]] check::Report finish() && {
        for (Seen& seen : seen_) {
            check::Finding& finding = seen.finding;
            // Each group reports the old branches that it does not know itself.
            if (finding.condition == Condition::forgotten_branch &&
                finding.verdict == Verdict::unknown) {
                if (seen.groups.size() < heard_) {
                    continue;
                }
                finding.verdict = heard_ == groups_ ? Verdict::fails : Verdict::unknown;
            }
            finding.cause = prefix_for(seen.groups) + finding.cause;
            if (seen.guarantee) {
                report_.add(*seen.guarantee, std::move(finding));
            } else {
                report_.advise(finding.condition, std::move(finding.subjects),
                               std::move(finding.cause), std::move(finding.remedy));
            }
        }
        for (const auto& [guarantee, details] : details_) {
            std::string& whole = report_.line(guarantee).detail;
            for (const auto& [detail, groups] : details) {
                whole += (whole.empty() ? "" : ". ") + prefix_for(groups) + detail;
            }
        }
        return std::move(report_);
    }

private:
    void add(const std::string& group, Seen seen) {
        auto same =
            std::ranges::find_if(seen_, [&](const Seen& one) { return is_same(one, seen); });
        if (same == seen_.end()) {
            same = seen_.insert(same, std::move(seen));
        }
        same->groups.push_back(group);
    }

    void lacks(const std::string& group, const std::string& cause) {
        for (const Guarantee guarantee : vocabulary::all<Guarantee>) {
            report_.add(guarantee, {Condition::no_group_facts,
                                    Verdict::unknown,
                                    {"group " + group},
                                    cause,
                                    "See concordat group list"});
        }
    }

    [[nodiscard]] std::string prefix_for(const std::vector<std::string>& groups) const {
        return groups.size() == groups_ ? "" : fmt::format("group {}: ", fmt::join(groups, ", "));
    }

    std::size_t groups_;
    std::size_t heard_ = 0;
    check::Report report_;
    std::vector<Seen> seen_;
    std::map<Guarantee, std::map<std::string, std::vector<std::string>>> details_;
};

} // namespace

bool check_all(Api& api, const ExchangePtr& exchange) {
    check::Accepted accepted;
    const auto parameters = transport::parse_query(exchange->request.query());
    for (const auto& [name, value] : parameters.value_or(transport::QueryParameters{})) {
        auto names = check::parse_accepted(value);
        if (name != "accept" || !names || parameters->size() > 1) {
            return false; // the handler complains
        }
        accepted = std::move(*names);
    }
    if (!parameters) {
        return false;
    }
    exchange->request.headers.set("Prefer", "wait=2");
    send_all(api, exchange, copies_of(*exchange),
             [self = api.shared_from_this(), exchange, accepted](const auto& answers) {
                 JointReport joint(answers.size());
                 for (std::size_t group = 0; group < answers.size(); ++group) {
                     joint.take(exchange->groups->groups[group].name, answers[group]);
                 }
                 check::Report report = std::move(joint).finish();
                 report.accept(accepted);
                 self->answer(*exchange, {.status = 200, .headers = {}, .body = report.json()});
             });
    return true;
}

} // namespace concordat::api::groups
