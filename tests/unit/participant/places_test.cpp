#include "participant-sdk/src/participant/places.hpp"

#include <gtest/gtest.h>

#include <string>

namespace concordat::participant {
namespace {

using namespace std::chrono_literals;

class PlacesTest : public ::testing::Test {
protected:
    void add(Places& to, const std::string& xids) {
        for (const char xid : xids) {
            to.add({&xid, 1}, [this, xid] { started += xid; });
        }
    }
    /// The xids of the calls that may begin now.
    std::string start(Places& of) {
        while (of.has_next()) {
            of.next(now)();
        }
        return std::exchange(started, {});
    }
    static Blockers named(const char* xid, bool are_certain) {
        return {{Xid::parse(xid).value_or(Xid::random())}, are_certain};
    }

    Places places{2, true};
    Places::Time now{};
    std::string started;
};

TEST_F(PlacesTest, gives_the_spare_place_to_a_transaction_with_a_prepared_branch) {
    places.note_prepared("h");
    add(places, "abcgh");
    EXPECT_EQ(start(places), "abh");
    places.note_prepared("g");
    EXPECT_EQ(start(places), "");
    places.leave(now);
    EXPECT_EQ(start(places), "g");
    places.leave(now);
    places.leave(now);
    EXPECT_EQ(start(places), "c");
}

TEST_F(PlacesTest, lets_only_a_certain_blocker_pass_the_spare_place) {
    add(places, "abcde");
    places.hear(named("c", false), now);
    EXPECT_EQ(start(places), "abc");
    places.hear(named("d", false), now);
    EXPECT_EQ(start(places), "");
    places.hear(named("e", true), now);
    EXPECT_EQ(start(places), "e");
}

TEST_F(PlacesTest, asks_less_often_while_nothing_moves) {
    add(places, "ab");
    EXPECT_EQ(start(places), "ab");
    EXPECT_FALSE(places.question_due());
    add(places, "cd");
    for (const auto pause : {10ms, 20ms, 40ms, 80ms, 80ms}) {
        EXPECT_EQ(places.question_due(), now + pause);
        now += pause;
        places.hear({}, now);
    }
    places.leave(now);
    EXPECT_EQ(start(places), "c");
    EXPECT_EQ(places.question_due(), now + 10ms);
}

TEST_F(PlacesTest, lets_nothing_pass_a_single_place_or_a_store_without_locks) {
    Places single(1, true);
    Places without_locks(2, false);
    for (Places* one : {&single, &without_locks}) {
        one->note_prepared("h");
        add(*one, "abh");
        EXPECT_FALSE(start(*one).contains('h'));
        EXPECT_FALSE(one->question_due());
    }
}

} // namespace
} // namespace concordat::participant
