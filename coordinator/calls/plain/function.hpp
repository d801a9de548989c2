#pragma once

// The functions "do" and "undo" of a plain service, as an operator registers them
// (docs/guides/plain-services.md).
//
// Threading: pure functions. Errors: complaints with JSON pointers.

#include "coordinator/calls/plain/verdicts.hpp"
#include "coordinator/core/plain_service.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::calls::plain {

/// How a service is asked whether a call has happened.
struct Question {
    std::string path;
    std::optional<std::string> found; ///< pointer into the answer
    std::vector<int> absent;          ///< statuses that say that the call did not happen
};

/// How a service is asked for the outcome of a call that it has accepted.
struct Poll {
    std::string path;               ///< filled from the accepting answer; empty: that of `ask`
    std::optional<Verdict> verdict; ///< nothing: that of the hook
};

struct Function {
    std::string method = "POST";
    std::string path;
    std::optional<std::string> body; ///< a template; nothing: the payload
    bool is_form = false;
    std::string content_type;                   ///< empty: that of JSON, or of a form
    std::map<std::string, std::string> headers; ///< templates
    bool repeats = false;
    std::string key_header;       ///< empty: it needs none
    bool stores_refusals = false; ///< see core::PlainReading
    core::Duration remembers = std::chrono::hours{24};
    core::Duration lingers = std::chrono::minutes{1};
    std::optional<Question> ask;
    std::optional<std::string> result; ///< a template; nothing: the body
    std::string reason;                ///< pointer; empty: none
    Answers answers;
    std::optional<Verdict> hook; ///< nothing: the body has "done", true or false
    Poll poll;
    bool seals = false;         ///< see core::PlainFunction
    bool reads_headers = false; ///< a pointer leads into the headers of an answer

    /// Some answer says that a hook or a poll tells the outcome.
    [[nodiscard]] bool waits() const { return answers.waits(); }
    [[nodiscard]] bool can_be_polled() const { return waits() && (ask || !poll.path.empty()); }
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

} // namespace concordat::calls::plain
