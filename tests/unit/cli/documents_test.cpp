#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"

#include <gtest/gtest.h>

namespace concordat::cli {
namespace {

// Errors of databases have several lines, and a text may hold what a terminal obeys.
TEST(Documents, keeps_a_cell_in_its_line) {
    const auto document = parse("{\"detail\":\"ERROR: a\\nDETAIL:\\tb\\u001b[2J\"}");
    ASSERT_TRUE(document);
    EXPECT_EQ(cell(*document, "detail"), "ERROR: a DETAIL: b [2J");
}

// "Nothing happened" is an exit code that scripts act on.
TEST(Documents, tell_whether_there_may_be_an_effect) {
    const auto may = [](int status, const char* body) {
        return may_have_had_effect({.status = status, .body = body, .etag = {}, .server = {}});
    };
    EXPECT_FALSE(may(503, R"({"code":"overloaded","effect":"none"})"));
    EXPECT_TRUE(may(503, R"({"code":"overloaded","effect":"unknown"})"));
    EXPECT_TRUE(may(500, R"({"code":"internal-error","effect":"unknown"})"));
    EXPECT_TRUE(may(502, "<html>Bad Gateway</html>"));
    EXPECT_FALSE(may(503, "<html>No server is available</html>"));
}

// A payload goes into the body as it was typed.
TEST(Documents, writes_submissions) {
    SubmissionArguments arguments;
    arguments.branches = {{"orders", R"({"a": 1})"}, {"stock", "null"}};
    arguments.protocol = "3pc";
    arguments.metadata = {{"who", "a \"b\""}};
    EXPECT_EQ(
        submission_body(arguments),
        R"({"protocol":"3pc","metadata":{"who":"a \"b\""},"branches":)"
        R"([{"participant":"orders","payload":{"a": 1}},{"participant":"stock","payload":null}]})");
}

// A reason with quotes stays one JSON string.
TEST(Documents, writes_reasons) {
    EXPECT_EQ(reason_body("it's \"stuck\"", {{"by_operator", "true"}}),
              R"({"by_operator":true,"reason":"it's \"stuck\""})");
}

// Facts come from documents of the API and from nothing else.
TEST(Documents, reads_facts) {
    const auto facts =
        transaction_facts(R"({"xid":"x","state":"committed","outcome":"committed"})");
    ASSERT_TRUE(facts);
    EXPECT_TRUE(facts->finished());
    EXPECT_FALSE(transaction_facts("[]"));
    EXPECT_FALSE(transaction_facts("<html>"));
    EXPECT_FALSE(transaction_facts(R"({"state":"committed"})"));
    EXPECT_TRUE(cluster_facts(R"({"role":"follower","leader_id":2})")->has_leader);
    EXPECT_FALSE(cluster_facts(R"({"role":"candidate"})")->has_leader);
}

// Who is asked at the moment keeps a transaction from its end.
TEST(Documents, tell_who_is_waited_for) {
    const auto facts = transaction_facts(
        R"({"xid":"x","state":"active","protocol":"saga","branches":[)"
        R"({"step":"hotel","participant":"hotels","phase":"done"},)"
        R"({"step":"flight","participant":"air","phase":"aborting","last_error":"refused"},)"
        R"({"participant":"stock","phase":"preparing"}]})");
    ASSERT_TRUE(facts);
    EXPECT_TRUE(facts->is_saga);
    EXPECT_EQ(facts->waits_for, (std::vector<std::string>{"flight (air): refused", "stock"}));
}

// A problem is told with what a person needs to act: code, detail, effect, places.
TEST(Documents, describes_problems) {
    ApiAnswer answer;
    answer.status = 400;
    answer.body = R"({"code":"invalid-request","title":"T","detail":"D","effect":"none",)"
                  R"("retryable":false,"errors":[{"pointer":"/a","detail":"is wrong"}]})";
    EXPECT_EQ(describe_problem(answer), "invalid-request: D\n  /a is wrong");
    answer.body = R"({"code":"outcome-unknown","title":"T","effect":"unknown","xid":"a"})";
    EXPECT_EQ(describe_problem(answer),
              "outcome-unknown: T (xid a). The request may have taken effect");
    answer.body = "<html>";
    answer.status = 502;
    EXPECT_EQ(describe_problem(answer), "HTTP 502");
}

// Scripts act on exit codes: their meaning is fixed.
TEST(Documents, maps_statuses_to_exit_codes) {
    EXPECT_EQ(exit_code_for(200), ExitCode::ok);
    EXPECT_EQ(exit_code_for(422), ExitCode::refused);
    EXPECT_EQ(exit_code_for(404), ExitCode::not_found);
    EXPECT_EQ(exit_code_for(409), ExitCode::conflict);
    EXPECT_EQ(exit_code_for(410), ExitCode::conflict);
    EXPECT_EQ(exit_code_for(503), ExitCode::unhealthy);
    EXPECT_EQ(exit_code_for(504), ExitCode::outcome_unknown);
}

} // namespace
} // namespace concordat::cli
