#include "coordinator/http/plain/answers.hpp"

#include "coordinator/http/calls/call_answers.hpp"
#include "coordinator/http/plain/requests.hpp"
#include "coordinator/http/plain/templates.hpp"
#include "participant-sdk/base/transport/retry_after.hpp"
#include "participant-sdk/base/wire/json_value.hpp"

#include <algorithm>
#include <array>

namespace concordat::http::plain {
namespace {

using Heard = core::CallResult;

constexpr std::size_t longest_refusal = 300;

Meaning meaning_of(const Function& function, int status, bool names_time) {
    if (const auto told = function.answers.find(status); told != function.answers.end()) {
        return told->second;
    }
    if (status >= 200 && status < 300) {
        return Meaning::done;
    }
    // A proxy may answer 503 after it has passed the request on.
    if (status == 307 || status == 308 || status == 401 || status == 425 || status == 429 ||
        (status == 503 && names_time && function.repeats)) {
        return Meaning::later;
    }
    const bool is_worked_on = status == 409 && function.repeats; // the first request of this key
    return status >= 400 && status < 500 && status != 408 && !is_worked_on ? Meaning::refused
                                                                           : Meaning::unknown;
}

/// Nothing when the body is no JSON.
std::optional<std::string_view> json_in(std::string_view body) {
    wire::JsonReader reader(body);
    const auto json = reader.raw();
    return reader.finish() ? json : std::nullopt;
}

Values values_of_answer(int status, std::optional<std::string_view> body) {
    Values values{{"status", std::to_string(status)}};
    if (body) {
        values["body"] = *body;
    }
    return values;
}

Heard::Decided done_with(const Function& function, const Values& answer) {
    Heard::Decided done{core::Outcome::committed, {}};
    const Filled result = fill_json(function.result.value_or(R"({"$":"/body"})"), answer);
    const bool fits = result && result->size() <= wire::max_result_bytes;
    if (fits) {
        done.result = *result == "null" ? nullptr : std::make_shared<const std::string>(*result);
    } else if (function.result) {
        done.result = std::unexpected(
            "the call was done, but its \"result\" " +
            (result ? "has " + std::to_string(result->size()) + " bytes, and 16 KiB are allowed"
                    : result.error()) +
            "; answer for the step with the result");
    }
    return done;
}

Heard::Refused refusal_with(const Function& function, std::string what, const Values& answer) {
    const auto found = function.reason.empty() ? std::nullopt : find_value(answer, function.reason);
    if (found) {
        what += ": " + wire::plain_text(text_of_value(*found).value_or(std::string(*found)),
                                        longest_refusal);
    }
    return {std::move(what)};
}

/// What a service posts to its hook, or what a question finds of a call that it has accepted.
Heard::Answer news_in(const Function& function, std::string_view json) {
    const auto state = find_value(json, function.hook.at);
    if (!state) {
        return Heard::Unknown{"the body has nothing at " + function.hook.at};
    }
    const auto is_state = [said = wire::canonical_value(*state)](const std::string& value) {
        return wire::canonical_value(value) == said;
    };
    const Values answer = values_of_answer(200, json);
    if (std::ranges::any_of(function.hook.done, is_state)) {
        return done_with(function, answer);
    }
    if (std::ranges::any_of(function.hook.refused, is_state)) {
        return refusal_with(function, "refused by its hook", answer);
    }
    return Heard::Done{};
}

Heard::Answer answer_to_call(const Function& function, const transport::Response& response) {
    const auto retry_after = transport::retry_after(response.headers);
    const std::string status = "status " + std::to_string(response.status);
    switch (meaning_of(function, response.status, retry_after.has_value())) {
    case Meaning::done:
        return done_with(function, values_of_answer(response.status, json_in(response.body)));
    case Meaning::refused:
        return refusal_with(function, status,
                            values_of_answer(response.status, json_in(response.body)));
    case Meaning::later:
        return Heard::Later{
            retry_after,
            status + (response.status == 401
                          ? ": the service does not accept the headers of this node's file"
                          : "")};
    case Meaning::wait:
        return Heard::Done{};
    case Meaning::unknown:
        break;
    }
    return Heard::Unknown{status + kind_of_body(response)};
}

Heard::Answer answer_to_question(const Function& function, const transport::Response& response) {
    Heard::Decided did_not_happen{core::Outcome::aborted, {}};
    if (response.status == 404) {
        return did_not_happen;
    }
    const auto json = json_in(response.body);
    if (response.status != 200 || !json || !function.ask) {
        const std::string detail = "asked whether the call happened: status " +
                                   std::to_string(response.status) + kind_of_body(response);
        const auto retry_after = transport::retry_after(response.headers);
        return retry_after ? Heard::Answer{Heard::Later{retry_after, detail}}
                           : Heard::Unknown{detail};
    }
    const auto found = find_value(*json, function.ask->found);
    const auto is_empty =
        [value = wire::canonical_value(found.value_or("null"))](std::string_view nothing) {
            return wire::canonical_value(nothing) == value;
        };
    if (!found ||
        std::ranges::any_of(std::array{"null", "false", "0", "[]", "{}", R"("")"}, is_empty)) {
        return did_not_happen;
    }
    return function.waits() ? news_in(function, *found)
                            : done_with(function, values_of_answer(200, found));
}

Heard::Answer answer_of_hook(const core::PlainFunction& registered, const std::string& body) {
    const auto json = json_in(body);
    return json ? news_in(function_of(registered), *json) : Heard::Unknown{"the body is not JSON"};
}

} // namespace

Heard::Answer answer_from(const Function& function, core::Operation operation,
                          const transport::Response& response) {
    return operation == core::Operation::learn ? answer_to_question(function, response)
                                               : answer_to_call(function, response);
}

const core::PlainReading reading{objection_to_payload, answer_of_hook};

} // namespace concordat::http::plain
