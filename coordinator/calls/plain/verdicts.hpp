#pragma once

// What a registration says about answers: the meaning of statuses, and of a value in the body.
//
// Threading: pure functions. Errors: complaints with JSON pointers.

#include "participant-sdk/base/wire/json_reader.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace concordat::calls::plain {

/// What an answer says about a call.
enum class Meaning : std::uint8_t { done, refused, later, unknown, wait };

/// The place in a body that tells the outcome of a call, and its values as JSON texts.
struct Verdict {
    std::string at{}; ///< pointer into the body
    std::vector<std::string> done{};
    std::vector<std::string> refused{};
    std::vector<std::string> wait{}; ///< the service still works on the call

    /// `unknown` if no list has this JSON value.
    [[nodiscard]] Meaning meaning_of(std::string_view value) const;
};

/// The member "answers" of a function.
struct Answers {
    using Rule = std::variant<Meaning, Verdict>;
    std::map<int, Rule> statuses;
    std::map<int, Rule> classes; ///< by their first digit
    bool doubts_html = false;    ///< an unlisted 2xx with a page of HTML is unknown

    /// Some answer says that the service has accepted the call and tells the outcome later.
    [[nodiscard]] bool waits() const;
    [[nodiscard]] bool has_verdict() const;
    /// A rule or a verdict says what 202 means.
    [[nodiscard]] bool covers_202() const;
    /// That of the lowest 2xx status, or of the class; null if no 2xx has one.
    [[nodiscard]] const Verdict* verdict_of_success() const;
};

/// 401, 408, 425 and 429 say nothing about what the request asks for.
[[nodiscard]] constexpr bool is_about_delivery(int status) noexcept {
    return status == 401 || status == 408 || status == 425 || status == 429;
}

[[nodiscard]] std::string read_body_pointer(wire::JsonReader& reader);
/// False, and nothing is read, if a verdict has no member `key`.
bool read_verdict_member(wire::JsonReader& reader, std::string_view key, Verdict& verdict);
/// Complains about a value that stands in two lists.
void check_lists_differ(wire::JsonReader& reader, const Verdict& verdict);
[[nodiscard]] Answers read_answers(wire::JsonReader& reader);

} // namespace concordat::calls::plain
