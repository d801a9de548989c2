#include "tests/unit/client/scripted_node.hpp"

#include <concordat/error.hpp>
#include <concordat/saga.hpp>

#include <gtest/gtest.h>

#include <thread>

namespace concordat::scripted {
namespace {

// Purpose: every run sees the time of the opening, and its value may be move-only.
TEST(SagaFunction, knows_when_it_was_opened) {
    Node node({{201, R"({"xid":"x","state":"active","created_at":"1970-01-02T00:00:01.007Z"})"},
               {200, committed}});
    const auto done = Client(patient_options_for(node)).saga(Xid::random(), [](const Saga& saga) {
        return std::make_unique<std::chrono::nanoseconds>(saga.started().time_since_epoch());
    });
    EXPECT_EQ(*done.value(), 24h + 1007ms);
    EXPECT_TRUE(node.requests().back().ends_with("/commit"));
}

// Purpose: a commit must not leave out a step that another thread still waits for.
TEST(SagaFunction, a_step_under_way_stops_the_run) {
    Node node({{201, active}, {silence, ""}, {200, committed}});
    Client client(patient_options_for(node));
    std::jthread other;
    const auto done = client.saga(Xid::random(), [&](const Saga& saga) {
        other = std::jthread([saga] { EXPECT_FALSE(saga.hold("p", "1")); });
        node.wait_for_requests(2);
    });
    client.stop();
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().kind, TransactionError::Kind::stopped);
}

// Purpose: another run may commit, so a refusal counts as aborted only if a node says so.
TEST(SagaFunction, a_refusal_is_not_aborted_without_the_coordinators) {
    using Kind = TransactionError::Kind;
    for (const auto& [body, kind] :
         {std::pair{"<h1>Conflict</h1>", Kind::unknown},
          std::pair{R"({"code":"already-decided","effect":"none"})", Kind::stopped}}) {
        Node node({{201, active}, {409, body}});
        const auto done = Client(patient_options_for(node)).saga(Xid::random(), [](const Saga&) {
            return TransactionResult<void>(TransactionError::refusal("no"));
        });
        ASSERT_FALSE(done);
        EXPECT_EQ(done.error().kind, kind);
        EXPECT_TRUE(node.requests().back().ends_with("/abort"));
    }
}

TEST(SagaFunction, takes_no_absent_result_of_a_held_step_for_null) {
    Node node({{201, active}, {200, R"({"phase":"prepared"})"}});
    const auto done = Client(patient_options_for(node)).saga(Xid::random(), [](const Saga& saga) {
        return saga.hold_for_result("p", "1");
    });
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().kind, TransactionError::Kind::stopped);
    EXPECT_FALSE(node.requests().back().ends_with("/commit"));
}

TEST(SagaFunction, aborts_with_the_code_and_the_details_of_its_refusal) {
    Node node({{201, active},
               {200, R"({"phase":"refused","refusal_code":"no_stock","details":[2]})"},
               {200, R"({"xid":"x","state":"aborted","outcome":"aborted"})"}});
    const auto done = Client(patient_options_for(node)).saga(Xid::random(), [](const Saga& saga) {
        saga.hold("p", "1").value();
    });
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().kind, TransactionError::Kind::aborted);
    EXPECT_EQ(done.error().code + done.error().details, "no_stock[2]");
    EXPECT_TRUE(node.requests().back().ends_with("/abort"));
}

// Purpose: a consumer learns from the error of a saga whether its record must wait.
TEST(SagaFunction, tells_an_outage_from_a_fault_of_the_request) {
    const auto waits = [](Node& node) {
        const auto hold = [](const Saga& saga) { return saga.hold("p", "1"); };
        return inbox::must_wait(
            Client(patient_options_for(node)).saga(Xid::random(), hold).error());
    };
    for (const auto& [body, is_outage] :
         {std::pair{R"({"code":"participant-paused","effect":"none"})", true},
          std::pair{R"({"code":"registration-closed","effect":"none"})", false}}) {
        Node at_opening({{409, body}, {200, active}});
        Node at_step({{201, active}, {409, body}, {200, active}});
        EXPECT_EQ(waits(at_opening), is_outage) << body;
        EXPECT_EQ(waits(at_step), is_outage) << body;
    }
}

// Purpose: a payload that is no JSON must not become members of the request.
TEST(SagaFunction, a_malformed_payload_stops_the_run_and_is_not_sent) {
    Node node({{201, active}, {200, committed}});
    EXPECT_FALSE(Client(patient_options_for(node)).saga(Xid::random(), [](const Saga& saga) {
        EXPECT_FALSE(saga.step("p", "1", Saga::Undo::with(R"(1,"participant":"q")")));
    }));
    EXPECT_EQ(node.requests().size(), 1U);
}

} // namespace
} // namespace concordat::scripted
