#include "coordinator/cli/check/contract_answers.hpp"

#include <algorithm>

namespace concordat::cli {
namespace {

bool fits(const Json& value, const Json& wanted) {
    if (wanted.is_null()) {
        return value.is_null();
    }
    if (wanted == "*") {
        return value.is_string() && !value.get_ref<const std::string&>().empty();
    }
    if (wanted.is_array()) {
        return std::ranges::find(wanted, value) != wanted.end();
    }
    return value == wanted;
}

bool fits_all(const ContractAnswer& answer, const Json& wanted) {
    return std::ranges::all_of(wanted.items(), [&answer](const auto& member) {
        const std::string& name = member.key();
        if (name == "status") {
            return fits(answer.status, member.value());
        }
        const auto found = answer.body.find(name == "body_status" ? "status" : name);
        return fits(found == answer.body.end() ? Json() : *found, member.value());
    });
}

} // namespace

bool is_right(const ContractAnswer& answer, const Json& right) {
    return std::ranges::any_of(
        right, [&answer](const Json& alternative) { return fits_all(answer, alternative); });
}

bool lacks_secret(const ContractAnswer& answer) {
    return answer.status == 401 || (answer.status == 503 && answer.text.contains("secret"));
}

bool lacks_metadata(const ContractAnswer& answer) {
    return answer.status == 503 && cell(answer.body, "reason").contains("--metadata-keys");
}

std::string refusal_of_yes(const ContractAnswer& answer) {
    return "the payload of --yes is refused: " + cell(answer.body, "reason") +
           ". It must name work that succeeds; $id in it becomes a new name each time";
}

} // namespace concordat::cli
