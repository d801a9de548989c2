#include "coordinator/http/plain/warnings.hpp"

#include "coordinator/http/plain/templates.hpp"
#include "coordinator/http/plain/text_templates.hpp"

#include <fmt/format.h>

namespace concordat::http::plain {

std::vector<std::string> warnings_about(const core::PlainService& service) {
    std::vector<std::string> warnings;
    const auto check = [&warnings](std::string_view name, const core::PlainFunction& function) {
        for (const std::string_view member : {"/body", "/headers", "/result"}) {
            const std::string pointer =
                unfilled_pointer_in(find_value(function.text, member).value_or("null"));
            if (!pointer.empty()) {
                warnings.push_back(fmt::format(
                    R"(/plain/{0}{1} has {2} in a plain text, where it stays as it is. )"
                    R"(To fill it in, write {{"$": {{"text": "... {2} ..."}}}})",
                    name, member, pointer));
            }
        }
    };
    check("do", service.action);
    if (service.undo) {
        check("undo", *service.undo);
    }
    return warnings;
}

} // namespace concordat::http::plain
