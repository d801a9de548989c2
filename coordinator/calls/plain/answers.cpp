#include "coordinator/calls/plain/answers.hpp"

#include "coordinator/calls/call_answers.hpp"
#include "coordinator/calls/plain/answer_body.hpp"
#include "coordinator/calls/plain/bodies.hpp"
#include "coordinator/calls/plain/defaults.hpp"
#include "coordinator/calls/plain/paths.hpp"
#include "coordinator/calls/plain/requests.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "participant-sdk/base/transport/retry_after.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/base/wire/json_value.hpp"

#include <algorithm>
#include <array>
#include <expected>

namespace concordat::calls::plain {
namespace {

using core::CallResult;

constexpr std::size_t longest_refusal = 300;
constexpr std::size_t longest_state = 64;

// ----------------------------------------------------------------------------- values of answers

Values values_of_answer(int status, std::optional<std::string_view> body) {
    Values values{{"status", std::to_string(status)}};
    if (body) {
        values["body"] = *body;
    }
    return values;
}

std::string headers_as_json(const transport::Headers& headers) {
    std::string json = "{";
    for (const transport::Header header : headers) {
        json += json.size() == 1 ? "" : ",";
        wire::append_json_string(json, wire::in_lower_case(header.name));
        json += ':';
        wire::append_json_string(json, header.value);
    }
    return json + '}';
}

CallResult::Decided done_with(const Function& function, const Values& answer) {
    CallResult::Decided done{core::Outcome::committed, {}};
    const Filled result = fill_json(function.result.value_or(R"({"$":"/body"})"), answer);
    const bool fits = result && result->size() <= wire::max_result_bytes;
    if (fits) {
        done.result = *result == "null" ? nullptr : std::make_shared<const std::string>(*result);
    } else if (!result && !answer.contains("body") && result.error().contains("at /body") &&
               function.result) {
        done.result = std::unexpected("the call was done, but its answer has no JSON body for "
                                      "\"result\"; answer for the step with the result");
    } else if (function.result) {
        done.result = std::unexpected(
            "the call was done, but its \"result\" " +
            (result ? "has " + std::to_string(result->size()) + " bytes, and 16 KiB are allowed"
                    : result.error()) +
            "; answer for the step with the result");
    }
    return done;
}

CallResult::Refused refusal_with(const Function& function, std::string what, const Values& answer) {
    const auto found = function.reason.empty() ? std::nullopt : find_value(answer, function.reason);
    if (found) {
        what += ": " + wire::plain_text(text_of_value(*found).value_or(std::string(*found)),
                                        longest_refusal);
    }
    return {std::move(what)};
}

bool is_empty_value(std::string_view json) {
    const std::string value = wire::canonical_value(json);
    return std::ranges::any_of(
        std::array{"null", "false", "0", "[]", "{}", R"("")"},
        [&value](std::string_view nothing) { return wire::canonical_value(nothing) == value; });
}

/// The pointers of "result" that lead into the body.
std::vector<std::string> picked_from_body(const Function& function) {
    std::vector<std::string> pointers = pointers_in_json(function.result.value_or("null"));
    std::erase_if(pointers, [](const std::string& each) { return !each.starts_with("/body/"); });
    return pointers;
}

/// The registration shows that the service answers in JSON.
bool expects_json(const Function& function) {
    return function.answers.has_verdict() || !picked_from_body(function).empty();
}

// --------------------------------------------------------------------------------------- verdicts

/// What a verdict finds in a body.
struct State {
    Meaning meaning = Meaning::unknown;
    bool is_there = false;
    std::string text; ///< for messages
};

State state_in(const Verdict& verdict, std::optional<std::string_view> json) {
    const auto value = json ? find_value(*json, verdict.at) : std::nullopt;
    if (!value) {
        return {.text = json ? "the body has nothing at " + verdict.at : "the body is not JSON"};
    }
    const bool is_simple = !value->starts_with('{') && !value->starts_with('[');
    State state{verdict.meaning_of(*value), true,
                (verdict.at.empty() ? "the body" : verdict.at) + " is " +
                    (is_simple ? wire::plain_text(*value, longest_state) : "an object or array")};
    if (state.meaning == Meaning::unknown) {
        state.text += R"(, which is not listed under "done", "refused" or "wait")";
    }
    return state;
}

/// A form has only texts, so the default takes "true" and "false" in both spellings.
Verdict verdict_of_hook(const Function& function) {
    return function.hook.value_or(
        Verdict{.at = "/done", .done = {"true", R"("true")"}, .refused = {"false", R"("false")"}});
}

// -------------------------------------------------------------------------------------- responses

/// Reads one response to a call, a question or a poll.
class ResponseReader {
public:
    ResponseReader(const Function& function, const core::PlainInput& input,
                   const transport::Response& response)
        : function_(function),
          input_(input),
          response_(response),
          status_(response.status),
          json_(json_in(response.body, content_type_of(response))),
          retry_after_(transport::retry_after(response.headers)) {}

    [[nodiscard]] CallResult::Answer answer_to_call(const transport::BaseUrl& base) const {
        const Answers::Rule* rule = listed_rule();
        if (rule == nullptr) {
            return status_ / 100 == 2 ? unlisted_success(base) : unlisted_failure();
        }
        if (const auto* verdict = std::get_if<Verdict>(rule)) {
            return by_verdict(*verdict, base);
        }
        switch (std::get<Meaning>(*rule)) {
        case Meaning::done:
            return listed_as_done();
        case Meaning::refused:
            return listed_as_refused();
        case Meaning::later:
            return later();
        case Meaning::wait:
            return accepted(base);
        case Meaning::unknown:
            break;
        }
        return status_ == 202 ? unknown_acceptance(base) : unknown("");
    }

    [[nodiscard]] CallResult::Answer answer_to_question() const {
        const auto found = found_by_question();
        if (!found) {
            const std::string detail =
                "asked whether the call happened: " + detailed(found.error());
            return retry_after_ && status_ != 200
                       ? CallResult::Answer{CallResult::Later{retry_after_, detail}}
                       : CallResult::Unknown{detail, retry_after_};
        }
        if (!*found) {
            return CallResult::Decided{core::Outcome::aborted, {}};
        }
        const Values answer = values_of_answer(200, *found);
        const Verdict* of_call = function_.answers.verdict_of_success();
        if (!function_.waits() && of_call == nullptr) {
            return done_with(function_, answer);
        }
        // A service keeps a record of what it has refused, too.
        const State state = state_in(function_.waits() ? verdict_of_poll() : *of_call, *found);
        if (state.meaning == Meaning::unknown && !(state.is_there && function_.waits())) {
            return CallResult::Unknown{"asked whether the call happened: " + state.text,
                                       retry_after_};
        }
        return of_job(state, answer);
    }

    /// The service has accepted the call, so no answer says that it did not happen.
    [[nodiscard]] CallResult::Answer answer_to_poll() const {
        const auto failed = [this](const std::string& why) {
            return CallResult::Unknown{"polled: " + detailed(why), retry_after_};
        };
        std::optional<std::string_view> job = json_;
        if (status_ / 100 != 2) {
            return failed("");
        }
        if (!input_.poll_target && status_ != 202) {
            const auto found = found_by_question();
            if (!found || !*found) {
                return failed(found ? "the service does not show the call that it has accepted"
                                    : found.error());
            }
            job = *found;
        }
        const State state = state_in(verdict_of_poll(), job);
        if (state.meaning == Meaning::unknown && (state.is_there || status_ != 202)) {
            return failed(state.text);
        }
        return of_job(state, values_with(job));
    }

private:
    [[nodiscard]] Values values_with(std::optional<std::string_view> body) const {
        Values values = values_of_answer(status_, body);
        if (function_.reads_headers) {
            values["headers"] = headers_as_json(response_.headers);
        }
        return values;
    }

    [[nodiscard]] std::string status_text() const {
        return "status " + std::to_string(status_) + redirect_in(response_);
    }

    [[nodiscard]] std::string detailed(const std::string& why) const {
        return status_text() + kind_of_body(response_) + (why.empty() ? "" : ": " + why);
    }

    [[nodiscard]] std::string advice(std::string_view meaning) const {
        return R"(. If it is the service's own answer, add {")" + std::to_string(status_) +
               R"(": ")" + std::string(meaning) + R"("} to "answers")";
    }

    [[nodiscard]] CallResult::Unknown unknown(const std::string& why) const {
        return {detailed(why), retry_after_};
    }

    [[nodiscard]] CallResult::Later later() const {
        return {retry_after_,
                status_text() +
                    (status_ == 401
                         ? ": the service does not accept the headers of this node's file"
                         : "")};
    }

    [[nodiscard]] CallResult::Refused refused(const std::string& how = {}) const {
        Values answer = values_with(json_);
        if (!json_ && !response_.body.empty() && !is_html_page(response_)) {
            wire::append_json_string(answer["body"],
                                     text_in(response_.body, content_type_of(response_)));
        }
        return refusal_with(function_, status_text() + how, answer);
    }

    /// Gateways answer so when a route is missing or closed, even after passing the call on.
    [[nodiscard]] bool is_usual_of_gateways() const { return status_ == 403 || status_ == 404; }

    /// Gateways answer with HTML or with a line of text. Some answer with no body, but so do many
    /// services.
    [[nodiscard]] bool may_be_page_of_gateway() const {
        return !json_ && (!response_.body.empty() || has_unreadable_body(response_));
    }

    /// The service may still work on this request, or on the first one with its key.
    [[nodiscard]] bool may_be_worked_on() const {
        return function_.repeats && (status_ == 409 || status_ == 425);
    }

    [[nodiscard]] const Answers::Rule* listed_rule() const {
        const Answers& answers = function_.answers;
        if (const auto exact = answers.statuses.find(status_); exact != answers.statuses.end()) {
            return &exact->second;
        }
        const auto whole = answers.classes.find(status_ / 100);
        const bool needs_own_entry =
            is_about_delivery(status_) || may_be_worked_on() || (is_usual_of_gateways() && !json_);
        return whole == answers.classes.end() || needs_own_entry ? nullptr : &whole->second;
    }

    /// A repetition may get another 2xx than the first call, with the same news in its body.
    [[nodiscard]] CallResult::Answer unlisted_success(const transport::BaseUrl& base) const {
        if (const Verdict* verdict = function_.answers.verdict_of_success()) {
            return by_verdict(*verdict, base);
        }
        if (const Verdict of_job = verdict_of_poll();
            function_.waits() && state_in(of_job, json_).is_there) {
            return by_verdict(of_job, base);
        }
        return is_unexpected_page() ? CallResult::Answer{unknown(
                                          "an HTML page may come from a gateway" + advice("done"))}
                                    : done_with(function_, values_with(json_));
    }

    /// A question would take pending work for done, or queued work for a call that did not happen.
    /// So the 202 is logged as an acceptance, unless only retries with a key can follow.
    /// Registrations that 0.9.0 has stored list it as unknown to get that question.
    [[nodiscard]] CallResult::Answer unknown_acceptance(const transport::BaseUrl& base) const {
        if (function_.answers.doubts_html && (function_.ask || !function_.repeats)) {
            return function_.waits() ? accepted(base) : CallResult::Done{};
        }
        return unknown(
            R"(the service may still refuse the work. End this step, and then add )"
            R"({"202": "done"} to "answers", or {"202": "wait"} with a poll or a webhook)");
    }

    [[nodiscard]] CallResult::Answer unlisted_failure() const {
        if (may_be_worked_on()) {
            return unknown("the service may still work on the call" +
                           (status_ == 409 ? std::string(R"(. If it refuses so, add )"
                                                         R"({"409": "refused"} to "answers")")
                                           : ""));
        }
        if (is_about_delivery(status_) && status_ != 408) {
            return later();
        }
        if (status_ == 303 || status_ == 307 ||
            status_ == 308) { // a handler may act, then redirect
            return unknown("redirects are not followed" + advice("done"));
        }
        if (status_ / 100 != 4 || status_ == 408) {
            return unknown("");
        }
        if (is_usual_of_gateways() && !json_) {
            return unknown("a gateway may answer so after passing the call on" + advice("refused"));
        }
        if (input_.follows_unanswered) {
            return unknown("this does not prove that an earlier call had no effect" +
                           advice("refused"));
        }
        return refused();
    }

    /// Registrations that 0.9.0 has stored doubt a page only where they expect JSON.
    [[nodiscard]] bool is_unexpected_page() const {
        return !json_ && is_html_page(response_) &&
               (function_.answers.doubts_html || expects_json(function_) ||
                (input_.is_undo && input_.service &&
                 expects_json(function_of(input_.service->action))));
    }

    [[nodiscard]] CallResult::Answer listed_as_done() const {
        if (status_ == 404 && may_be_page_of_gateway()) {
            return unknown("such a body may come from a gateway, so it does not count as done");
        }
        if (status_ == 404 && input_.follows_unanswered && input_.is_later_run) {
            return unknown(
                "it does not count as done after a refusal, because the path may be wrong");
        }
        if (status_ == 404 && !input_.follows_unanswered) {
            return refused(", which counts as done only after a call without an answer");
        }
        return done_with(function_, values_with(json_));
    }

    [[nodiscard]] CallResult::Answer listed_as_refused() const {
        if (input_.follows_unanswered && is_usual_of_gateways() && may_be_page_of_gateway()) {
            return unknown("such a body may come from a gateway, and an earlier call may have "
                           "had an effect");
        }
        return refused();
    }

    [[nodiscard]] CallResult::Answer by_verdict(const Verdict& verdict,
                                                const transport::BaseUrl& base) const {
        const bool is_empty =
            json_ ? *json_ == "null" : response_.body.empty() && !has_unreadable_body(response_);
        const bool null_is_listed = verdict.meaning_of("null") != Meaning::unknown;
        const State state = is_empty && null_is_listed
                                ? State{verdict.meaning_of("null"), true, "the body is empty"}
                                : state_in(verdict, json_);
        if (state.meaning == Meaning::done) {
            return done_with(function_, values_with(json_));
        }
        if (state.meaning == Meaning::refused) {
            return refused(", " + state.text);
        }
        return state.meaning == Meaning::wait ? accepted(base) : unknown(state.text);
    }

    /// The target keeps {/xid}, {/step} and {/key}: the request of each poll fills them in.
    [[nodiscard]] CallResult::Answer accepted(const transport::BaseUrl& base) const {
        if (function_.poll.path.empty()) {
            return CallResult::Done{nullptr, retry_after_};
        }
        const Values answer = values_with(json_);
        Filled target = fill_address(function_.poll.path, answer, base);
        if (target) {
            target = fill_known_segments(*target, answer, [](std::string_view pointer) {
                return root_of(pointer) == "body" || root_of(pointer) == "headers";
            });
        }
        if (!target || target->size() > transport::max_url_bytes) {
            return unknown(R"(the service has accepted the call, but "poll" )" +
                           (target ? "makes a path of more than 2 KiB" : target.error()));
        }
        return CallResult::Done{std::make_shared<const std::string>(std::move(*target)),
                                retry_after_};
    }

    /// Many services show "done": false while a job runs, so only a hook refuses by that default.
    [[nodiscard]] Verdict verdict_of_poll() const {
        return function_.poll.verdict.value_or(
            function_.hook.value_or(Verdict{.at = "/done", .done = {"true"}}));
    }

    [[nodiscard]] CallResult::Answer of_job(const State& state, const Values& answer) const {
        if (state.meaning == Meaning::done) {
            return done_with(function_, answer);
        }
        if (state.meaning == Meaning::refused) {
            return refusal_with(function_, state.text, answer);
        }
        return CallResult::Done{input_.poll_target, retry_after_};
    }

    /// A part of the body; nothing if the call did not happen. The error says why the answer proves
    /// neither, and may be empty.
    using Found = std::expected<std::optional<std::string_view>, std::string>;

    [[nodiscard]] Found found_by_question() const {
        if (!function_.ask) {
            return std::unexpected("");
        }
        const Question& ask = *function_.ask;
        if (std::ranges::find(ask.absent, status_) != ask.absent.end()) {
            return may_be_page_of_gateway()
                       ? Found{std::unexpect, "such a body may come from a gateway"}
                       : Found{};
        }
        if (status_ == 404 || status_ == 410) {
            return std::unexpected(R"(if the service answers so for a call that did not happen, )"
                                   R"(add "absent": )" +
                                   std::to_string(status_) + R"( to "ask")");
        }
        if (status_ != 200 || !json_) {
            return std::unexpected(status_ == 200 ? "the body is not JSON" : "");
        }
        Found found = found_at(*json_, ask.found.value_or(""));
        if (found && *found && !ask.found && !is_recognised(**found)) {
            return std::unexpected(R"("ask" does not say what shows the call: add "found", such )"
                                   R"(as "/items/0", or "" for the whole body)");
        }
        return found;
    }

    /// A missing member may be a typing error. A missing element of an array is a search without a
    /// match; Go writes such an array as null.
    [[nodiscard]] static Found found_at(std::string_view json, const std::string& pointer) {
        for (std::string_view rest = pointer; !rest.empty();) {
            const std::string_view part = rest.substr(0, 1 + root_of(rest).size());
            rest.remove_prefix(part.size());
            if (const auto inner = find_value(json, part)) {
                json = *inner;
                continue;
            }
            const bool is_index =
                part == "/0" || (part.size() > 1 && part[1] != '0' &&
                                 part.find_first_not_of("0123456789", 1) == std::string_view::npos);
            if (is_index && (json.starts_with('[') || json == "null")) {
                return std::nullopt;
            }
            return std::unexpected("the body has nothing at " +
                                   pointer.substr(0, pointer.size() - rest.size()) +
                                   R"(: check "found")");
        }
        return is_empty_value(json) ? Found{} : Found{json};
    }

    /// Without "found", {"items": []} must not pass for the call. The body is the call's record
    /// only if it has a job's state, or all that "result" picks.
    [[nodiscard]] bool is_recognised(std::string_view json) const {
        if (function_.waits()) {
            return state_in(verdict_of_poll(), json).is_there;
        }
        const std::vector<std::string> picked = picked_from_body(function_);
        const Values answer = values_of_answer(200, json);
        return !picked.empty() && std::ranges::all_of(picked, [&](const std::string& pointer) {
            return !is_empty_value(find_value(answer, pointer).value_or("null"));
        });
    }

    const Function& function_;
    const core::PlainInput& input_;
    const transport::Response& response_;
    const int status_;
    const std::optional<std::string> json_;
    const std::optional<core::Duration> retry_after_;
};

CallResult::Answer answer_of_hook(const core::PlainFunction& registered, const std::string& body) {
    const Function function = function_of(registered);
    const auto json = json_in(body);
    const State state = state_in(verdict_of_hook(function), json);
    if (!state.is_there) {
        return CallResult::Unknown{state.text};
    }
    if (state.meaning == Meaning::done) {
        return done_with(function, values_of_answer(200, json));
    }
    if (state.meaning == Meaning::refused) {
        return refusal_with(function, "refused by its hook", values_of_answer(200, json));
    }
    if (state.meaning == Meaning::wait) {
        return CallResult::Done{};
    }
    return CallResult::Later{std::nullopt, "its hook says: " + state.text};
}

} // namespace

CallResult::Answer answer_from(const Function& function, const core::PlainInput& input,
                               core::Operation operation, const transport::Response& response,
                               const transport::BaseUrl& base) {
    const ResponseReader reader(function, input, response);
    if (operation != core::Operation::learn) {
        return reader.answer_to_call(base);
    }
    return input.polls ? reader.answer_to_poll() : reader.answer_to_question();
}

bool shows_service_is_up(const transport::Response& response) {
    return response.status < 500 || transport::retry_after(response.headers).has_value();
}

constexpr core::PlainReading reading{
    objection_to_payload,
    answer_of_hook,
    result_validation_error,
    [](const core::PlainFunction& function) { return function_of(function).waits(); },
    [](const core::PlainFunction& function) { return function_of(function).stores_refusals; },
    with_defaults};

} // namespace concordat::calls::plain
