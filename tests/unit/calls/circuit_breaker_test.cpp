#include "coordinator/calls/circuit_breaker.hpp"

#include <gtest/gtest.h>

namespace concordat::calls {
namespace {

using namespace std::chrono_literals;

constexpr CircuitBreaker::Clock::time_point start{1h};

void open(CircuitBreaker& breaker, int failures) {
    for (int i = 0; i < failures; ++i) {
        EXPECT_TRUE(breaker.allow(start));
        breaker.failed(start, start);
    }
}

// After enough failures in a row calls are held back, but for a probe now and then.
TEST(CircuitBreaker, opens_and_probes) {
    CircuitBreaker breaker(3, 100ms);
    open(breaker, 3);
    EXPECT_FALSE(breaker.allow(start + 99ms));
    EXPECT_TRUE(breaker.allow(start + 100ms));
    EXPECT_FALSE(breaker.allow(start + 100ms)) << "one is enough";
    EXPECT_TRUE(breaker.allow(start + 200ms)) << "the first one may hang for a reason of its own";
    breaker.succeeded(start + 210ms);
    EXPECT_TRUE(breaker.allow(start + 210ms));
    EXPECT_TRUE(breaker.allow(start + 210ms));
}

// Calls that wait for a locked row time out in masses, while others are answered.
TEST(CircuitBreaker, counts_no_failure_of_a_participant_that_answers) {
    CircuitBreaker breaker(2, 100ms);
    breaker.succeeded(start + 1s);
    for (int i = 0; i < 5; ++i) {
        breaker.failed(start, start + 10s);
    }
    EXPECT_TRUE(breaker.allow(start + 10s));
    breaker.failed(start + 2s, start + 12s);
    breaker.failed(start + 2s, start + 12s);
    EXPECT_FALSE(breaker.allow(start + 12s)) << "nothing was answered since these";
}

} // namespace
} // namespace concordat::calls
