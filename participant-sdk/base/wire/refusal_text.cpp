#include "participant-sdk/base/wire/refusal_text.hpp"

#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/include/concordat/vocabulary.hpp"

namespace concordat::wire {

std::string join_refusal(const RefusalText& refusal) {
    std::string text = refusal.reason.substr(0, refusal.reason.find('\n'));
    std::string_view details;
    if (refusal.details.size() > max_details_bytes) {
        text += " (its details have more than 16384 bytes)";
    } else if (!refusal.details.empty()) {
        JsonReader reader(refusal.details);
        details = reader.raw().value_or("");
        if (!reader.finish()) {
            details = {};
            text += " (its details are not JSON)";
        }
    }
    if (!refusal.code.empty() || !details.empty()) {
        text.append(vocabulary::details_mark);
        append_json_string(text, plain_text(refusal.code, max_code_characters));
        text.append(details.empty() ? "" : R"(, "details": )").append(details).append("}");
    }
    return text;
}

RefusalText split_refusal(std::string_view text) {
    RefusalText refusal{std::string(vocabulary::without_details(text))};
    if (refusal.reason.size() == text.size()) {
        return refusal;
    }
    JsonReader reader(text.substr(refusal.reason.size()));
    reader.lenient_object([&](std::string_view name) {
        if (name == "code") {
            refusal.code = reader.string().value_or("");
        } else {
            refusal.details = reader.raw().value_or("");
        }
    });
    if (!reader.finish()) {
        refusal = {std::string(text)};
    }
    return refusal;
}

} // namespace concordat::wire
