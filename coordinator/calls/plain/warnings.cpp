#include "coordinator/calls/plain/warnings.hpp"

#include "coordinator/calls/plain/function.hpp"
#include "coordinator/calls/plain/requests.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "coordinator/calls/plain/text_templates.hpp"
#include "participant-sdk/base/wire/characters.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace concordat::calls::plain {

namespace {

using Warnings = std::vector<std::string>;
using Mistakes = std::vector<wire::Complaint>;

void check_texts(std::string_view name, const core::PlainFunction& function, Warnings& warnings) {
    for (const std::string_view member : {"/body", "/headers", "/result"}) {
        const std::string pointer =
            unfilled_pointer_in(find_value(function.text, member).value_or("null"));
        if (!pointer.empty()) {
            warnings.push_back(
                fmt::format(R"(/plain/{0}{1} has {2} in a plain text, where it stays as it is. )"
                            R"(To fill it in, write {{"$": {{"text": "... {2} ..."}}}})",
                            name, member, pointer));
        }
    }
}

void check_promises(std::string_view name, const Function& function, Warnings& warnings) {
    if (function.key_header == "true") {
        warnings.push_back(fmt::format(
            R"(/plain/{}/repeats names a header "true". Write true without quotes)", name));
    }
    for (const auto& [status, rule] : function.answers.statuses) {
        const auto* meaning = std::get_if<Meaning>(&rule);
        if (status >= 500 && meaning != nullptr && *meaning == Meaning::later) {
            warnings.push_back(fmt::format(
                R"(/plain/{}/answers/{} says that nothing was done, but a gateway may answer so after the call had its effect)",
                name, status));
        }
    }
    if (const Verdict* verdict = function.answers.verdict_of_success();
        verdict != nullptr && verdict->at.starts_with("/body/")) {
        warnings.push_back(fmt::format(
            R"(/plain/{}/answers has an "at" that begins with /body. It points into the body already)",
            name));
    }
    if (function.result && function.result->contains(R"("/body)") &&
        pointers_in_json(*function.result).empty()) {
        warnings.push_back(fmt::format(
            R"(/plain/{}/result has only plain texts. To pick a value, write {{"$": "/body/id"}})",
            name));
    }
}

/// A value in the result's template may have any members.
bool may_have(std::string_view result, std::string_view pointer) {
    while (!pointer.empty() && !find_value(result, "/$")) {
        const std::string_view part = pointer.substr(0, 1 + root_of(pointer).size());
        const auto inner = find_value(result, part);
        if (!inner) {
            return false;
        }
        result = *inner;
        pointer.remove_prefix(part.size());
    }
    return true;
}

void check_repeats(std::string_view name, const Function& function, Mistakes& mistakes) {
    if (wire::in_lower_case(function.key_header) == "false") {
        mistakes.push_back(
            {wire::Complaint::Place::body, fmt::format("/plain/{}/repeats", name),
             "names a header, so calls are repeated and can take effect twice. Write false "
             "without quotes"});
    }
}

bool says_what_success_is(const Answers& answers) {
    const auto lists_done = [](const auto& entry) {
        const auto* meaning = std::get_if<Meaning>(&entry.second);
        return entry.first / 100 == 2 && meaning != nullptr && *meaning == Meaning::done;
    };
    return answers.verdict_of_success() != nullptr || answers.waits() ||
           answers.classes.contains(2) || std::ranges::any_of(answers.statuses, lists_done);
}

void check_undo(const Function& action, const Function& undo, Mistakes& mistakes) {
    if (action.answers.verdict_of_success() != nullptr && !says_what_success_is(undo.answers)) {
        mistakes.push_back(
            {wire::Complaint::Place::body, "/plain/undo",
             R"(has no verdict, although "do" has one, so a refusal with 200 counts as undone. )"
             R"(Give it a verdict, or add {"200": "done"} to its "answers" if its status tells the outcome)"});
    }
    constexpr std::string_view root = "/result";
    for (const std::string& pointer : pointers_of_requests(undo)) {
        if (action.result && root_of(pointer) == root_of(root) &&
            !may_have(*action.result, std::string_view(pointer).substr(root.size()))) {
            mistakes.push_back(
                {wire::Complaint::Place::body, "/plain/undo",
                 fmt::format(R"(uses {}, which the "result" of "do" does not have. Add it there)",
                             pointer)});
        }
    }
}

} // namespace

std::vector<wire::Complaint> mistakes_in(const core::PlainService& service) {
    Mistakes mistakes;
    const Function action = function_of(service.action);
    check_repeats("do", action, mistakes);
    if (service.undo) {
        const Function undo = function_of(*service.undo);
        check_repeats("undo", undo, mistakes);
        check_undo(action, undo, mistakes);
    }
    return mistakes;
}

std::vector<std::string> warnings_about(const core::PlainService& service) {
    Warnings warnings;
    for (const wire::Complaint& mistake : mistakes_in(service)) {
        warnings.push_back(mistake.where + ' ' + mistake.detail);
    }
    if (!service.action.has_result) {
        warnings.emplace_back(
            R"(/plain/do has no "result", so the cluster keeps each whole answer, with any personal data in it. Name the values that you need, or write "result": {})");
    }
    check_texts("do", service.action, warnings);
    check_promises("do", function_of(service.action), warnings);
    if (service.undo) {
        check_texts("undo", *service.undo, warnings);
        check_promises("undo", function_of(*service.undo), warnings);
    }
    return warnings;
}

} // namespace concordat::calls::plain
