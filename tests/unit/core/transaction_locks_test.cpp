// Transactions that hold locks: when they start, who waits for them, and when they let go.

#include "tests/unit/core/one_node.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

class TransactionLocks : public OneNode {
protected:
    static BeginRequest order(const char* xid, std::vector<LockWish> locks,
                              Protocol protocol = Protocol::two_phase, Mode mode = Mode::submit) {
        BeginRequest request;
        request.xid = Xid{xid};
        request.protocol = protocol;
        request.mode = mode;
        request.timeout = 10s;
        request.locks = std::move(locks);
        const auto payload = std::make_shared<const std::string>("{}");
        for (const char* name : {"a", "b"}) {
            if (mode == Mode::submit) {
                request.branches.push_back({ParticipantName{name}, payload, std::nullopt});
            }
            if (mode == Mode::submit && protocol == Protocol::saga) {
                request.branches.back().step = std::make_shared<const Step>(
                    Step{.name = name, .undo = Undo{{}, payload, std::nullopt}});
            }
        }
        return request;
    }
    RequestToken ask(ClientRequest request) {
        const RequestToken token = next_token();
        core.request(token, std::move(request));
        turn();
        return token;
    }
    /// Null: there is none of this kind yet.
    template <class Kind>
    const Kind* answer_to(RequestToken token) {
        for (const auto& [of, reply] : replies) {
            if (of == token && std::holds_alternative<Kind>(reply)) {
                return std::get_if<Kind>(&reply);
            }
        }
        return nullptr;
    }
    std::size_t calls_of(const char* xid) {
        return static_cast<std::size_t>(std::ranges::count(
            calls, Xid{xid}, [](const ParticipantCall& call) { return call.key.xid; }));
    }
    /// Answers everything until nobody is called any more.
    void finish() {
        while (!calls.empty()) {
            answer_all();
            pass(50ms);
        }
        pass(50ms);
    }
    void pass(Duration time) {
        for (const Instant end = now + time; now < end;) {
            now = std::min(end, now + 50ms);
            core.advance(now, {});
            turn();
        }
    }
    void change_leader() {
        calls.clear();
        core.lost_leadership(std::nullopt);
        core.became_leader();
        turn();
    }
    const TransactionRecord& record(const char* xid) { return *core.state().find(Xid{xid}); }
    bool is_free(const char* lock) { return core.state().locks().find_lock(lock) == nullptr; }
    std::uint64_t token_of(const char* lock) { return core.state().locks().find_lock(lock)->token; }
    /// Held by a client, whose session is not renewed.
    SessionId hold(const char* lock) {
        const RequestToken token = ask(ClaimRequest{
            {}, OpenSessionRequest{"key", "tester", 2s, 0s, {}}, "claim", "", {{lock}}, true, 60s});
        return answer_to<ClaimReply>(token)->session;
    }
};

TEST_F(TransactionLocks, keep_others_waiting_until_the_participants_are_done) {
    for (const Protocol protocol : {Protocol::two_phase, Protocol::three_phase, Protocol::saga}) {
        const std::string first = "first" + std::to_string(static_cast<int>(protocol));
        const std::string second = "second" + std::to_string(static_cast<int>(protocol));
        ask(order(first.c_str(), {{"customer"}}, protocol));
        ask(order(second.c_str(), {{"other"}, {"customer"}}, protocol));
        while (!is_finished(record(first.c_str()).state)) {
            ASSERT_EQ(calls_of(second.c_str()), 0U);
            ASSERT_FALSE(calls.empty());
            answer_all();
            pass(50ms);
        }
        EXPECT_GT(calls_of(second.c_str()), 0U);
        finish();
        EXPECT_EQ(record(second.c_str()).state, TransactionState::committed);
        EXPECT_TRUE(is_free("customer") && is_free("other"));
    }
}

TEST_F(TransactionLocks, pass_side_by_side_where_they_are_shared) {
    ask(order("one", {{"customer", true}}));
    ask(order("two", {{"customer", true}}));
    EXPECT_EQ(calls_of("one"), 2U);
    EXPECT_EQ(calls_of("two"), 2U);
}

// A participant that has not heard of the abort would still show what it did.
TEST_F(TransactionLocks, outlast_an_abort_that_nobody_hears) {
    ask(order("first", {{"customer"}}));
    ask(order("second", {{"customer"}}));
    pass(10s); // nobody votes
    EXPECT_EQ(record("first").state, TransactionState::aborting);
    calls.clear();
    pass(CoordinatorOptions{}.attention_after + 10s);
    EXPECT_EQ(record("first").state, TransactionState::aborting);
    EXPECT_EQ(record("second").state, TransactionState::aborted) << "its time was up";
    EXPECT_EQ(decision_of(record("second")).detail, "it did not get its locks in time: customer");
}

// Of a saga the steps are sealed.
TEST_F(TransactionLocks, that_come_too_late_begin_nothing) {
    for (const Protocol protocol : {Protocol::two_phase, Protocol::saga}) {
        const std::string late = "late" + std::to_string(static_cast<int>(protocol));
        ask(order(("first" + late).c_str(), {{"customer"}}));
        ask(order(late.c_str(), {{"customer"}}, protocol));
        pass(11s);
        EXPECT_TRUE(std::ranges::all_of(calls, [&](const ParticipantCall& call) {
            return call.key.xid != Xid{late} || call.key.operation == Operation::seal;
        }));
        finish();
        EXPECT_EQ(record(late.c_str()).state, TransactionState::aborted);
    }
}

TEST_F(TransactionLocks, and_places_survive_a_change_of_leaders) {
    ask(order("first", {{"customer"}}));
    ask(order("second", {{"customer"}}, Protocol::saga));
    ask(order("third", {{"customer"}}));
    change_leader();
    EXPECT_EQ(calls_of("first"), 2U);
    EXPECT_EQ(calls_of("second") + calls_of("third"), 0U);
    finish();
    for (const char* xid : {"first", "second", "third"}) {
        EXPECT_EQ(record(xid).state, TransactionState::committed);
    }
}

TEST_F(TransactionLocks, can_be_joined_to_those_of_their_client) {
    hold("customer");
    const std::uint64_t token = token_of("customer");
    ask(order("mine", {{"customer", false, token}}));
    EXPECT_EQ(calls_of("mine"), 2U);
    ask(order("other", {{"customer"}}));
    pass(5s); // the session ends
    EXPECT_EQ(core.state().locks().leases(), 0U);
    EXPECT_EQ(token_of("customer"), token);
    EXPECT_EQ(calls_of("other"), 0U);
    finish();
    EXPECT_EQ(record("other").state, TransactionState::committed);

    const RequestToken late = ask(order("late", {{"customer", false, token}}));
    EXPECT_EQ(answer_to<Rejected>(late)->code, RejectCode::lock_lost);
    EXPECT_EQ(core.state().find(Xid{"late"}), nullptr);
}

// Between the request and its entry.
TEST_F(TransactionLocks, abort_who_loses_them_before_he_begins) {
    const SessionId session = hold("customer");
    const std::uint64_t token = token_of("customer");
    core.request(next_token(), CloseSessionRequest{session});
    const RequestToken late = ask(order("late", {{"customer", false, token}}));
    EXPECT_EQ(answer_to<TransactionReply>(late)->view.outcome, Outcome::aborted);
    EXPECT_EQ(decision_of(record("late")).detail, "its client lost a lock before it began");
    EXPECT_EQ(calls_of("late"), 0U);
    EXPECT_TRUE(is_free("customer"));
    pass(1s);
    EXPECT_EQ(core.figures().in_flight, 0U);
}

TEST_F(TransactionLocks, open_a_program_s_transaction_when_it_has_them) {
    ask(order("first", {{"customer"}}));
    const RequestToken opened =
        ask(order("second", {{"customer"}}, Protocol::two_phase, Mode::interactive));
    EXPECT_FALSE(answer_to<TransactionReply>(opened));
    const auto payload = std::make_shared<const std::string>("{}");
    const EnlistRequest enlist{Xid{"second"}, {ParticipantName{"a"}, payload, std::nullopt}};
    EXPECT_EQ(answer_to<Rejected>(ask(enlist))->code, RejectCode::lock_taken);
    EXPECT_EQ(answer_to<Rejected>(ask(DecideRequest{.xid = Xid{"second"}}))->code,
              RejectCode::lock_taken);
    finish();
    ASSERT_TRUE(answer_to<TransactionReply>(opened));
    EXPECT_FALSE(answer_to<TransactionReply>(opened)->view.waits_for_locks);
    EXPECT_TRUE(answer_to<TransactionReply>(ask(enlist)));
}

TEST_F(TransactionLocks, are_not_asked_for_by_one_that_is_known) {
    ask(InquiryRequest{.xid = Xid{"x"}}); // which aborts what is not known
    ask(order("x", {{"customer"}}));
    EXPECT_EQ(record("x").state, TransactionState::aborted);
    EXPECT_TRUE(is_free("customer"));
}

TEST_F(TransactionLocks, belong_to_no_client) {
    ask(order("x", {{"customer"}}));
    const SessionId session = session_for(Xid{"x"});
    for (const RequestToken token :
         {ask(CloseSessionRequest{session}), ask(RenewSessionRequest{session}),
          ask(ReleaseRequest{session, "all"}),
          ask(ClaimRequest{session, std::nullopt, "mine", "", {{"other"}}, true, 1s})}) {
        ASSERT_TRUE(answer_to<Rejected>(token));
        EXPECT_EQ(answer_to<Rejected>(token)->code, RejectCode::session_ended);
    }
    EXPECT_FALSE(is_free("customer"));
    const RequestToken sessions = ask(ListSessionsRequest{});
    EXPECT_TRUE(answer_to<SessionPage>(sessions)->items.empty());
}

TEST_F(TransactionLocks, can_be_taken_away_by_an_operator) {
    ask(order("first", {{"customer"}}));
    ask(order("second", {{"customer"}}));
    ask(FreeLockRequest{"customer", token_of("customer"), "ann", "b is gone for good"});
    EXPECT_EQ(calls_of("second"), 2U);
    finish();
    EXPECT_EQ(record("first").state, TransactionState::committed);
    EXPECT_TRUE(is_free("customer"));
}

} // namespace
} // namespace concordat::core
