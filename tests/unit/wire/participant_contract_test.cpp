#include "participant-sdk/base/wire/participant_contract.hpp"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <string>

namespace concordat::wire {
namespace {

BranchRequest full_request() {
    BranchRequest request;
    request.xid = "order-4711.A_b";
    request.branch = 3;
    request.operation = Operation::prepare;
    request.epoch = 18446744073709551615U;
    request.attempt = 4294967295U;
    request.protocol = Protocol::three_phase;
    request.participant = "inventory";
    request.payload = R"({"sku":"a\"b","n":[1,2.50, {"x":null}]})";
    request.participants = {{0, "orders", "http://127.0.0.1:8000/base"},
                            {3, "inventory", "https://[::1]:8001"}};
    request.quorum = 2;
    request.coordinator_is_acceptor = true;
    request.capability = "c4pability\n";
    request.coordinators = {"http://a:1", "http://b:2"};
    return request;
}

void expect_equal(const BranchRequest& left, const BranchRequest& right) {
    EXPECT_EQ(left.xid, right.xid);
    EXPECT_EQ(left.branch, right.branch);
    EXPECT_EQ(left.operation, right.operation);
    EXPECT_EQ(left.epoch, right.epoch);
    EXPECT_EQ(left.attempt, right.attempt);
    EXPECT_EQ(left.protocol, right.protocol);
    EXPECT_EQ(left.participant, right.participant);
    EXPECT_EQ(left.payload, right.payload);
    EXPECT_EQ(left.participants, right.participants);
    EXPECT_EQ(left.quorum, right.quorum);
    EXPECT_EQ(left.coordinator_is_acceptor, right.coordinator_is_acceptor);
    EXPECT_EQ(left.capability, right.capability);
    EXPECT_EQ(left.coordinators, right.coordinators);
}

// Purpose: every member of a request must survive the wire, the payload byte for byte.
TEST(BranchRequest, round_trips_with_every_member) {
    const BranchRequest request = full_request();
    const std::string body = encode(request);
    ASSERT_TRUE(nlohmann::json::accept(body)) << body;
    const auto decoded = decode_request(request.xid, request.branch, body);
    ASSERT_TRUE(decoded) << decoded.error().pointer << ' ' << decoded.error().detail;
    expect_equal(*decoded, request);
}

// Purpose: a batch carries the key of each operation in its body and keeps the order.
TEST(BranchRequest, round_trips_in_a_batch) {
    BranchRequest small;
    small.xid = "x";
    small.operation = Operation::commit;
    const auto decoded = decode_request_batch(encode_batch({full_request(), small}));
    ASSERT_TRUE(decoded) << decoded.error().pointer << ' ' << decoded.error().detail;
    ASSERT_EQ(decoded->size(), 2U);
    expect_equal((*decoded)[0], full_request());
    expect_equal((*decoded)[1], small);
}

// Purpose: each wrong body is refused and the error points at the member that is wrong.
TEST(BranchRequest, refuses_bad_bodies_with_a_pointer) {
    struct Case {
        std::string body;
        std::string pointer;
    };
    const std::string start = R"({"operation":"commit","epoch":1,"attempt":1)";
    const std::vector<Case> cases{
        {"", ""},
        {"[]", ""},
        {"{}", ""},
        {start + "} x", ""},
        {start + R"(,"surprise":[1,{"x":}]})", "/surprise"},
        {start + R"(,"epoch":2})", "/epoch"},
        {start + R"(,"protocol":"4pc"})", "/protocol"},
        {start + R"(,"participant":"Upper"})", "/participant"},
        {start + R"(,"payload":{"a":}})", "/payload"},
        {start + R"(,"participants":[{"branch":0,"participant":"a"}]})", "/participants/0"},
        {start + R"(,"participants":[{"branch":70000,"participant":"a","base_url":""}]})",
         "/participants/0/branch"},
        {start + R"(,"coordinators":["a",1]})", "/coordinators/1"},
        {start + R"(,"quorum":-1})", "/quorum"},
        {start + R"(,"xid":"other"})", "/xid"},
        {start + R"(,"capability":")" + std::string(257, 'c') + "\"}", "/capability"},
        {R"({"operation":"explode","epoch":1,"attempt":1})", "/operation"},
        {R"({"operation":"commit","epoch":1})", ""},
    };
    for (const Case& wrong : cases) {
        const auto decoded = decode_request("x", 0, wrong.body);
        ASSERT_FALSE(decoded) << wrong.body;
        EXPECT_EQ(decoded.error().pointer, wrong.pointer) << wrong.body << decoded.error().detail;
        EXPECT_FALSE(decoded.error().detail.empty());
    }
    EXPECT_FALSE(decode_request("not an xid", 0, start + "}"));
    EXPECT_TRUE(decode_request("x", 0, start + "}"));
}

// Purpose: a body that was cut off anywhere is told to be no JSON, and not to lack something.
TEST(BranchRequest, knows_a_body_that_was_cut_off) {
    const std::string body = encode(full_request());
    for (std::size_t size = 0; size < body.size(); ++size) {
        const auto decoded = decode_request("x", 0, body.substr(0, size));
        ASSERT_FALSE(decoded);
        EXPECT_TRUE(decoded.error().detail.starts_with("is not valid JSON"))
            << body.substr(0, size) << decoded.error().detail;
    }
}

// Purpose: whoever is of a later version can say more, and both sides understand the rest.
TEST(Contract, ignores_members_of_later_versions) {
    const std::string more = R"(,"later":{"operation":"explode","list":[1,[{}],null]})";
    const auto with = [&more](const std::string& object) {
        return object.substr(0, object.size() - 1) + more + "}";
    };
    const BranchRequest request = full_request();
    const auto one = decode_request(request.xid, request.branch, with(encode(request)));
    ASSERT_TRUE(one) << one.error().pointer << one.error().detail;
    expect_equal(*one, request);
    const auto batch = decode_request_batch(with(encode_batch({request})));
    ASSERT_TRUE(batch) << batch.error().pointer << batch.error().detail;
    ASSERT_EQ(batch->size(), 1U);
    expect_equal(batch->front(), request);

    BranchAnswer answer;
    answer.vote = Vote::yes;
    EXPECT_EQ(decode_answer(200, with(encode(answer)))->vote, Vote::yes);
    EXPECT_EQ(decode_answer_batch(with(encode_batch({answer})))->size(), 1U);
    const BallotRequest ballot{"x", 2, {7, 3}, Outcome::committed, "secret"};
    EXPECT_EQ(decode_ballot_request("x", 2, with(encode(ballot)))->ballot, ballot.ballot);
    EXPECT_TRUE(decode_ballot_answer(with(encode(BallotAnswer{.granted = true})))->granted);
    EXPECT_EQ(decode_status(with(encode(BranchStatus{BranchState::prepared})))->state,
              BranchState::prepared);
}

// Purpose: many serializers write null for a member that has no value. Null is one for payloads and
// results, and no vote.
TEST(Contract, takes_null_for_a_member_that_is_left_out) {
    const auto answer = decode_answer(
        200, R"({"status":200,"vote":"yes","outcome":null,"reason":null,"retry_after_ms":null})");
    ASSERT_TRUE(answer) << answer.error().pointer << answer.error().detail;
    EXPECT_EQ(answer->vote, Vote::yes);
    EXPECT_FALSE(answer->outcome || answer->retry_after);
    EXPECT_EQ(decode_answer(200, R"({"status":200,"vote":null,"result":null})")->vote,
              std::nullopt);
    EXPECT_EQ(decode_answer(200, R"({"status":200,"result":null})")->result, "null");
    EXPECT_FALSE(decode_answer(200, R"({"status":null,"vote":"yes"})"));
    const auto request = decode_request(
        "x", 0, R"({"operation":"prepare","epoch":1,"attempt":1,"payload":null,"quorum":null})");
    ASSERT_TRUE(request);
    EXPECT_EQ(request->payload, "null");
}

// Purpose: only the size of the body limits a payload. A batch has a limit of its own.
TEST(BranchRequest, enforces_its_limits) {
    BranchRequest request;
    request.xid = "x";
    request.payload = '"' + std::string(1UL << 20, 'p') + '"';
    EXPECT_TRUE(decode_request("x", 0, encode(request)));

    request.payload.clear();
    EXPECT_TRUE(decode_request_batch(encode_batch(std::vector(max_batch, request))));
    EXPECT_FALSE(decode_request_batch(encode_batch(std::vector(max_batch + 1, request))));
}

// Purpose: an answer must survive the wire, and must repeat the HTTP status it came with.
TEST(BranchAnswer, round_trips_and_is_bound_to_the_http_status) {
    BranchAnswer answer;
    answer.status = 409;
    answer.vote = Vote::read_only;
    answer.outcome = Outcome::aborted;
    answer.reason = "said \"no\"";
    answer.retry_after = std::chrono::milliseconds(250);
    const auto decoded = decode_answer(409, encode(answer));
    ASSERT_TRUE(decoded);
    EXPECT_EQ(decoded->status, 409);
    EXPECT_EQ(decoded->vote, Vote::read_only);
    EXPECT_EQ(decoded->outcome, Outcome::aborted);
    EXPECT_EQ(decoded->reason, answer.reason);
    EXPECT_EQ(decoded->retry_after, answer.retry_after);
    EXPECT_FALSE(decode_answer(200, encode(answer)));
    EXPECT_FALSE(decode_answer(200, ""));
    EXPECT_FALSE(decode_answer(502, "<html>bad gateway</html>"));
    ASSERT_TRUE(decode_answer(503, ""));
    EXPECT_EQ(decode_answer(503, "")->status, 503);

    const auto batch = decode_answer_batch(encode_batch({answer, BranchAnswer{}}));
    ASSERT_TRUE(batch);
    ASSERT_EQ(batch->size(), 2U);
    EXPECT_EQ((*batch)[0].status, 409);
    EXPECT_EQ((*batch)[1].status, 200);
}

// Purpose: a reason longer than the limit is cut between characters, not in the middle of one.
TEST(BranchAnswer, carries_the_kind_of_a_refusal) {
    BranchAnswer answer;
    EXPECT_EQ(encode(answer), R"({"status":200})");
    for (const auto kind : vocabulary::all<vocabulary::RefusalKind>) {
        answer.kind = kind;
        EXPECT_EQ(decode_answer(200, encode(answer))->kind, kind);
        EXPECT_EQ(decode_answer_batch(encode_batch({answer}))->front().kind, kind);
    }
}

// Purpose: released participants may use the name for something else, and later ones may add kinds.
TEST(BranchAnswer, ignores_a_kind_that_it_does_not_know) {
    for (const std::string kind : {R"("payment")", R"("")", "7", "null", R"({"a":["settled"]})"}) {
        const auto answer =
            decode_answer(200, R"({"kind":)" + kind + R"(,"status":200,"vote":"no"})");
        ASSERT_TRUE(answer) << kind;
        EXPECT_EQ(answer->kind, std::nullopt) << kind;
        EXPECT_EQ(answer->vote, Vote::no) << kind;
    }
}

TEST(BranchAnswer, cuts_long_reasons_between_characters) {
    BranchAnswer answer;
    answer.reason = "x";
    while (answer.reason.size() < 2 * max_reason_bytes) {
        answer.reason += "€";
    }
    const auto decoded = decode_answer(200, encode(answer));
    ASSERT_TRUE(decoded);
    EXPECT_LE(decoded->reason.size(), max_reason_bytes);
    EXPECT_GT(decoded->reason.size(), max_reason_bytes - 4);
    EXPECT_EQ(answer.reason.substr(0, decoded->reason.size()), decoded->reason);
}

// Purpose: a participant that says too much is understood all the same.
TEST(BranchAnswer, cuts_what_is_too_much_and_keeps_the_meaning) {
    const auto read = [](const std::string& reason) {
        return decode_answer(409, R"({"status":409,"retry_after_ms":99999999999,"reason":")" +
                                      reason + "\"}");
    };
    const auto wordy = read(std::string(5000, 'x') + "\\n");
    ASSERT_TRUE(wordy) << wordy.error().detail;
    EXPECT_EQ(wordy->reason, std::string(1024, 'x'));
    EXPECT_EQ(wordy->retry_after, std::chrono::hours{24});
    std::string letters;
    for (int count = 0; count < 600; ++count) {
        letters += "ж";
    }
    const auto cyrillic = read(letters);
    ASSERT_TRUE(cyrillic);
    EXPECT_EQ(cyrillic->reason, letters);
    // Replacing what is no UTF-8 makes it longer: the limit is on what is sent.
    BranchAnswer latin;
    latin.reason = std::string(1000, '\xe9');
    EXPECT_LE(decode_answer(200, encode(latin))->reason.size(), max_reason_bytes);
}

// Purpose: a result over the limit must never look like a step without one. The outcome beside it,
// and the other answers of a batch, keep their meaning.
TEST(BranchAnswer, tells_a_result_that_is_too_large_from_none) {
    const auto read = [](std::size_t size) {
        const std::string result = '"' + std::string(size - 2, 'x') + '"';
        return decode_answer_batch(R"({"answers":[{"status":200,"outcome":"committed","result":)" +
                                   result + R"(},{"status":200,"outcome":"committed"}]})");
    };
    const auto largest = read(max_result_bytes);
    ASSERT_TRUE(largest);
    EXPECT_EQ(largest->front().result.size(), max_result_bytes);
    EXPECT_EQ(largest->front().refused_result_bytes, 0U);
    const auto larger = read(max_result_bytes + 1);
    ASSERT_TRUE(larger);
    EXPECT_EQ(larger->front().outcome, Outcome::committed);
    EXPECT_EQ(larger->front().result, "");
    EXPECT_EQ(larger->front().refused_result_bytes, max_result_bytes + 1);
    EXPECT_EQ(larger->back().refused_result_bytes, 0U);
}

// Purpose: ballots and their answers must survive the wire with and without optional members.
TEST(Ballot, round_trips) {
    BallotRequest request{"x", 2, {7, 3}, Outcome::committed, "secret"};
    const auto decoded = decode_ballot_request("x", 2, encode(request));
    ASSERT_TRUE(decoded);
    EXPECT_EQ(decoded->ballot, request.ballot);
    EXPECT_EQ(decoded->value, request.value);
    EXPECT_EQ(decoded->capability, "secret");
    request.value.reset();
    EXPECT_EQ(decode_ballot_request("x", 2, encode(request))->value, std::nullopt);
    EXPECT_FALSE(decode_ballot_request("x", 2, R"({"ballot":{"round":1,"proposer":1}})"));

    BallotAnswer answer;
    answer.granted = true;
    answer.promised = {7, 3};
    answer.accepted_ballot = Ballot{0, 0};
    answer.accepted_value = Outcome::committed;
    answer.outcome = Outcome::aborted;
    answer.reason = "r";
    const auto back = decode_ballot_answer(encode(answer));
    ASSERT_TRUE(back);
    EXPECT_TRUE(back->granted);
    EXPECT_EQ(back->promised, answer.promised);
    EXPECT_EQ(back->accepted_ballot, answer.accepted_ballot);
    EXPECT_EQ(back->accepted_value, answer.accepted_value);
    EXPECT_EQ(back->outcome, answer.outcome);
    answer.accepted_value.reset();
    EXPECT_FALSE(decode_ballot_answer(encode(answer)));
}

// Purpose: released participants may use these names for something else.
TEST(BranchAnswer, has_use_and_state_only_if_both_are_well_formed) {
    const std::string use = "0123456789abcdef-0123456789abcdef.0123456789abcdef.0123456789abcdef";
    const auto read = [](const std::string& its_use, const std::string& state) {
        return decode_answer(200,
                             R"({"status":200,"use":)" + its_use + R"(,"state":)" + state + "}")
            .value();
    };
    EXPECT_EQ(read('"' + use + '"', R"("prepared")").use, use);
    EXPECT_EQ(read('"' + use + '"', R"({"a":1})").use, "");
    EXPECT_EQ(read("\"g" + use.substr(1) + '"', R"("committed")").state, std::nullopt);
    EXPECT_EQ(read("7", R"("committed")").state, std::nullopt);
}

TEST(BranchStatus, round_trips) {
    for (const BranchState state : vocabulary::all<BranchState>) {
        EXPECT_EQ(decode_status(encode(BranchStatus{state}))->state, state);
    }
    EXPECT_FALSE(decode_status(R"({"state":"lost"})"));
}

TEST(BranchRequest, names_its_operation_in_the_path) {
    BranchRequest request = full_request();
    request.operation = Operation::commit_one_phase;
    EXPECT_EQ(target_of(request), "/v1/branches/order-4711.A_b/3/commit-one-phase");
}

} // namespace
} // namespace concordat::wire
