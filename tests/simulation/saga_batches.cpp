// The course in which a job's batches of sagas share a service with another caller's orders, beside
// a dead service and a hand-over: docs/internals/places.md. And the course in which the steps of
// such batches share commits: docs/internals/shared-commits.md.

#include "tests/simulation/world.hpp"

#include <utility>

namespace concordat::simulation {
namespace {

/// The slow work of such a batch takes a service much longer than an order may.
constexpr int batch = 150;
constexpr Milliseconds longest_order = 4'000;

core::BranchSpec booking_at(const char* participant, std::int64_t amount) {
    return {core::ParticipantName{participant},
            std::make_shared<const std::string>(std::to_string(amount)), std::chrono::seconds{10}};
}

} // namespace

/// Each takes the amount at alpha, on hold or with an undo, and then gives it to beta.
void World::place_sagas(int count, std::int64_t amount, bool holds, core::Duration timeout,
                        core::Duration delay) {
    const auto undo = holds ? std::nullopt : std::optional{core::Undo{}};
    for (; count > 0; --count) {
        core::BeginRequest& begin = order_in_the_sale();
        begin.protocol = core::Protocol::saga;
        begin.caller = "job";
        begin.timeout = timeout;
        begin.branches = {booking_at("alpha", amount), booking_at("beta", -amount)};
        core::Step first{.name = "s0", .undo = undo, .hold = holds};
        core::Step last{
            .name = "s1", .after = core::step_bit(0), .pivot = holds, .undo = undo, .delay = delay};
        begin.branches[0].step = std::make_shared<const core::Step>(std::move(first));
        begin.branches[1].step = std::make_shared<const core::Step>(std::move(last));
        proceed("t" + std::to_string(last_order_));
    }
}

/// Two orders need alpha and gamma. A lost vote may delay one of them.
void World::expect_orders_to_pass(const std::string& what) {
    const Participant& gamma = *participants_.at("gamma");
    const std::int64_t received = gamma.balance();
    for (int order = 0; order < 2; ++order) {
        core::BeginRequest& begin = order_in_the_sale();
        begin.caller = "shop";
        begin.branches = {booking_at("alpha", 3), booking_at("gamma", -3)};
        proceed("t" + std::to_string(last_order_));
    }
    for (const Milliseconds end = timeline_.now() + longest_order; gamma.balance() == received;) {
        if (timeline_.now() > end) {
            throw Violation("orders wait behind " + what + describe());
        }
        timeline_.run_until(timeline_.now() + 20);
    }
}

void World::share_services_with_sagas() {
    prepares_in_order_ = true;
    open_the_sale();
    Participant& alpha = *participants_.at("alpha");
    Participant& beta = *participants_.at("beta");
    const std::size_t bound = std::size_t{2} * alpha.registration().definition.max_concurrent_calls;
    const auto watch_bound = [&](Milliseconds time, std::size_t most) {
        for (const Milliseconds end = timeline_.now() + time; timeline_.now() < end;) {
            timeline_.run_until(timeline_.now() + 20);
            if (alpha.server().prepared_gids().size() > most) {
                throw Violation("holds exceed their bound" + describe());
            }
        }
    };

    // The sagas reach their deadline together while beta is down, and only their undos are slow.
    beta.crash();
    place_sagas(batch, -slow_amount, false, std::chrono::seconds{10});
    const std::int64_t taken = -slow_amount * batch;
    timeline_.run_until(timeline_.now() + 9'000);
    const bool all_have_begun = alpha.balance() == taken;
    for (const Milliseconds end = timeline_.now() + silence_holds_up + 5'000;
         all_have_begun && alpha.balance() == taken && timeline_.now() < end;) {
        timeline_.run_until(timeline_.now() + 100);
    }
    expect_orders_to_pass("a batch of undos");
    beta.start();
    come_to_rest();

    // The pivot's service is down, and a new leader may have to find the holds again.
    beta.crash();
    place_sagas(batch / 3, 2, true, std::chrono::seconds{timeline_.chance(500) ? 3 : 60});
    watch_bound(timeline_.between(1'000, 4'000), bound);
    if (timeline_.chance(500)) {
        transfer_leadership();
    }
    watch_bound(3'000, 2 * bound);
    beta.start();
    come_to_rest();

    // A new leader cannot tell which of these holds were sent. With a delay they need no room.
    place_sagas(batch, slow_amount, true, std::chrono::hours{1},
                std::chrono::milliseconds{timeline_.pick(2)});
    timeline_.run_until(timeline_.now() + timeline_.between(1'000, 2'000));
    transfer_leadership();
    timeline_.run_until(timeline_.now() + 1'000);
    expect_orders_to_pass("the holds that a new leader has taken over");
    come_to_rest();
}

void World::share_commits() {
    for (const auto& [name, participant] : participants_) {
        participant->share_commits();
    }
    length_ = {.cycles = 1, .trouble = 8'000};
    place_bursts_of_sagas();
    go_through_trouble();
}

void World::place_bursts_of_sagas() {
    for (std::uint64_t count = faults_on_ ? 2 + timeline_.pick(5) : 0; count > 0; --count) {
        core::BeginRequest& begin = order_in_the_sale();
        begin.timeout = std::chrono::milliseconds{timeline_.between(100, 4'000)};
        make_saga(begin);
        proceed("t" + std::to_string(last_order_));
    }
    timeline_.after(timeline_.between(100, 700), [this] { place_bursts_of_sagas(); });
}

} // namespace concordat::simulation
