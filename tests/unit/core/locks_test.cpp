// What a leader knows of sessions beside the log: who has renewed them, and since when he leads.

#include "tests/unit/core/one_node.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

class Locks : public OneNode {
protected:
    /// The reply to a request that is answered within a few turns.
    template <class Kind, class Request>
    Kind ask(Request request) {
        const RequestToken token = next_token();
        core.request(token, std::move(request));
        turn();
        for (auto& [of, reply] : replies) {
            if (of == token) {
                EXPECT_TRUE(std::holds_alternative<Kind>(reply)) << reply.index();
                return std::get<Kind>(reply);
            }
        }
        ADD_FAILURE() << "no answer";
        return {};
    }
    SessionId open(const char* key, Duration ttl = 10s, Duration delay = 0s) {
        return ask<SessionReply>(OpenSessionRequest{key, "tester", ttl, delay, {}}).session.id;
    }
    ClaimRequest claim(const SessionId& session, const char* id, bool may_wait = true) {
        return {session, std::nullopt, id, "", {{"a"}}, may_wait, 60s};
    }
    /// In steps, as a node that has work.
    void pass(Duration time) {
        for (const Instant end = now + time; now < end;) {
            now = std::min(end, now + 100ms);
            core.advance(now, {});
            turn();
        }
    }
    bool is_open(const SessionId& session) { return core.state().locks().find(session) != nullptr; }
};

TEST_F(Locks, cost_one_entry_and_nothing_for_tries_and_renewals) {
    const SessionId session = open("first");
    const std::size_t before = entries.size();
    EXPECT_TRUE(ask<ClaimReply>(claim(session, "one")).claim.is_held);
    EXPECT_EQ(entries.size(), before + 1);
    EXPECT_EQ(ask<Rejected>(claim(session, "two", false)).code, RejectCode::lock_taken);
    EXPECT_EQ(ask<SessionReply>(RenewSessionRequest{session}).session.claims.size(), 1U);
    EXPECT_EQ(entries.size(), before + 1);
}

// The others are not told that it was not their turn.
TEST_F(Locks, are_handed_on_by_one_answer_however_many_wait) {
    const SessionId holder = open("holder");
    static_cast<void>(ask<ClaimReply>(claim(holder, "held")));
    std::vector<RequestToken> waiting;
    for (int i = 0; i < 1'000; ++i) {
        const SessionId session = open(("waits-" + std::to_string(i)).c_str());
        waiting.push_back(next_token());
        core.request(waiting.back(), claim(session, "one"));
    }
    turn();
    replies.clear();
    entries.clear();
    const RequestToken release = next_token();
    core.request(release, ReleaseRequest{holder, "held"});
    turn();
    ASSERT_EQ(replies.size(), 2U);
    EXPECT_EQ(entries.size(), 1U);
    for (const auto& [token, reply] : replies) {
        EXPECT_TRUE(token == release || token == waiting.front());
        if (const auto* held = std::get_if<ClaimReply>(&reply)) {
            EXPECT_TRUE(held->claim.is_held);
        }
    }
}

TEST_F(Locks, end_with_a_session_that_is_not_renewed) {
    const SessionId renewed = open("renewed");
    const SessionId silent = open("silent", 10s, 5s);
    pass(9s);
    static_cast<void>(ask<SessionReply>(RenewSessionRequest{renewed}));
    pass(7s);
    EXPECT_TRUE(is_open(silent)) << "its delay is not over";
    pass(2s);
    EXPECT_FALSE(is_open(silent));
    EXPECT_TRUE(is_open(renewed));
    EXPECT_EQ(ask<Rejected>(RenewSessionRequest{silent}).code, RejectCode::session_ended);
}

TEST_F(Locks, of_a_restored_group_wait_only_for_the_rest_of_the_time_after_a_restart) {
    const auto begin_with = [this](SnapshotContent content) {
        core.lost_leadership(std::nullopt);
        core.restore(std::move(content));
        core.became_leader();
        turn();
    };
    static_cast<void>(ask<DoneReply>(NoteDoneRequest{"a", "today"}));
    begin_with(as_restored(core.state().capture(), LogIndex{index += 1'000}));
    pass(55s);
    begin_with(core.state().capture());
    pass(55s);
    begin_with(core.state().capture());
    pass(31s);
    EXPECT_TRUE(is_open(lost_group())) << "the log knows of 100 s";
    EXPECT_TRUE(ask<LockPage>(ListLocksRequest{}).is_suspended);
    const SnapshotContent saved = core.state().capture();
    pass(3s);
    EXPECT_FALSE(ask<LockPage>(ListLocksRequest{}).is_suspended);
    EXPECT_FALSE(is_open(lost_group()));

    begin_with(as_restored(saved, LogIndex{index += 1'000}));
    pass(131s);
    EXPECT_TRUE(is_open(lost_group())) << "another restore waits for the whole time";
}

// Its client has not heard of the first answer, and counts from the request that is answered.
TEST_F(Locks, are_renewed_by_whoever_opens_the_session_again) {
    const SessionId session = open("first");
    pass(9s);
    EXPECT_EQ(open("first"), session);
    pass(9s);
    EXPECT_TRUE(is_open(session));
    const auto repeated = [&] {
        ClaimRequest request = claim({}, "one");
        request.opens = OpenSessionRequest{"first", "tester", 10s, 0s, {}};
        return request;
    };
    static_cast<void>(ask<ClaimReply>(repeated()));
    pass(9s);
    static_cast<void>(ask<ClaimReply>(repeated()));
    pass(9s);
    EXPECT_TRUE(is_open(session));
}

// What was renewed at another leader is not known here.
TEST_F(Locks, last_longer_under_a_new_leader) {
    const SessionId session = open("first");
    pass(9s);
    core.lost_leadership(std::nullopt);
    core.became_leader();
    turn();
    pass(12s);
    EXPECT_TRUE(is_open(session));
    pass(2s);
    EXPECT_FALSE(is_open(session));
}

// A client's clock may run slower by a twelfth than it should, and this one's faster.
TEST_F(Locks, outlast_a_clock_that_is_being_corrected) {
    const SessionId session = open("first", 12s);
    const Duration believed = Duration{12s} * 12 / 11;
    pass(believed * 13 / 12);
    EXPECT_TRUE(is_open(session));
    pass(1s);
    EXPECT_FALSE(is_open(session));
}

// Renewals may have waited in the sockets meanwhile; and another node may lead by now.
TEST_F(Locks, survive_a_leader_that_stood_still) {
    const SessionId session = open("first");
    now += 1min;
    core.advance(now, {});
    turn();
    ASSERT_TRUE(is_open(session));
    const std::size_t before = entries.size();
    static_cast<void>(ask<SessionReply>(RenewSessionRequest{session}));
    EXPECT_EQ(entries.size(), before + 1) << "it was answered from memory";
    static_cast<void>(ask<SessionReply>(RenewSessionRequest{session}));
    EXPECT_EQ(entries.size(), before + 1);
    pass(14s);
    EXPECT_FALSE(is_open(session));
}

// The acknowledgement took so long that another node may lead by now.
TEST_F(Locks, are_extended_by_no_answer_that_rests_on_an_old_entry) {
    const auto opening = [&](const char* key) {
        ClaimRequest request = claim({}, key);
        request.opens = OpenSessionRequest{key, "tester", 10s, 0s, {}};
        request.wait_limit = 0s;
        return request;
    };
    const SessionId holder = ask<ClaimReply>(opening("holds")).session;
    core.request(next_token(), opening("waits"));
    turn();
    const RequestToken given_up = next_token();
    core.request(given_up, opening("in-flight"));
    Actions slow = core.take_actions();
    core.forget_request(given_up);
    pass(2s);
    core.request(next_token(), opening("in-flight"));
    core.advance(now, {});
    core.apply(LogIndex{++index}, std::move(slow.append));
    core.request(next_token(), RenewSessionRequest{holder});
    core.request(next_token(), OpenSessionRequest{"holds", "tester", 10s, 0s, {}});
    core.request(next_token(), opening("holds"));
    core.request(next_token(), opening("waits"));
    core.request(next_token(), claim(holder, "holds"));
    core.request(next_token(), claim(SessionId{"s-of-the-next-leader"}, "one"));
    core.advance(now, {});
    Actions fresh = core.take_actions();
    EXPECT_EQ(fresh.replies.size(), 0U);
    core.apply(LogIndex{++index}, std::move(fresh.append));
    core.advance(now, {});
    EXPECT_EQ(core.take_actions().replies.size(), 7U);
}

TEST_F(Locks, tell_those_who_watch_when_a_holder_has_moved) {
    const SessionId session = open("first");
    static_cast<void>(ask<ClaimReply>(claim(session, "one")));
    const LockView before = ask<LockReply>(GetLockRequest{"a", {}, {}, 60s}).lock;
    const RequestToken watches = next_token();
    core.request(watches, GetLockRequest{"a", {}, before.version, 60s});
    turn();
    replies.clear();
    static_cast<void>(ask<SessionReply>(DescribeSessionRequest{session, {{"url", "http://b"}}}));
    const auto told = std::ranges::find(replies, watches, &decltype(replies)::value_type::first);
    ASSERT_NE(told, replies.end());
    const LockView& after = std::get<LockReply>(told->second).lock;
    EXPECT_EQ(after.holders.at(0).metadata.at("url"), "http://b");
    EXPECT_EQ(after.token, before.token);
}

// Whoever has the lock next must hear of it from any leader.
TEST_F(Locks, remember_what_was_done_under_them) {
    EXPECT_FALSE(ask<DoneReply>(WasDoneRequest{"reports", "monday"}).done_at);
    EXPECT_TRUE(ask<DoneReply>(NoteDoneRequest{"reports", "monday"}).done_at);
    const std::size_t before = entries.size();
    EXPECT_TRUE(ask<DoneReply>(WasDoneRequest{"reports", "monday"}).done_at);
    EXPECT_EQ(entries.size(), before + 1) << "it was answered from memory";
}

TEST_F(Locks, are_asked_for_by_one_session_for_each_key) {
    const RequestToken first = next_token();
    const RequestToken second = next_token();
    core.request(first, OpenSessionRequest{"same", "tester", 10s, 0s, {}});
    core.request(second, OpenSessionRequest{"same", "tester", 10s, 0s, {}});
    turn();
    EXPECT_EQ(core.state().locks().sessions().size(), 1U);
    EXPECT_EQ(replies.size(), 2U);
}

} // namespace
} // namespace concordat::core
