#include "coordinator/api/transactions/list_query.hpp"
#include "coordinator/api/transactions/transaction_requests.hpp"
#include "participant-sdk/base/wire/hex.hpp"
#include "tests/unit/api/pointers.hpp"

#include <gtest/gtest.h>

namespace concordat::api {
namespace {

using namespace std::chrono_literals;

// A full submission reaches the core member by member.
TEST(TransactionRequests, reads_a_submission) {
    const auto begin = decode_begin(
        R"({"protocol":"3pc","timeout":"5s","metadata":{"k":"v"},"wait_for":"completion",)"
        R"("branches":[{"participant":"orders","payload":{ "a":1 }},)"
        R"({"participant":"stock","payload":null,"timeout":"2s"}]})");
    ASSERT_TRUE(begin);
    EXPECT_EQ(begin->protocol, core::Protocol::three_phase);
    EXPECT_EQ(begin->timeout, 5s);
    EXPECT_EQ(begin->metadata.at("k"), "v");
    EXPECT_EQ(begin->wait_for, core::WaitFor::completion);
    ASSERT_EQ(begin->branches.size(), 2U);
    EXPECT_EQ(begin->branches[0].participant.value(), "orders");
    EXPECT_EQ(*begin->branches[0].payload, R"({ "a":1 })");
    EXPECT_EQ(*begin->branches[1].payload, "null");
    EXPECT_EQ(begin->branches[1].call_timeout, 2s);
}

// All mistakes are told at once, each with its place.
TEST(TransactionRequests, tells_every_mistake) {
    const auto begin = decode_begin(
        R"({"protocol":"4pc","extra":1,"timeout":5,"branches":[{"participant":"A!"},{"x":1}]})");
    EXPECT_EQ(pointers(begin), (std::vector<std::string>{
                                   "/protocol", "/extra", "/timeout", "/branches/0/participant",
                                   "/branches/0/payload", "/branches/1/x",
                                   "/branches/1/participant", "/branches/1/payload"}));
}

// A submission without branches can never be decided; an interactive one gets them later.
TEST(TransactionRequests, needs_branches_only_to_submit) {
    EXPECT_EQ(pointers(decode_begin("{}")), std::vector<std::string>{"/branches"});
    EXPECT_EQ(pointers(decode_begin(R"({"branches":[]})")), std::vector<std::string>{"/branches"});
    EXPECT_TRUE(decode_begin(R"({"mode":"interactive"})"));
    for (const char* bad : {"", "[]", "7", "{", "{}x"}) {
        EXPECT_FALSE(decode_begin(bad)) << bad;
    }
}

// Metadata is bounded in number and size.
TEST(TransactionRequests, bounds_metadata) {
    const auto body = [](const std::string& metadata) {
        return R"({"mode":"interactive","metadata":{)" + metadata + "}}";
    };
    std::string many;
    for (int i = 0; i < 33; ++i) {
        many += (i == 0 ? "\"" : ",\"") + std::to_string(i) + "\":\"\"";
    }
    EXPECT_FALSE(decode_begin(body(many)));
    EXPECT_FALSE(decode_begin(body("\"k\":\"" + std::string(513, 'x') + "\"")));
    EXPECT_FALSE(decode_begin(body("\"" + std::string(65, 'k') + "\":\"\"")));
    EXPECT_TRUE(decode_begin(body("\"k\":\"" + std::string(512, 'x') + "\"")));
    std::string umlauts;
    for (int i = 0; i < 64; ++i) {
        umlauts += "ü";
    }
    EXPECT_TRUE(decode_begin(body("\"" + umlauts + "\":\"" + umlauts + umlauts + "\"")));
}

// "Same body" is about the transaction: payloads count as JSON values, how the client waits does
// not.
TEST(TransactionRequests, digests_what_makes_the_transaction) {
    const auto digest = [](const std::string& body) {
        return digest_of(decode_begin(body).value());
    };
    const std::string base = R"({"branches":[{"participant":"a","payload":1}]})";
    // As nodes of version 0.1.0 compute it: they may lead next.
    EXPECT_EQ(wire::to_hex(digest(base).text),
              "1322fa7ba146edc9631e3896546ac6c64c892b44cc439f70b66c6eef8557d861");
    EXPECT_EQ(digest(base).value.size(), 32U);
    EXPECT_EQ(digest(base), digest(R"({"wait_for":"completion",)" + base.substr(1)));
    EXPECT_EQ(digest(base), digest(R"({"protocol":"2pc",)" + base.substr(1)));
    for (const char* other :
         {R"({"branches":[{"participant":"a","payload":2}]})",
          R"({"branches":[{"participant":"b","payload":1}]})",
          R"({"branches":[{"participant":"a","payload":1,"timeout":"1s"}]})",
          R"({"branches":[{"participant":"a","payload":1},{"participant":"a","payload":1}]})",
          R"({"timeout":"1s","branches":[{"participant":"a","payload":1}]})",
          R"({"protocol":"3pc","branches":[{"participant":"a","payload":1}]})",
          R"({"metadata":{"a":"b"},"branches":[{"participant":"a","payload":1}]})"}) {
        EXPECT_FALSE(digest(base) == digest(other)) << other;
    }
    const auto with_payload = [&](const std::string& payload) {
        return digest(R"({"branches":[{"participant":"a","payload":)" + payload + "}]}");
    };
    const core::Digest once = with_payload(R"({"a":1,"b":2})");
    const core::Digest again = with_payload(R"({ "b": 2, "a": 1 })");
    EXPECT_EQ(once, again);
    EXPECT_FALSE(once == with_payload(R"({"a":2,"b":1})"));
    // What a node of version 0.1.0 has stored has no other form than the text.
    EXPECT_EQ(core::Digest(once.text), once);
    EXPECT_FALSE(core::Digest(once.text) == again);
}

// An operator's abort must say why.
TEST(TransactionRequests, wants_a_reason_from_operators) {
    EXPECT_TRUE(decode_abort(""));
    EXPECT_TRUE(decode_abort("null"));
    EXPECT_TRUE(decode_abort(R"({"reason":"r"})"));
    EXPECT_EQ(pointers(decode_abort(R"({"by_operator":true})")),
              std::vector<std::string>{"/reason"});
    const auto told = decode_abort(R"({"by_operator":true,"reason":"stuck"})");
    ASSERT_TRUE(told);
    EXPECT_TRUE(told->by_operator);
    EXPECT_EQ(pointers(decode_commit(R"({"reason":"r"})")), std::vector<std::string>{"/reason"});
}

// A ballot is a participant's: above every ballot of the group, and within what an answer can name.
TEST(TransactionRequests, reads_ballots_within_their_limits) {
    const auto promise =
        decode_promise(R"({"ballot":{"round":4294967295,"proposer":65535},"capability":"c"})");
    ASSERT_TRUE(promise);
    EXPECT_EQ(promise->ballot, (core::Ballot{4294967295, 65535}));
    EXPECT_EQ(promise->capability, "c");
    const auto accept = decode_accept(
        R"({"ballot":{"round":1,"proposer":2},"value":"committed","capability":"c"})");
    ASSERT_TRUE(accept);
    EXPECT_EQ(accept->value, core::Outcome::committed);
    using Places = std::vector<std::string>;
    EXPECT_EQ(pointers(decode_promise(
                  R"({"ballot":{"round":0,"proposer":0},"capability":"c","value":"aborted"})")),
              (Places{"/ballot/round", "/ballot/proposer", "/value"}));
    EXPECT_EQ(pointers(decode_promise(
                  R"({"ballot":{"round":4294967296,"proposer":65536},"capability":"c"})")),
              (Places{"/ballot/round", "/ballot/proposer"}));
    EXPECT_EQ(pointers(decode_accept(R"({"ballot":{}})")),
              (Places{"/ballot/round", "/ballot/proposer", "/capability", "/value"}));
    EXPECT_EQ(pointers(decode_accept(
                  R"({"ballot":{"round":1,"proposer":1},"value":"maybe","capability":"c"})")),
              Places{"/value"});
    EXPECT_FALSE(decode_promise(""));
}

// Every list parameter reaches the core; wrong, unknown and repeated ones are complaints.
TEST(TransactionRequests, reads_list_parameters) {
    core::ListRequest request;
    std::vector<Complaint> complaints;
    parse_list_query("state=committing&participant=orders&older_than=5m&in_doubt=true&xid_prefix=a&"
                     "decided=false&limit=7&cursor=" +
                         make_cursor("g0-1-9"),
                     request, complaints);
    EXPECT_TRUE(complaints.empty());
    EXPECT_EQ(request.state, core::TransactionState::committing);
    EXPECT_EQ(request.participant->value(), "orders");
    EXPECT_EQ(request.older_than, 5min);
    EXPECT_TRUE(request.in_doubt);
    EXPECT_EQ(request.decided, false);
    EXPECT_EQ(request.limit, 7U);
    EXPECT_EQ(request.after_xid, "g0-1-9");
    for (const char* bad :
         {"state=open", "limit=0", "limit=201", "limit=x", "older_than=5", "participant=A",
          "cursor=zz", "what=1", "limit=1&limit=2", "%zz=1", "xid_prefix=a%20b", "in_doubt=yes"}) {
        complaints.clear();
        parse_list_query(bad, request, complaints);
        EXPECT_EQ(complaints.size(), 1U) << bad;
    }
}

// Times have any offset, and a cursor fits only the order that it was made for.
TEST(TransactionRequests, reads_times_and_cursors_of_the_newest) {
    const core::WallTime at{1'769'846'400'250ms};
    core::ListRequest request;
    std::vector<Complaint> complaints;
    const std::string cursor = "cursor=" + make_cursor(core::ListPosition{true, at, "a.b"});
    parse_list_query("order=newest&since=2026-01-31T08:00:00.25Z&"
                     "until=2026-01-31T16:00:00.250999%2B08:00&" +
                         cursor,
                     request, complaints);
    EXPECT_TRUE(complaints.empty());
    EXPECT_EQ(request.since, at);
    EXPECT_EQ(request.until, at);
    ASSERT_TRUE(request.behind);
    EXPECT_TRUE(request.behind->is_finished);
    EXPECT_EQ(request.behind->at, at);
    EXPECT_EQ(request.behind->xid, "a.b");
    for (const std::string& bad : std::vector<std::string>{
             cursor, "order=newest&cursor=" + make_cursor("a"), "order=oldest", "cursor=f.",
             "since=", "since=2026-02-30T08:00:00Z", "since=2026-01-31T08:00:00",
             "until=2026-01-31T24:00:00Z", "outcome=failed", "reason=moon", "waiting=1",
             "consistency=strong"}) {
        core::ListRequest refused;
        complaints.clear();
        parse_list_query(bad, refused, complaints);
        EXPECT_EQ(complaints.size(), 1U) << bad;
    }
}

// A read is linearizable unless the client says otherwise.
TEST(TransactionRequests, reads_get_parameters) {
    core::GetRequest request;
    std::vector<Complaint> complaints;
    parse_get_query("", request, complaints);
    EXPECT_FALSE(request.stale_allowed);
    parse_get_query("consistency=stale&wait_index=9&wait=2s", request, complaints);
    EXPECT_TRUE(complaints.empty());
    EXPECT_TRUE(request.stale_allowed);
    EXPECT_EQ(request.wait_index, core::LogIndex{9});
    EXPECT_EQ(request.wait_limit, 2s);
}

} // namespace
} // namespace concordat::api
