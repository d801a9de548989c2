// What a client is told about the effect of its request. "None" makes it begin the same work anew
// under another name, so it must never be said of a transaction that may still commit.

#include "tests/unit/api/api_fixture.hpp"

namespace concordat::api {
namespace {

core::Reply refusal(core::RejectCode code) {
    core::Rejected rejected;
    rejected.code = code;
    return rejected;
}

/// What a leader answers that loses its office while the participants vote.
core::Reply begun_and_interrupted() {
    core::TransactionReply reply;
    reply.view.xid = core::Xid{"x-1"};
    reply.pending = true;
    reply.created = true;
    return reply;
}

/// The first reply to a transaction's request, and the one to all repetitions.
auto first_and_then(core::Reply first, core::Reply then) {
    return [tries = 0, first = std::move(first),
            then = std::move(then)](const core::ClientRequest&) mutable -> core::Reply {
        return tries++ == 0 ? first : then;
    };
}

ApiOptions patient() {
    ApiOptions options;
    options.leader_wait = 100ms;
    return options;
}

class EffectsTest : public ApiTest {
protected:
    void expect_unknown(const std::string& method, const std::string& target,
                        const transport::Headers& headers = {}) {
        const auto answer = exchange(method, target, submission, headers);
        ASSERT_TRUE(answer);
        EXPECT_EQ(answer->status, 504) << answer->body;
        const auto told = read_problem(*answer);
        ASSERT_TRUE(told) << answer->body;
        EXPECT_EQ(told->code, "outcome-unknown");
        EXPECT_EQ(told->effect, Effect::unknown);
        EXPECT_NE(answer->body.find(R"("xid":"x-1")"), std::string::npos)
            << "it names what to look for: " << answer->body;
    }
};

// The leader is cut off after BEGIN and before the last vote; the next one commits.
TEST_F(EffectsTest, are_unknown_once_a_transaction_has_begun) {
    transport::Headers key;
    key.add("Idempotency-Key", "k-1");
    struct Submission {
        const char* method;
        const char* target;
        transport::Headers headers;
    };
    const Submission submissions[] = {{"PUT", "/v1/transactions/x-1", {}},
                                      {"POST", "/v1/transactions", {}},
                                      {"POST", "/v1/transactions", key}};
    for (const Submission& one : submissions) {
        for (const auto later : {core::RejectCode::no_leader, core::RejectCode::overloaded}) {
            make_node(patient()).reply = first_and_then(begun_and_interrupted(), refusal(later));
            expect_unknown(one.method, one.target, one.headers);
        }
    }
}

// The same, where a follower was asked.
TEST_F(EffectsTest, are_unknown_once_a_forwarded_transaction_has_begun) {
    leader_ = std::make_unique<Node>(threads_, ApiOptions{});
    make_node(patient());
    follow(leader_->url());
    for (const char* const method : {"PUT", "POST"}) {
        leader_->gateway.reply =
            first_and_then(begun_and_interrupted(), refusal(core::RejectCode::no_leader));
        expect_unknown(method,
                       std::string(method) == "PUT" ? "/v1/transactions/x-1" : "/v1/transactions");
    }
}

// Whether the refusal of a repetition also tells what the first try has done.
TEST_F(EffectsTest, of_an_earlier_try_outlive_refusals_of_later_ones) {
    using enum core::RejectCode;
    struct Case {
        core::RejectCode later;
        const char* answer;
    };
    constexpr Case cases[] = {
        {no_leader, "504 outcome-unknown"},
        {overloaded, "504 outcome-unknown"},
        {unknown_participant, "504 outcome-unknown"},
        {xid_closed, "504 outcome-unknown"},
        {invalid_request, "504 outcome-unknown"},
        {xid_reused, "422 xid-reused"},
        {idempotency_key_reused, "422 idempotency-key-reused"},
        {already_decided, "409 already-decided"},
    };
    for (const Case& one : cases) {
        int asked = 0;
        make_node(patient()).reply = [&](const core::ClientRequest&) -> core::Reply {
            return refusal(asked++ == 0 ? outcome_unknown : one.later);
        };
        EXPECT_EQ(outcome("PUT", "/v1/transactions/x-1", submission), one.answer);
        EXPECT_GT(asked, 1);
    }
}

// Sent twice, an enlistment is two branches, whatever headers a client puts on all its requests.
TEST_F(EffectsTest, of_requests_without_identity_are_not_doubled) {
    int asked = 0;
    make_node(patient()).reply = [&asked](const core::ClientRequest&) -> core::Reply {
        ++asked;
        return refusal(core::RejectCode::outcome_unknown);
    };
    transport::Headers key;
    key.add("Idempotency-Key", "k-1");
    const auto enlisted = exchange("POST", "/v1/transactions/x-1/branches",
                                   R"({"participant":"a","payload":1})", key);
    ASSERT_TRUE(enlisted);
    EXPECT_EQ(enlisted->status, 504);
    EXPECT_EQ(asked, 1);
    EXPECT_NE(enlisted->body.find(R"("retryable":false)"), std::string::npos) << enlisted->body;
    EXPECT_FALSE(enlisted->headers.contains("Retry-After"));
    const auto begun = exchange("POST", "/v1/transactions", submission);
    ASSERT_TRUE(begun);
    EXPECT_NE(begun->body.find(R"("retryable":false)"), std::string::npos) << begun->body;
}

// What a repetition cannot double goes on under the next leader, and clients may send it again.
TEST_F(EffectsTest, of_requests_with_identity_are_looked_for_again) {
    constexpr std::pair<const char*, const char*> requests[] = {
        {"commit", "{}"},
        {"abort", "{}"},
        {"steps", R"({"name":"hotel","participant":"a","payload":1,"compensation":{}})"},
        {"settle", R"({"step":"hotel","reason":"by hand"})"},
        {"retry", "{}"},
    };
    for (const auto& [route, body] : requests) {
        int asked = 0;
        make_node(patient()).reply = [&asked](const core::ClientRequest&) -> core::Reply {
            ++asked;
            return refusal(core::RejectCode::outcome_unknown);
        };
        const auto answer = exchange("POST", std::string("/v1/transactions/x-1/") + route, body);
        ASSERT_TRUE(answer);
        EXPECT_EQ(answer->status, 504) << route << ": " << answer->body;
        EXPECT_GT(asked, 1) << route;
        EXPECT_NE(answer->body.find(R"("retryable":true)"), std::string::npos) << answer->body;
    }
}

// The node is full, but the transaction of this xid has begun already.
TEST_F(EffectsTest, of_an_earlier_request_are_not_denied) {
    core::Rejected full;
    full.code = core::RejectCode::overloaded;
    full.may_have_begun = true;
    make_node().reply = [&full](const core::ClientRequest&) -> core::Reply { return full; };
    const auto answer = exchange("PUT", "/v1/transactions/x-1", submission);
    ASSERT_TRUE(answer);
    EXPECT_EQ(answer->status, 503);
    const auto told = read_problem(*answer);
    ASSERT_TRUE(told);
    EXPECT_EQ(told->effect, Effect::unknown) << answer->body;
}

// An inquiry aborts what nobody knows: when its answer is lost, that may have happened.
TEST_F(EffectsTest, of_an_inquiry_may_be_an_abort) {
    ApiOptions impatient;
    impatient.max_wait = 50ms;
    impatient.forward_margin = 50ms;
    make_node(impatient);
    leader_ = std::make_unique<Node>(threads_, ApiOptions{}); // its core never answers
    follow(leader_->url());
    EXPECT_EQ(outcome("GET", "/v1/inquiry/x-1"), "504 outcome-unknown");
    EXPECT_EQ(outcome("GET", "/v1/transactions/x-1"), "503 no-leader");
}

} // namespace
} // namespace concordat::api
