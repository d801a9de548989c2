#include "coordinator/api/check/report.hpp"

#include "coordinator/api/reply_text.hpp"
#include "participant-sdk/base/wire/characters.hpp"

#include <algorithm>

namespace concordat::api::check {
namespace {

void append_finding(std::string& out, const Finding& finding) {
    wire::ObjectWriter writer(out);
    writer.text("condition", vocabulary::name_of(finding.condition));
    writer.text("verdict", vocabulary::name_of(finding.verdict));
    append_list(out, writer, "subjects", finding.subjects,
                [&out](const std::string& subject) { wire::append_json_string(out, subject); });
    writer.text("cause", finding.cause);
    writer.text("remedy", finding.remedy);
    writer.end();
}

void merge_finding(std::vector<Finding>& findings, Finding finding) {
    const auto same = std::ranges::find_if(findings, [&finding](const Finding& other) {
        return other.condition == finding.condition && other.cause == finding.cause &&
               other.remedy == finding.remedy;
    });
    if (same == findings.end()) {
        findings.push_back(std::move(finding));
    } else {
        same->subjects.insert(same->subjects.end(), finding.subjects.begin(),
                              finding.subjects.end());
    }
}

} // namespace

std::expected<Accepted, std::string> parse_accepted(std::string_view names) {
    constexpr std::string_view separators = ", \t";
    constexpr std::size_t longest_name = 40;
    Accepted accepted;
    while (!names.empty()) {
        const std::string_view name = names.substr(0, names.find_first_of(separators));
        names.remove_prefix(std::min(names.size(), name.size() + 1));
        if (vocabulary::word_from<Guarantee>(name) || vocabulary::word_from<Condition>(name)) {
            accepted.emplace(name);
        } else if (!name.empty()) {
            return std::unexpected("has '" + wire::plain_text(name, longest_name) +
                                   "', which is no guarantee or condition of concordat check");
        }
    }
    return accepted;
}

Verdict Line::verdict() const {
    return findings.empty() ? Verdict::holds
                            : std::ranges::max(findings, {}, &Finding::verdict).verdict;
}

std::set<std::pair<Condition, std::string>> Line::named() const {
    std::set<std::pair<Condition, std::string>> all;
    for (const Finding& finding : findings) {
        for (const std::string& subject : finding.subjects) {
            if (finding.verdict > Verdict::accepted) {
                all.emplace(finding.condition, subject);
            }
        }
    }
    return all;
}

void Report::add(Guarantee guarantee, Finding finding) {
    merge_finding(line(guarantee).findings, std::move(finding));
}

void Report::advise(Condition condition, std::vector<std::string> subjects, std::string cause,
                    std::string remedy) {
    merge_finding(advice_, {condition, Verdict::holds, std::move(subjects), std::move(cause),
                            std::move(remedy)});
}

void Report::accept(const Accepted& names) {
    std::erase_if(advice_, [&names](const Finding& one) {
        return names.contains(vocabulary::name_of(one.condition));
    });
    for (const Guarantee guarantee : vocabulary::all<Guarantee>) {
        for (Finding& finding : line(guarantee).findings) {
            if (names.contains(vocabulary::name_of(guarantee)) ||
                names.contains(vocabulary::name_of(finding.condition))) {
                finding.verdict = Verdict::accepted;
            }
        }
    }
}

Line& Report::line(Guarantee guarantee) {
    return lines_.at(static_cast<std::size_t>(guarantee));
}

const Line& Report::line(Guarantee guarantee) const {
    return lines_.at(static_cast<std::size_t>(guarantee));
}

Verdict Report::verdict() const {
    Verdict worst = Verdict::holds;
    for (const Line& one : lines_) {
        worst = std::max(worst, one.verdict());
    }
    return worst;
}

std::string Report::json() const {
    std::string out;
    wire::ObjectWriter writer(out);
    writer.text("verdict", vocabulary::name_of(verdict()));
    writer.key("checked_at");
    append_time(out, checked_at);
    append_list(out, writer, "guarantees", vocabulary::all<Guarantee>, [&](Guarantee guarantee) {
        const Line& one = line(guarantee);
        wire::ObjectWriter item(out);
        item.text("name", vocabulary::name_of(guarantee));
        item.text("verdict", vocabulary::name_of(one.verdict()));
        if (!one.detail.empty()) {
            item.text("detail", one.detail);
        }
        append_list(out, item, "findings", one.findings,
                    [&out](const Finding& finding) { append_finding(out, finding); });
        item.end();
    });
    append_list(out, writer, "advice", advice_,
                [&out](const Finding& one) { append_finding(out, one); });
    writer.end();
    return out;
}

} // namespace concordat::api::check
