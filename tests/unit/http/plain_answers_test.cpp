// What the answers of plain services mean, and what templates make of values.

#include "coordinator/http/plain/answers.hpp"
#include "coordinator/http/plain/templates.hpp"

#include <gtest/gtest.h>

namespace concordat::http::plain {
namespace {

Function function_with(const std::string& members) {
    core::PlainFunction registered;
    registered.text = R"({"path":"/do")" + members + "}";
    return function_of(registered);
}

/// "done 7", "refused", …
std::string heard(const std::string& members, core::Operation operation, int status,
                  const std::string& body, bool names_time = false) {
    transport::Response response;
    response.status = status;
    response.body = body;
    if (names_time) {
        response.headers.add("Retry-After", "3");
    }
    const auto answer = answer_from(function_with(members), operation, response);
    if (const auto* decided = std::get_if<core::CallResult::Decided>(&answer)) {
        return decided->outcome == core::Outcome::aborted ? "did not happen"
               : !decided->result                         ? "done, without a result of use"
               : *decided->result                         ? "done " + **decided->result
                                                          : "done";
    }
    return std::holds_alternative<core::CallResult::Refused>(answer) ? "refused"
           : std::holds_alternative<core::CallResult::Later>(answer) ? "later"
           : std::holds_alternative<core::CallResult::Done>(answer)  ? "accepted"
                                                                     : "unknown";
}

constexpr core::Operation calls = core::Operation::commit_one_phase;

TEST(PlainAnswers, statuses_mean_what_the_manual_says) {
    const std::map<int, std::string> usual{
        {200, "done"},    {202, "done"},  {301, "unknown"}, {307, "later"},   {308, "later"},
        {400, "refused"}, {401, "later"}, {404, "refused"}, {408, "unknown"}, {409, "refused"},
        {425, "later"},   {429, "later"}, {500, "unknown"}, {503, "unknown"}};
    for (const auto& [status, meaning] : usual) {
        EXPECT_EQ(heard("", calls, status, "", true), meaning) << status;
    }
    const std::string repeats = R"(,"repeats":true)";
    EXPECT_EQ(heard(repeats, calls, 409, ""), "unknown");
    EXPECT_EQ(heard(repeats, calls, 503, ""), "unknown");
    EXPECT_EQ(heard(repeats, calls, 503, "", true), "later");
    EXPECT_EQ(heard(repeats + R"(,"answers":{"409":"refused"})", calls, 409, ""), "refused");
}

TEST(PlainAnswers, a_result_that_was_asked_for_must_be_there) {
    const std::string large = '"' + std::string(20'000, 'x') + '"';
    const std::string picks = R"(,"result":{"$":"/body"})";
    EXPECT_EQ(heard("", calls, 200, "\xEF\xBB\xBF 12345678901234567890.10\n"),
              "done 12345678901234567890.10");
    for (const std::string& body : {large, std::string("<html>"), std::string("1 2")}) {
        EXPECT_EQ(heard("", calls, 200, body), "done");
        EXPECT_EQ(heard(picks, calls, 200, body), "done, without a result of use");
    }
}

TEST(PlainAnswers, only_a_clear_answer_says_that_a_call_did_not_happen) {
    const std::string ask = R"(,"ask":{"path":"/{/xid}","found":"/items"})";
    const auto asked = [](const std::string& members, int status, const std::string& body) {
        return heard(members, core::Operation::learn, status, body);
    };
    for (const char* body :
         {"{}", R"({"items":[ ]})", R"({"items":null})", R"({"items":false})", R"({"items":0})"}) {
        EXPECT_EQ(asked(ask, 200, body), "did not happen") << body;
    }
    EXPECT_EQ(asked(ask, 404, ""), "did not happen");
    EXPECT_EQ(asked(ask, 200, R"({"items":[7]})"), "done [7]");
    EXPECT_EQ(asked(ask, 200, "<html>"), "unknown");
    EXPECT_EQ(asked(ask, 403, "{}"), "unknown");
    const std::string job = ask + R"(,"answers":{"202":"wait"})";
    EXPECT_EQ(asked(job, 200, R"({"items":{"done":null}})"), "accepted");
    EXPECT_EQ(asked(job, 200, R"({"items":{"done":false}})"), "refused");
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
} // namespace concordat::http::plain
