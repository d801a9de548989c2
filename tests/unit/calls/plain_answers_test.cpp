// What the answers of plain services mean, and what templates make of values.

#include "coordinator/calls/plain/answers.hpp"
#include "coordinator/calls/plain/bodies.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "coordinator/calls/plain/warnings.hpp"

#include <gtest/gtest.h>

namespace concordat::calls::plain {
namespace {

Function function_with(const std::string& members) {
    core::PlainFunction registered;
    registered.text = R"({"path":"/do")" + members + "}";
    return function_of(registered);
}

/// The request that an answer belongs to.
enum class Sent : std::uint8_t { first, repeated, question, poll, poll_by_question };

struct Row {
    Sent sent;
    int status;
    std::string body;
    std::string expected; ///< the meaning; after '|', a part of the message
    std::vector<transport::Header> headers{};
};

/// "done 7", "refused", …, and the message.
std::pair<std::string, std::string> words_for(const core::CallResult::Answer& answer) {
    using Result = core::CallResult;
    const auto pause = [](std::optional<core::Duration> time) {
        return time ? " for " + std::to_string(*time / std::chrono::seconds{1}) + "s" : "";
    };
    if (const auto* decided = std::get_if<Result::Decided>(&answer)) {
        if (!decided->result) {
            return {"done without result", decided->result.error()};
        }
        return {decided->outcome == core::Outcome::aborted ? "did not happen"
                : *decided->result                         ? "done " + **decided->result
                                                           : "done",
                ""};
    }
    if (const auto* refused = std::get_if<Result::Refused>(&answer)) {
        return {"refused", refused->reason};
    }
    if (const auto* later = std::get_if<Result::Later>(&answer)) {
        return {"later" + pause(later->retry_after), later->detail};
    }
    if (const auto* done = std::get_if<Result::Done>(&answer)) {
        return {"waits" + (done->poll_target ? " at " + *done->poll_target : "") +
                    pause(done->retry_after),
                ""};
    }
    const auto& unknown = std::get<Result::Unknown>(answer);
    return {"unknown" + pause(unknown.retry_after), unknown.detail};
}

void expect_words(const core::CallResult::Answer& answer, const std::string& expected) {
    const auto [meaning, message] = words_for(answer);
    const std::size_t bar = expected.find('|');
    EXPECT_EQ(meaning, expected.substr(0, bar)) << message;
    EXPECT_TRUE(bar == std::string::npos || message.contains(expected.substr(bar + 1))) << message;
    EXPECT_FALSE(message.contains("hush")) << message;
}

void expect_rows(const std::string& members, const std::vector<Row>& rows,
                 core::PlainInput input = {}) {
    const transport::BaseUrl base = transport::parse_base_url("https://api.example/v1").value();
    for (const Row& row : rows) {
        SCOPED_TRACE(members + ": " + std::to_string(row.status) + ' ' + row.body.substr(0, 80) +
                     (row.headers.empty() ? "" : std::string(row.headers.front().value)));
        transport::Response response;
        response.status = row.status;
        response.body = row.body;
        for (const transport::Header& header : row.headers) {
            response.headers.add(header.name, header.value);
        }
        input.follows_unanswered = row.sent == Sent::repeated || row.sent == Sent::question;
        input.polls = row.sent == Sent::poll || row.sent == Sent::poll_by_question;
        input.poll_target =
            row.sent == Sent::poll ? std::make_shared<const std::string>("/jobs/7") : nullptr;
        const core::Operation operation =
            row.sent <= Sent::repeated ? core::Operation::commit_one_phase : core::Operation::learn;
        expect_words(answer_from(function_with(members), input, operation, response, base),
                     row.expected);
    }
}

constexpr const char* html_page = "<html><body>nginx</body></html>";
constexpr transport::Header in_3s{"Retry-After", "3"};
constexpr transport::Header as_html{"Content-Type", "text/html; charset=UTF-8"};

TEST(PlainAnswers, statuses_mean_what_the_manual_says) {
    const std::map<int, std::string> usual{
        {200, "done {}"}, {202, "done {}"}, {301, "unknown"}, {303, "unknown"},
        {307, "unknown"}, {308, "unknown"}, {400, "refused"}, {401, "later"},
        {403, "refused"}, {404, "refused"}, {408, "unknown"}, {409, "refused"},
        {425, "later"},   {429, "later"},   {500, "unknown"}, {503, "unknown"}};
    for (const auto& [status, meaning] : usual) {
        expect_rows("", {{Sent::first, status, "{}", meaning}});
    }
}

TEST(PlainAnswers, a_request_to_come_back_does_not_prove_that_nothing_was_done) {
    expect_rows(R"(,"repeats":true)", {{Sent::first, 425, "", "unknown"},
                                       {Sent::first, 425, "", "unknown for 3s", {in_3s}},
                                       {Sent::first, 503, "", "unknown for 3s", {in_3s}},
                                       {Sent::first, 409, "", "unknown for 3s", {in_3s}},
                                       {Sent::first, 429, "", "later for 3s", {in_3s}}});
    expect_rows(R"(,"repeats":true,"answers":{"503":"later","409":"refused"})",
                {{Sent::first, 503, "", "later"}, {Sent::repeated, 409, "", "refused"}});
}

TEST(PlainAnswers, a_refusal_that_a_gateway_may_have_sent_is_unknown) {
    expect_rows("", {{Sent::first, 400, "", "refused"},
                     {Sent::first, 404, html_page, R"(unknown|{"404": "refused"})"},
                     {Sent::first, 403, "RBAC: access denied", "unknown"},
                     {Sent::first, 404, "", "unknown"},
                     {Sent::repeated, 404, "{}", "unknown"},
                     {Sent::repeated, 402, "{}", R"(unknown|{"402": "refused"})"}});
    expect_rows(R"(,"answers":{"402":"refused","404":"refused"})",
                {{Sent::repeated, 402, html_page, "refused"},
                 {Sent::first, 404, html_page, "refused"},
                 {Sent::repeated, 404, "", "refused"},
                 {Sent::repeated, 404, R"({"a":"<b>"})", "refused", {as_html}},
                 {Sent::repeated, 404, "404 page not found", "unknown|gateway"},
                 {Sent::repeated, 404, "<h1>Not Found</h1>", "unknown", {as_html}},
                 {Sent::repeated, 404, "\n<!DOCTYPE HTML>", "unknown|gateway"}});
}

TEST(PlainAnswers, a_class_covers_only_statuses_that_speak_of_the_call) {
    expect_rows(R"(,"repeats":true,"answers":{"4xx":"refused","423":"later"})",
                {{Sent::repeated, 422, "", "refused"},
                 {Sent::repeated, 404, "{}", "refused"},
                 {Sent::first, 404, html_page, "unknown"},
                 {Sent::first, 423, "", "later"},
                 {Sent::first, 401, "{}", "later"},
                 {Sent::first, 429, "{}", "later"},
                 {Sent::first, 408, "{}", "unknown"},
                 {Sent::first, 409, "{}", "unknown"},
                 {Sent::first, 425, "{}", "unknown"}});
}

TEST(PlainAnswers, not_found_is_done_only_for_a_repetition) {
    expect_rows(R"(,"repeats":true,"answers":{"404":"done"})",
                {{Sent::repeated, 404, "", "done"},
                 {Sent::repeated, 404, html_page, "unknown|gateway"},
                 {Sent::first, 404, html_page, "unknown"},
                 {Sent::first, 404, "{}", "refused|only after a call without an answer"},
                 {Sent::repeated, 404, "404 page not found", "unknown|gateway"}});
    core::PlainInput after_refusal;
    after_refusal.is_later_run = true;
    expect_rows(R"(,"repeats":true,"answers":{"404":"done"})",
                {{Sent::repeated, 404, "{}", "unknown|the path may be wrong"}}, after_refusal);
}

TEST(PlainAnswers, a_page_is_no_success_of_a_service_that_speaks_json) {
    const std::string picks = R"(,"result":{"$":"/body/id"})";
    expect_rows("", {{Sent::first, 200, html_page, "done"}});
    expect_rows(picks, {{Sent::first, 200, html_page, R"(unknown|{"200": "done"})"}});
    core::PlainService service;
    service.action.text = R"({"path":"/do")" + picks + "}";
    core::PlainInput undo;
    undo.service = std::make_shared<const core::PlainService>(service);
    undo.is_undo = true;
    expect_rows("", {{Sent::first, 200, html_page, "unknown"}, {Sent::first, 204, "", "done"}},
                undo);
    expect_rows(R"(,"answers":{"200":"done"})", {{Sent::first, 200, html_page, "done"}}, undo);
}

TEST(PlainAnswers, a_verdict_in_the_body_decides) {
    expect_rows(
        R"(,"result":{"$":"/status"},"reason":"/body/why","answers":{"204":"done",)"
        R"("2xx":{"at":"/code","done":["Authorised",0],"refused":["Refused"],"wait":["Pending"]},)"
        R"("404":{"at":"/code","done":["Gone"]}})",
        {{Sent::first, 200, R"({"code":"Authorised"})", "done 200"},
         {Sent::first, 201, R"({"code":0.0})", "done 201"},
         {Sent::repeated, 200, R"({"code":"Refused","why":"expired"})",
          R"(refused|/code is "Refused": expired)"},
         {Sent::first, 200, R"({"code":"Pending"})", "waits"},
         {Sent::first, 200, R"({"code":"Error"})", R"(unknown|/code is "Error", which is not)"},
         {Sent::first, 200, R"({"code":{"key":"hush"}})", "unknown"},
         {Sent::first, 200, "{}", "unknown|nothing at /code"},
         {Sent::first, 200, "OK", "unknown|not JSON"},
         {Sent::first, 204, "", "done 204"},
         {Sent::first, 404, R"({"code":"Gone"})", "done 404"},
         {Sent::first, 404, R"({"message":"no route"})", "unknown"}});
}

TEST(PlainAnswers, a_verdict_holds_for_other_successes_and_for_what_a_question_finds) {
    expect_rows(R"(,"ask":{"path":"/{/xid}","found":"/0"},"result":{"$":"/status"},)"
                R"("answers":{"200":{"at":"/code","done":["Paid",null],"refused":["Refused"]}})",
                {{Sent::first, 201, R"({"code":"Refused"})", "refused"},
                 {Sent::first, 201, R"({"code":"Paid"})", "done 201"},
                 {Sent::first, 202, "{}", "unknown"},
                 {Sent::first, 200, "null", "done 200"},
                 {Sent::first, 200, "", "done 200"},
                 {Sent::first, 200, "FAILURE", "unknown"},
                 {Sent::question, 200, R"([{"code":"Paid"}])", "done 200"},
                 {Sent::question, 200, R"([{"code":"Refused"}])", "refused"},
                 {Sent::question, 200, R"([{"code":"Pending"}])", "unknown|Pending"},
                 {Sent::question, 200, R"([{"id":7}])", "unknown|nothing at /code"}});
    expect_rows(
        R"(,"answers":{"202":"wait"},"result":{"$":"/status"},"poll":{"path":"/{/body/id}",)"
        R"("at":"/state","done":["ok"],"refused":["bad"],"wait":["busy"]})",
        {{Sent::repeated, 200, R"({"id":7,"state":"bad"})", "refused"},
         {Sent::repeated, 200, R"({"id":7,"state":"busy"})", "waits at /7"},
         {Sent::repeated, 200, R"({"id":7,"state":"new"})", "unknown"},
         {Sent::repeated, 200, R"({"id":7,"state":"ok"})", "done 200"},
         {Sent::first, 201, R"({"id":7})", "done 201"}});
}

TEST(PlainAnswers, a_redirect_is_named_without_its_secrets) {
    const transport::Header moved{"location", "https://me:hush@new.example/do?token=hush"};
    expect_rows("", {{Sent::first, 301, "", "unknown|to https://new.example/do", {moved}},
                     {Sent::first, 308, "", "unknown|to https://new.example/do", {moved}}});
    expect_rows(R"(,"answers":{"303":"done"},"result":{"$":"/headers/Location"})",
                {{Sent::first, 303, "", R"(done "/v1/a/7")", {{"LOCATION", "/v1/a/7"}}},
                 {Sent::first, 303, "", "done without result|nothing at /headers/Location"}});
}

TEST(PlainAnswers, a_result_that_was_asked_for_must_be_there) {
    expect_rows("", {{Sent::first, 200, "\xEF\xBB\xBF 12345678901234567890.10\n",
                      "done 12345678901234567890.10"}});
    for (const std::string& body :
         {'"' + std::string(20'000, 'x') + '"', std::string("<html>"), std::string("1 2")}) {
        expect_rows("", {{Sent::first, 200, body, "done"}});
        expect_rows(R"(,"result":{"$":"/body"})",
                    {{Sent::first, 200, body, "done without result"}});
    }
}

TEST(PlainAnswers, a_bad_character_does_not_hide_the_outcome) {
    const transport::Header latin1{"Content-Type", "application/json; charset=ISO-8859-1"};
    const auto paid_by = [](const std::string& name) {
        return R"({"ok":1,"name":")" + name + "\"}";
    };
    expect_rows(
        R"(,"answers":{"200":{"at":"/ok","done":[1]},"201":"done"},"result":{"$":"/body/name"})",
        {{Sent::first, 200, paid_by("Zo\xEB"), "done \"Zo\u00EB\"", {latin1}},
         {Sent::first, 200, paid_by("Zo\u00EB"), "done \"Zo\u00EB\"", {latin1}},
         {Sent::first, 200, paid_by("Zo\xEB"), "done \"Zo\uFFFD\""},
         {Sent::first, 200, paid_by("\xF4\x90\x80\x80"), "done \"\uFFFD\uFFFD\uFFFD\uFFFD\""},
         {Sent::first, 200, paid_by("\xF0\x9F"), "done \"\uFFFD\uFFFD\""},
         {Sent::first, 200, paid_by(R"(\ud83d\ude00\uD83D)"), R"(done "\ud83d\ude00\ufffd")"},
         {Sent::first, 200, paid_by(R"(\ude00\\ud83d)"), R"(done "\ufffd\\ud83d")"},
         {Sent::first, 200, R"({"ok":1,"name":"\ud83d)", "unknown|not JSON"},
         {Sent::first, 201, "Created", "done without result|no JSON body"}});
}

TEST(PlainAnswers, a_declared_charset_is_heeded) {
    const auto in = [](std::string_view charset) {
        return std::vector<transport::Header>{{"Content-Type", charset}};
    };
    expect_rows(
        R"(,"reason":"/body")",
        {{Sent::first, 402, "M\u00FCller", "refused|402: M\u00FCller",
          in("text/plain; charset=latin1")},
         {Sent::first, 402, "\x80 declined", "refused|402: \u20AC declined",
          in("text/plain; charset=windows-1258")},
         {Sent::first, 402, "\xE0", "refused|402: \u0105", in("text/plain; charset=ISO-8859-13")},
         {Sent::first, 402, "5 \x80", "refused|402: 5 \u20AC",
          in(R"(text/plain;charset="windows-1252"; a=b)")},
         {Sent::first, 402, std::string("n\0o\0\n\0", 6), "refused|402: no",
          in("text/plain; charset=utf-16le")},
         {Sent::first, 402, "\u00E4\xE4", "refused|402: \u00E4\uFFFD",
          in("text/plain; charset=unknown")}});
}

TEST(PlainAnswers, a_reason_may_be_plain_text_or_a_header) {
    const transport::Header latin1{"Content-Type", "text/plain; charset=iso-8859-1"};
    expect_rows(R"(,"reason":"/body")",
                {{Sent::first, 402, "\nZo\xEB owes\n", "refused|402: Zo\u00EB owes", {latin1}},
                 {Sent::first, 402, "<html>hush</html>", "refused"}});
    expect_rows(R"(,"reason":"/body/message")", {{Sent::first, 402, "hush", "refused"}});
    expect_rows(R"(,"reason":"/headers/X-Error")",
                {{Sent::first, 402, "hush", "refused|402: expired", {{"x-error", "expired"}}}});
}

TEST(PlainAnswers, only_a_clear_answer_says_that_a_call_did_not_happen) {
    const std::string ask = R"(,"ask":{"path":"/{/xid}",)";
    expect_rows(ask + R"("found":"/items"})",
                {{Sent::question, 200, R"({"items":[ ]})", "did not happen"},
                 {Sent::question, 200, R"({"items":null})", "did not happen"},
                 {Sent::question, 200, R"({"items":false})", "did not happen"},
                 {Sent::question, 200, R"({"items":0})", "did not happen"},
                 {Sent::question, 200, R"({"items":[7]})", "done [7]"},
                 {Sent::question, 200, R"({"item":[7]})", "unknown|nothing at /items"},
                 {Sent::question, 200, "[7]", "unknown"},
                 {Sent::question, 200, html_page, "unknown"},
                 {Sent::question, 404, "{}", R"(unknown|"absent": 404)"},
                 {Sent::question, 403, "{}", "unknown"}});
    expect_rows(ask + R"("found":"/data/items/0/id","absent":[404,410]})",
                {{Sent::question, 200, R"({"data":{"items":[]}})", "did not happen"},
                 {Sent::question, 200, R"({"data":{"items":null}})", "did not happen"},
                 {Sent::question, 200, R"({"data":{"items":[{"id":7}]}})", "done 7"},
                 {Sent::question, 200, R"({"data":{"items":[{"ID":7}]}})", "unknown"},
                 {Sent::question, 200, R"({"data":{"items":{}}})", "unknown"},
                 {Sent::question, 200, R"({"data":null})", "unknown|nothing at /data/items:"},
                 {Sent::question, 410, "", "did not happen"},
                 {Sent::question, 404, "404 page not found", "unknown|gateway"},
                 {Sent::question, 404, html_page, "unknown|gateway"}});
}

TEST(PlainAnswers, without_found_a_body_must_be_recognised_as_the_call) {
    const std::string ask = R"(,"ask":{"path":"/{/xid}"})";
    expect_rows(ask, {{Sent::question, 200, R"({"items":[]})", R"(unknown|add "found")"},
                      {Sent::question, 200, "[]", "did not happen"}});
    expect_rows(ask + R"(,"result":{"$":"/body/id"})",
                {{Sent::question, 200, R"({"id":7})", "done 7"},
                 {Sent::question, 200, R"({"id":null})", "unknown"},
                 {Sent::question, 200, R"({"items":[]})", "unknown"}});
    expect_rows(ask + R"(,"result":{"$":"/body"})",
                {{Sent::question, 200, R"({"items":[]})", "unknown"}});
    expect_rows(R"(,"ask":{"path":"/{/xid}","found":""})",
                {{Sent::question, 200, R"({"a":1})", R"(done {"a":1})"}});
}

TEST(PlainAnswers, an_accepted_call_is_polled_below_the_base_url_only) {
    const std::string waits = R"(,"answers":{"202":"wait"},"poll":{"done":[1],"path":)";
    expect_rows(waits + R"("/jobs/{/body/id}?of={/xid}"})",
                {{Sent::first, 202, R"({"id":"{/a}"})", "waits at /jobs/%7B%2Fa%7D?of={/xid}"},
                 {Sent::first, 202, R"({"id":7})", "waits at /jobs/7?of={/xid} for 3s", {in_3s}},
                 {Sent::first, 202, R"({"id":")" + std::string(1000, '?') + "\"}", "unknown|2 KiB"},
                 {Sent::first, 202, "{}", "unknown|nothing at /body/id"}});
    const auto expect_location = [&](const std::string& location, const std::string& expected) {
        expect_rows(waits + R"("{/headers/location}"})",
                    {{Sent::first, 202, "", expected, {{"Location", location}}}});
    };
    expect_location("/v1/jobs/7?a=b#top", "waits at /jobs/7?a=b");
    expect_location("HTTPS://API.example:443/v1/jobs/7", "waits at /jobs/7");
    for (const char* elsewhere :
         {"https://other.example/v1/jobs/7", "http://api.example/v1/jobs/7", "/v1", "/v1/", "",
          "https://api.example:444/v1/jobs/7", "https://api.example:hush@other.example/v1/jobs/7",
          "//other.example/v1/jobs/7", "https://api.example", "/v10/jobs/7?hush", "/v1/../admin",
          "/v1/%2e%2E/admin", "/v1/{/hook}", "/v1/a b", "jobs/7"}) {
        expect_location(elsewhere, "unknown|below base_url");
    }
    expect_location("/v1/" + std::string(2048, 'x'), "unknown|2 KiB");
}

TEST(PlainAnswers, a_poll_never_says_that_the_call_did_not_happen) {
    const std::string states = R"("at":"/state","done":["ok"],"refused":["bad"],"wait":["busy"]})";
    const std::string job = R"(,"answers":{"202":"wait"},"result":{"$":"/body/id"},)";
    for (const char* place :
         {R"("poll":{"path":"/{/body/id}",)", R"("poll":{"path":"/{/body/id}"},"hook":{)"}) {
        expect_rows(std::string(job).append(place).append(states),
                    {{Sent::poll, 200, R"({"state":"ok","id":7})", "done 7"},
                     {Sent::poll, 200, R"({"state":"bad"})", R"(refused|/state is "bad")"},
                     {Sent::poll, 200, R"({"state":"busy"})", "waits at /jobs/7 for 3s", {in_3s}},
                     {Sent::poll, 202, "", "waits at /jobs/7"},
                     {Sent::poll, 200, R"({"state":"canceled"})", R"(unknown|is "canceled")"},
                     {Sent::poll, 200, "{}", "unknown"},
                     {Sent::poll, 500, R"({"state":"bad"})", "unknown"},
                     {Sent::poll, 429, "", "unknown for 3s", {in_3s}},
                     {Sent::poll, 404, "{}", "unknown"}});
    }
    const std::string ask = job + R"("ask":{"path":"/{/xid}","found":"/0","absent":404})";
    expect_rows(ask + R"(,"poll":{)" + states,
                {{Sent::poll_by_question, 200, R"([{"state":"ok","id":7}])", "done 7"},
                 {Sent::poll_by_question, 200, R"([{"state":"busy"}])", "waits"},
                 {Sent::poll_by_question, 200, "[]", "unknown"},
                 {Sent::poll_by_question, 404, "", "unknown"},
                 {Sent::question, 200, R"([{"state":"canceled"}])", "waits"},
                 {Sent::question, 200, R"([{"state":"bad"}])", "refused"},
                 {Sent::question, 200, "[]", "did not happen"}});
    expect_rows(ask, {{Sent::question, 200, R"([{"done":null}])", "waits"},
                      {Sent::question, 200, R"([{"done":false}])", "waits"},
                      {Sent::poll_by_question, 200, R"([{"done":false}])", "unknown|is false"},
                      {Sent::poll_by_question, 200, R"([{"done":true,"id":7}])", "done 7"}});
}

TEST(PlainWarnings, name_what_is_valid_and_probably_a_mistake) {
    const std::string verdict = R"("answers":{"200":{"at":"/ok","done":[1]}})";
    const std::vector<std::array<std::string, 3>> cases{
        {R"("repeats":"false")", R"("path":"/u")", "/plain/do/repeats"},
        {R"("answers":{"504":"later"})", R"("path":"/u")", "/plain/do/answers/504"},
        {R"("path":"/d")", R"("answers":{"200":{"at":"/body/ok","done":[1]}})",
         "/plain/undo/answers"},
        {R"("result":{"id":"/body/id"})", R"("path":"/u")", "/plain/do/result"},
        {verdict, R"("path":"/u")", "/plain/undo has no verdict"},
        {R"("result":{"id":{"$":"/body/id"}})", R"("path":"/{/result/ID}")",
         "/plain/undo uses /result/ID"},
        {R"("result":{"id":{"$":"/body"}})", R"("path":"/{/result/id/more}")", ""},
        {verdict, verdict, ""}};
    for (const auto& [action, undo, expected] : cases) {
        core::PlainService service;
        service.action.text = '{' + action + '}';
        service.action.has_result = true; // without one, each service gets a warning
        service.undo.emplace().text = '{' + undo + '}';
        const std::vector<std::string> warnings = warnings_about(service);
        ASSERT_EQ(warnings.size(), expected.empty() ? 0U : 1U) << action << undo;
        EXPECT_TRUE(expected.empty() || warnings.front().starts_with(expected)) << warnings.front();
    }
}

TEST(PlainHooks, a_state_that_is_not_listed_is_named) {
    core::PlainFunction job;
    job.text = R"({"hook":{"at":"/state","done":["ok"],"refused":["bad"],"wait":["busy"]}})";
    expect_words(reading.hook(job, R"({"state":"ok"})"), R"(done {"state":"ok"})");
    expect_words(reading.hook(job, R"({"state":"bad"})"), "refused");
    expect_words(reading.hook(job, R"({"state":"busy"})"), "waits");
    expect_words(reading.hook(job, R"({"state":"canceled"})"), R"(later|/state is "canceled")");
    expect_words(reading.hook(job, "{}"), "unknown|nothing at /state");
    job.text = "{}";
    expect_words(reading.hook(job, R"({"done":"true"})"), R"(done {"done":"true"})");
    expect_words(reading.hook(job, R"({"done":"false"})"), "refused");
}

TEST(PlainHooks, a_form_is_an_object_of_texts) {
    const std::string form = "application/x-www-form-urlencoded";
    EXPECT_EQ(json_of_hook("a=1+%2B%22&b%5Bc%5D=x=y&d&e=100%", form),
              R"({"a":"1 +\"","b[c]":"x=y","d":"","e":"100%"})");
    EXPECT_EQ(json_of_hook("a=Zo%EB", form + "; charset=windows-1252"), "{\"a\":\"Zo\u00EB\"}");
    EXPECT_EQ(json_of_hook(R"({"a": 1})", form), R"({"a": 1})");
    EXPECT_EQ(json_of_hook("a=1", "application/json"), std::nullopt);
}

TEST(PlainTemplates, values_stay_the_bytes_that_they_were) {
    const Values values{{"payload", R"({"a/b": [1.10, {"~": "\u00e4"}], "$": 1})"}};
    EXPECT_EQ(
        fill_json(
            R"({"n": {"$": "/payload/a~1b/0"}, "all": [{"$": "/payload/a~1b/1/~0"}, {}], "kept": {"$": 1, "x": 2}})",
            values),
        R"({"n":1.10,"all":["\u00e4",{}],"kept":{"$":1,"x":2}})");
    EXPECT_EQ(fill_json(R"([{"$": "/payload/a~1b/2"}])", values).error(),
              "finds nothing at /payload/a~1b/2");
    EXPECT_EQ(fill_path("/x/{/payload/a~1b/1/~0}?n={/payload/$}", values), "/x/%C3%A4?n=1");
    EXPECT_FALSE(fill_path("/x/{/payload/a~1b}", values));
}

TEST(PlainTemplates, a_body_does_not_grow_without_bound) {
    const Values values{{"payload", '"' + std::string(600'000, 'x') + '"'}};
    EXPECT_EQ(fill_json(R"([{"$": "/payload"}, {"$": "/payload"}])", values).error(),
              "makes a body of more than 1 MiB");
}

} // namespace
} // namespace concordat::calls::plain
