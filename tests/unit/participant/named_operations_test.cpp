#include "participant-sdk/src/service/named_operations.hpp"

#include <concordat/service.hpp>
#include <concordat/testing.hpp>
#include <concordat/typed.hpp>

#include <gtest/gtest.h>

namespace concordat {
namespace {

PostgresWork telling(const std::string& name) {
    return [name](const PostgresBranch& branch) {
        return vote_no(name + ' ' + std::string(branch.payload()));
    };
}

// Purpose: a payload reaches only the handler that it names, with its digits unchanged.
TEST(NamedOperation, is_chosen_by_the_payload) {
    using Handlers = NamedOperations::Handlers;
    NamedOperations all{
        {{"pay", {telling("pay"), telling("refund")}}, {"ship", {telling("ship"), {}}}}, {}};
    const auto heard = [&all](std::string_view payload,
                              PostgresWork Handlers::* which = &Handlers::work) {
        return testing::vote(std::bind_front(&NamedOperations::run, &all, which), payload, {})
            .reason;
    };
    EXPECT_EQ(heard(R"({"payload": [1.10], "operation": "pay"})"), "pay [1.10]");
    EXPECT_EQ(heard(payload_of(operation("pay", operation("ship", 1)))),
              R"(pay {"operation":"ship","payload":1})");
    EXPECT_EQ(heard(R"({"payload": {"operation": "ship", "payload": 1}, "results": {"a":2}})"),
              R"(ship {"payload":1,"results":{"a":2}})");
    EXPECT_EQ(heard(payload_of(operation("pay", 1)), &Handlers::undo), "refund 1");
    EXPECT_EQ(heard(payload_of(operation("ship", 1)), &Handlers::undo),
              "the operation ship has no undo");
    EXPECT_EQ(heard("7"), "the payload names no operation; this service has: pay, ship");
    all.unnamed.work = telling("work");
    EXPECT_EQ(heard("7"), "work 7");
    EXPECT_EQ(heard(R"({"operation": "Pay"})"),
              "the payload names an unknown operation; this service has: pay, ship");
}

// Purpose: a second handler must not silently replace the first.
TEST(NamedOperation, is_added_once) {
    Service wallet({.name = "wallet"});
    wallet.operation("pay", telling("first"));
    EXPECT_THROW(wallet.operation("pay", telling("second")), std::invalid_argument);
}

} // namespace
} // namespace concordat
