#include "coordinator/calls/plain/defaults.hpp"

#include "coordinator/calls/plain/function.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "participant-sdk/base/wire/json_value.hpp"

namespace concordat::calls::plain {
namespace {

/// Edits the text, because a JSON tree would round the numbers of templates.
std::string with_member(std::string_view object, std::string_view member) {
    std::string text(object.substr(0, object.rfind('}')));
    return text.append(text.contains('"') ? "," : "").append(member).append("}");
}

void list_as_unknown(core::PlainFunction& function, const std::string& key) {
    const std::string member = '"' + key + R"(":"unknown")";
    std::string& text = function.text;
    if (const auto answers = find_value(text, "/answers")) {
        text.replace(static_cast<std::size_t>(answers->data() - text.data()), answers->size(),
                     with_member(*answers, member));
    } else {
        text = with_member(text, R"("answers":{)" + member + '}');
    }
    function.digest = wire::digest_of_value(text);
}

void add_defaults(core::PlainFunction& function) {
    const Answers answers = function_of(function).answers;
    if (!answers.covers_202()) {
        list_as_unknown(function, "202");
    }
    if (!answers.doubts_html) {
        list_as_unknown(function, "html");
    }
}

bool has_defaults(const core::PlainService& service) {
    return function_of(service.action).answers.doubts_html;
}

} // namespace

core::PlainService with_defaults(core::PlainService wanted, const core::PlainService* stored) {
    if (stored == nullptr || has_defaults(*stored) || has_defaults(wanted)) {
        add_defaults(wanted.action);
        if (wanted.undo) {
            add_defaults(*wanted.undo);
        }
    }
    return wanted;
}

} // namespace concordat::calls::plain
