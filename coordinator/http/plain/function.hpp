#pragma once

// The functions "do" and "undo" of a plain service, as an operator registers them
// (docs/sdk/plain-services.md).
//
// Threading: pure functions. Errors: complaints with JSON pointers.

#include "coordinator/core/plain_service.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::http::plain {

/// What a status says.
enum class Meaning : std::uint8_t { done, refused, later, unknown, wait };

/// How a service is asked whether a call has happened.
struct Question {
    std::string path;
    std::string found; ///< pointer into the answer
};

/// How the body that a service posts later says what became of a call.
struct Hook {
    std::string at = "/done"; ///< pointer into it
    std::vector<std::string> done{"true"};
    std::vector<std::string> refused{"false"};
};

struct Function {
    std::string method = "POST";
    std::string path;
    std::optional<std::string> body; ///< a template; nothing: the payload
    bool is_form = false;
    std::map<std::string, std::string> headers; ///< templates
    bool repeats = false;
    std::string key_header; ///< empty: it needs none
    core::Duration remembers = std::chrono::hours{24};
    core::Duration lingers = std::chrono::minutes{1};
    std::optional<Question> ask;
    std::optional<std::string> result; ///< a template; nothing: the body
    std::string reason;                ///< pointer; empty: none
    std::map<int, Meaning> answers;
    Hook hook;

    /// Some status says that the answer comes by a hook.
    [[nodiscard]] bool waits() const;
    /// Its request has a body.
    [[nodiscard]] bool sends_body() const {
        return body || (method != "GET" && method != "DELETE");
    }
};

/// The member "plain" of a registration; `text` is its value.
[[nodiscard]] std::shared_ptr<const core::PlainService> read_service(wire::JsonReader& reader,
                                                                     std::string_view text);
/// Of one that was registered.
[[nodiscard]] Function function_of(const core::PlainFunction& registered);

} // namespace concordat::http::plain
