// A course in which all clients want one row: docs/internals/places.md.

#include "tests/simulation/world.hpp"

#include <utility>

namespace concordat::simulation {
namespace {

constexpr int clients = 60;
/// Shorter than the lock time-out, which would end a standstill.
constexpr Milliseconds longest_hold = 1'200;

core::BranchSpec booking(const char* participant, std::int64_t amount) {
    return {core::ParticipantName{participant},
            std::make_shared<const std::string>(std::to_string(amount)), std::chrono::seconds{10}};
}

/// The steps run one after the other. All but the last are on hold.
void make_steps(core::BeginRequest& begin) {
    begin.protocol = core::Protocol::saga;
    for (std::size_t index = 0; index < begin.branches.size(); ++index) {
        core::Step step;
        step.name = "s" + std::to_string(index);
        step.after = core::step_bit(index) - 1;
        step.hold = index + 1 < begin.branches.size();
        if (!step.hold) {
            step.undo.emplace();
        }
        begin.branches[index].step = std::make_shared<const core::Step>(std::move(step));
    }
}

} // namespace

void World::hold_a_flash_sale() {
    for (const auto& [name, participant] : participants_) {
        participant->prepare_for_a_sale();
    }
    bring_up();
    timeline_.run_until(timeline_.now() + 5'000); // the nodes that lost their power are back
    for (int client = 0; client < clients; ++client) {
        const std::string name = "t" + std::to_string(++last_order_);
        Order& order = orders_[name];
        order.xid = order.begin.xid = core::Xid{name};
        order.begin.digest = name;
        order.begin.timeout = std::chrono::minutes{1};
        auto& branches = order.begin.branches;
        branches.push_back(booking("alpha", hot_amount));
        if (timeline_.chance(500)) { // a second row of the same service, before or after
            branches.insert(branches.begin() + (timeline_.chance(500) ? 1 : 0),
                            booking("alpha", 2));
            branches.push_back(booking("beta", -hot_amount - 2));
            make_steps(order.begin);
        } else {
            branches.push_back(booking("beta", -hot_amount));
            order.begin.protocol =
                timeline_.chance(500) ? core::Protocol::three_phase : core::Protocol::two_phase;
        }
        timeline_.after(timeline_.pick(100), [this, name] { proceed(name); });
    }
    std::vector<std::string> holders;
    Milliseconds since = timeline_.now();
    for (const Milliseconds end = since + 15'000; timeline_.now() < end;) {
        timeline_.run_until(timeline_.now() + 20);
        auto blocking = participants_.at("alpha")->server().blocking_gids();
        if (blocking.empty() || blocking != holders) {
            holders = std::move(blocking);
            since = timeline_.now();
        } else if (timeline_.now() - since > longest_hold) {
            throw Violation("a holder makes no progress: " + holders.front() + describe());
        }
    }
    come_to_rest();
}

} // namespace concordat::simulation
