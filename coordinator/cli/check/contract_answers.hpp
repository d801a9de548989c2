#pragma once

// What a participant answered, and whether it is one of the answers that are right.
//
// Threading: pure functions.

#include "coordinator/cli/json_members.hpp"

#include <string>

namespace concordat::cli {

struct ContractAnswer {
    int status = 0; ///< 0: none came
    Json body = Json::object();
    std::string text;     ///< for people: the body, or why no answer came
    std::string result{}; ///< raw JSON text; empty: none
    /// Why a coordinator cannot use what the answer says of a step; empty when it can.
    std::string breach{};
};

/// `right` is a list of alternatives. Each names members: a value that must be there, a list of
/// which one must be, "*" for any text, null for none. `body_status` is the member `status`.
[[nodiscard]] bool is_right(const ContractAnswer& answer, const Json& right);

/// A service answers 503 while it has no secret, or gets none of its metadata, and says so.
[[nodiscard]] bool lacks_secret(const ContractAnswer& answer);
[[nodiscard]] bool lacks_metadata(const ContractAnswer& answer);
[[nodiscard]] std::string refusal_of_yes(const ContractAnswer& answer);

} // namespace concordat::cli
