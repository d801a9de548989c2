#include "coordinator/http/plain/warnings.hpp"

#include "coordinator/http/plain/function.hpp"
#include "coordinator/http/plain/requests.hpp"
#include "coordinator/http/plain/templates.hpp"
#include "coordinator/http/plain/text_templates.hpp"

#include <fmt/format.h>

namespace concordat::http::plain {

namespace {

using Warnings = std::vector<std::string>;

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
    if (function.key_header == "true" || function.key_header == "false") {
        warnings.push_back(fmt::format(
            R"(/plain/{0}/repeats names a header "{1}", so calls are repeated. Write {1} without quotes)",
            name, function.key_header));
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

void check_undo(const Function& action, const Function& undo, Warnings& warnings) {
    if (action.answers.verdict_of_success() != nullptr &&
        undo.answers.verdict_of_success() == nullptr) {
        warnings.emplace_back(
            R"(/plain/undo has no verdict, although "do" has one: every 2xx counts as undone)");
    }
    constexpr std::string_view root = "/result";
    for (const std::string& pointer : pointers_of_requests(undo)) {
        if (action.result && root_of(pointer) == root_of(root) &&
            !may_have(*action.result, std::string_view(pointer).substr(root.size()))) {
            warnings.push_back(fmt::format(
                R"(/plain/undo uses {}, which the "result" of "do" does not have)", pointer));
        }
    }
}

} // namespace

std::vector<std::string> warnings_about(const core::PlainService& service) {
    Warnings warnings;
    const Function action = function_of(service.action);
    check_texts("do", service.action, warnings);
    check_promises("do", action, warnings);
    if (service.undo) {
        const Function undo = function_of(*service.undo);
        check_texts("undo", *service.undo, warnings);
        check_promises("undo", undo, warnings);
        check_undo(action, undo, warnings);
    }
    return warnings;
}

} // namespace concordat::http::plain
