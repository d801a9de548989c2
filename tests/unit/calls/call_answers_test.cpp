#include "coordinator/calls/call_answers.hpp"

#include <gtest/gtest.h>

namespace concordat::calls {
namespace {

using namespace std::chrono_literals;
using core::CallResult;
using core::Operation;

transport::Response response(int status, std::string body, std::string_view retry = {}) {
    transport::Response out;
    out.status = status;
    out.body = std::move(body);
    if (!retry.empty()) {
        out.headers.add("Retry-After", retry);
    }
    return out;
}

template <class Wanted>
bool is(const CallAnswer& answer) {
    return std::holds_alternative<Wanted>(answer);
}

TEST(CallAnswers, takes_the_kind_of_a_refusal_from_the_member_or_from_a_whole_mark) {
    using core::RefusalKind;
    const std::vector<std::tuple<std::string, RefusalKind, std::string>> cases{
        {R"("reason":"settled")", RefusalKind::settled, "settled"},
        {R"("reason":"the transaction was aborted")", RefusalKind::settled,
         "the transaction was aborted"},
        {R"("reason":"undone")", RefusalKind::undone, "undone"},
        {R"("reason":"retryable: a lock")", RefusalKind::conflict, "retryable: a lock"},
        {R"("reason":"settled, so no refund")", RefusalKind::service, "settled, so no refund"},
        {R"("reason":"not retryable: stolen")", RefusalKind::service, "not retryable: stolen"},
        {R"("reason":"settled","kind":"service")", RefusalKind::service, "refused: settled"},
        {R"("kind":"service","reason":"retryable: no")", RefusalKind::service,
         "refused: retryable: no"},
        {R"("reason":"a lock","kind":"conflict")", RefusalKind::conflict, "retryable: a lock"},
        {R"("reason":"refunded","kind":"undone")", RefusalKind::undone, "undone"},
        {R"("reason":"no","kind":"of a later version")", RefusalKind::service, "no"}};
    for (const auto& [members, kind, reason] : cases) {
        const auto answer = [&members](Operation operation, int status, const std::string& word) {
            return answer_from(operation,
                               response(status, R"({"status":)" + std::to_string(status) + "," +
                                                    word + members + "}"));
        };
        const auto vote =
            std::get<CallResult::Voted>(answer(Operation::prepare, 200, R"("vote":"no",)"));
        const auto sealed =
            std::get<CallResult::Decided>(answer(Operation::seal, 200, R"("outcome":"aborted",)"));
        const auto refused =
            std::get<CallResult::Refused>(answer(Operation::commit_one_phase, 409, ""));
        EXPECT_EQ(std::tie(vote.kind, vote.reason), std::tie(kind, reason)) << members;
        EXPECT_EQ(std::tie(sealed.kind, sealed.reason), std::tie(kind, reason)) << members;
        EXPECT_EQ(std::tie(refused.kind, refused.reason), std::tie(kind, reason)) << members;
    }
}

// Otherwise the deadline would abort a transaction that its only participant has committed.
TEST(CallAnswers, the_page_of_a_proxy_does_not_prove_that_a_one_phase_commit_did_nothing) {
    const transport::Response page = response(503, "<h1>Back soon</h1>", "2");
    const auto batch = answers_from_batch({Operation::commit_one_phase, Operation::commit}, page);
    EXPECT_TRUE(is<CallResult::Unknown>(batch.at(0)));
    EXPECT_TRUE(is<CallResult::Later>(batch.at(1)));
    EXPECT_EQ(
        std::get<CallResult::Unknown>(answer_from(Operation::commit_one_phase, page)).retry_after,
        2s);
    for (const char* own : {"", R"({"title":"busy"})", R"({"status":503})"}) {
        EXPECT_TRUE(is<CallResult::Later>(
            answer_from(Operation::commit_one_phase, response(503, own, "2"))))
            << own;
    }
}

// A vote counts only when the answer says it in so many words.
TEST(CallAnswers, reads_votes) {
    const auto yes =
        answer_from(Operation::prepare, response(200, R"({"status":200,"vote":"yes"})"));
    ASSERT_TRUE(is<CallResult::Voted>(yes));
    EXPECT_EQ(std::get<CallResult::Voted>(yes).vote, core::Vote::yes);
    const auto no = answer_from(Operation::prepare,
                                response(200, R"({"status":200,"vote":"no","reason":"empty"})"));
    EXPECT_EQ(std::get<CallResult::Voted>(no).vote, core::Vote::no);
    EXPECT_EQ(std::get<CallResult::Voted>(no).reason, "empty");
    for (const char* nonsense :
         {"", "yes", "{}", R"({"status":200})", R"({"status":200,"vote":"YES"})",
          R"({"status":500,"vote":"yes"})", R"({"vote":"yes"})", "<html>vote: yes</html>"}) {
        EXPECT_TRUE(
            is<CallResult::Unknown>(answer_from(Operation::prepare, response(200, nonsense))))
            << nonsense;
    }
}

// Success of a second phase is Done, unless the participant reports the opposite outcome.
TEST(CallAnswers, reads_second_phases) {
    EXPECT_TRUE(
        is<CallResult::Done>(answer_from(Operation::commit, response(200, R"({"status":200})"))));
    EXPECT_TRUE(is<CallResult::Refused>(
        answer_from(Operation::commit, response(200, R"({"status":200,"outcome":"aborted"})"))));
    EXPECT_TRUE(is<CallResult::Refused>(
        answer_from(Operation::abort, response(200, R"({"status":200,"outcome":"committed"})"))));
    const auto learnt =
        answer_from(Operation::learn, response(200, R"({"status":200,"outcome":"aborted"})"));
    ASSERT_TRUE(is<CallResult::Decided>(learnt));
    EXPECT_EQ(std::get<CallResult::Decided>(learnt).outcome, core::Outcome::aborted);
    EXPECT_TRUE(is<CallResult::Unknown>(
        answer_from(Operation::commit_one_phase, response(200, R"({"status":200})"))));
}

// A single branch decides, and whoever asked for the transaction is to read why.
TEST(CallAnswers, keeps_the_reason_of_a_single_branch) {
    const auto refused =
        answer_from(Operation::commit_one_phase,
                    response(200, R"({"status":200,"outcome":"aborted","reason":"sold out"})"));
    ASSERT_TRUE(is<CallResult::Decided>(refused));
    EXPECT_EQ(std::get<CallResult::Decided>(refused).reason, "sold out");
}

// The undo of a step names what it undoes by the step's result: one that cannot be used is told
// from none, whichever way the participant says that the step is done.
TEST(CallAnswers, passes_the_results_of_steps_or_says_why_not) {
    const std::string long_text(wire::max_result_bytes, 'x');
    for (const Operation operation : {Operation::commit_one_phase, Operation::seal}) {
        for (const int status : {200, 409}) {
            if (status == 409 && operation == Operation::commit_one_phase) {
                continue; // a refusal
            }
            const auto told = [&](const std::string& result) {
                const std::string body = R"({"status":)" + std::to_string(status) +
                                         R"(,"outcome":"committed","result":")" + result + "\"}";
                return std::get<CallResult::Decided>(
                    answer_from(operation, response(status, body)));
            };
            ASSERT_TRUE(told("H-9").result);
            EXPECT_EQ(**told("H-9").result, "\"H-9\"");
            const auto unusable = told(long_text);
            EXPECT_EQ(unusable.outcome, core::Outcome::committed);
            ASSERT_FALSE(unusable.result);
            EXPECT_EQ(unusable.result.error(),
                      "the participant has committed, and its result has 16386 bytes; at most "
                      "16384 are allowed");
        }
    }
}

// A service that does steps alone needs neither.
TEST(CallAnswers, knows_what_a_participant_does_not_serve) {
    for (const int status : {404, 405, 501}) {
        EXPECT_TRUE(is<CallResult::NotKnown>(answer_from(Operation::seal, response(status, ""))));
        EXPECT_TRUE(is<CallResult::NotKnown>(answer_from(Operation::learn, response(status, ""))));
        EXPECT_TRUE(is<CallResult::Unknown>(answer_from(Operation::abort, response(status, ""))));
    }
}

// 409 is a refusal for good, 425 and 429 are later, 503 only when it says when.
TEST(CallAnswers, separates_refusals_from_later) {
    EXPECT_TRUE(is<CallResult::Refused>(
        answer_from(Operation::prepare, response(409, R"({"status":409,"reason":"tombstone"})"))));
    EXPECT_TRUE(
        is<CallResult::Unknown>(answer_from(Operation::prepare, response(409, "Conflict"))));
    EXPECT_TRUE(is<CallResult::Later>(answer_from(Operation::prepare, response(429, ""))));
    EXPECT_TRUE(is<CallResult::Unknown>(answer_from(Operation::prepare, response(503, ""))));
    const auto header = answer_from(Operation::prepare, response(503, "<busy/>", "2"));
    ASSERT_TRUE(is<CallResult::Later>(header));
    EXPECT_EQ(std::get<CallResult::Later>(header).retry_after, 2s);
    const auto body = answer_from(Operation::prepare,
                                  response(503, R"({"status":503,"retry_after_ms":120})", "2"));
    ASSERT_TRUE(is<CallResult::Later>(body));
    EXPECT_EQ(std::get<CallResult::Later>(body).retry_after, 120ms) << "the finer figure wins";
    EXPECT_TRUE(is<CallResult::Unknown>(answer_from(Operation::prepare, response(500, "{}"))));
    EXPECT_TRUE(is<CallResult::Unknown>(answer_from(Operation::prepare, response(302, ""))));
}

// Clients read the detail of a transaction, and what does not keep to the contract may say
// anything.
TEST(CallAnswers, repeats_nothing_of_what_is_no_answer) {
    transport::Response page = response(422, R"({"error":"card 4111"})");
    page.headers.add("Content-Type", "application/json; charset=card");
    const auto refused = answer_from(Operation::prepare, page);
    EXPECT_EQ(std::get<CallResult::Unknown>(refused).detail,
              "status 422, application/json, 21 bytes");
    for (const int status : {200, 409, 500}) {
        page.status = status;
        const auto told = answer_from(Operation::prepare, page);
        EXPECT_EQ(std::get<CallResult::Unknown>(told).detail.find("4111"), std::string::npos);
        const auto batch = answers_from_batch({Operation::prepare}, page);
        EXPECT_EQ(std::get<CallResult::Unknown>(batch[0]).detail.find("4111"), std::string::npos);
    }
}

// A server error's problem document says why. That of a rejected request may quote the payload.
TEST(CallAnswers, tells_the_reason_of_a_server_error) {
    const auto problem = [](int status, std::string body) {
        transport::Response out = response(status, std::move(body));
        out.headers.add("Content-Type", "application/problem+json");
        return out;
    };
    const auto told = [](const transport::Response& answer) {
        return std::get<CallResult::Unknown>(answer_from(Operation::commit, answer)).detail;
    };
    EXPECT_EQ(told(problem(500, R"({"status":500,"title":"Failed","detail":"no\ndatabase"})")),
              "status 500: no database");
    EXPECT_EQ(told(problem(502, R"({"title":"Bad gateway"})")), "status 502: Bad gateway");
    EXPECT_EQ(told(problem(500, R"({"detail":")" + std::string(5000, 'x') + "\"}")).size(), 312U);
    EXPECT_EQ(told(problem(422, R"({"status":422,"detail":"card 4111"})")), "status 422");
    const auto batch = answers_from_batch({Operation::commit}, problem(500, R"({"detail":"a"})"));
    EXPECT_EQ(std::get<CallResult::Unknown>(batch[0]).detail, "status 500 to a batch: a");
}

// A batch is read answer by answer; when the numbers differ nothing in it is believed.
TEST(CallAnswers, reads_batches) {
    const std::vector<Operation> two{Operation::prepare, Operation::commit};
    const auto good = answers_from_batch(
        two,
        response(200,
                 R"({"answers":[{"status":200,"vote":"yes"},{"status":503,"retry_after_ms":5}]})"));
    ASSERT_EQ(good.size(), 2U);
    EXPECT_TRUE(is<CallResult::Voted>(good[0]));
    EXPECT_TRUE(is<CallResult::Later>(good[1]));
    for (const auto& bad :
         {response(200, R"({"answers":[{"status":200,"vote":"yes"}]})"), response(200, "[]"),
          response(409, R"({"status":409})"), response(500, "")}) {
        for (const CallAnswer& answer : answers_from_batch(two, bad)) {
            EXPECT_TRUE(is<CallResult::Unknown>(answer)) << bad.body;
        }
    }
    EXPECT_TRUE(is<CallResult::Later>(answers_from_batch(two, response(503, "", "1"))[1]));
}

} // namespace
} // namespace concordat::calls
