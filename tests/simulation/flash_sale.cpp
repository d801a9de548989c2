// Courses in which all clients want the same rows: docs/internals/places.md.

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

void World::open_the_sale() {
    for (const auto& [name, participant] : participants_) {
        participant->prepare_for_a_sale();
    }
    bring_up();
    timeline_.run_until(timeline_.now() + 5'000); // the nodes that lost their power are back
}

/// The caller adds the branches, and lets the client proceed.
core::BeginRequest& World::order_in_the_sale() {
    const std::string name = "t" + std::to_string(++last_order_);
    Order& order = orders_[name];
    order.xid = order.begin.xid = core::Xid{name};
    order.begin.digest = name;
    order.begin.timeout = std::chrono::minutes{1};
    return order.begin;
}

void World::hold_a_flash_sale() {
    open_the_sale();
    for (int client = 0; client < clients; ++client) {
        core::BeginRequest& begin = order_in_the_sale();
        auto& branches = begin.branches;
        branches.push_back(booking("alpha", hot_amount));
        if (timeline_.chance(500)) { // a second row of the same service, before or after
            branches.insert(branches.begin() + (timeline_.chance(500) ? 1 : 0),
                            booking("alpha", 2));
            branches.push_back(booking("beta", -hot_amount - 2));
            make_steps(begin);
        } else {
            branches.push_back(booking("beta", -hot_amount));
            begin.protocol =
                timeline_.chance(500) ? core::Protocol::three_phase : core::Protocol::two_phase;
        }
        timeline_.after(timeline_.pick(100),
                        [this, name = "t" + std::to_string(last_order_)] { proceed(name); });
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

void World::hold_an_ordered_sale() {
    prepares_in_order_ = true;
    open_the_sale();
    const auto place_all = [this](std::vector<core::BranchSpec> branches) {
        for (int client = 0; client < clients; ++client) {
            core::BeginRequest& begin = order_in_the_sale();
            std::swap(branches.front(), branches[timeline_.pick(branches.size())]);
            begin.branches = branches;
            begin.protocol =
                timeline_.chance(500) ? core::Protocol::three_phase : core::Protocol::two_phase;
            timeline_.after(timeline_.pick(100),
                            [this, name = "t" + std::to_string(last_order_)] { proceed(name); });
        }
    };
    const Participant& alpha = *participants_.at("alpha");
    Participant& beta = *participants_.at("beta");

    const std::size_t bound = std::size_t{2} * alpha.registration().definition.max_concurrent_calls;
    const auto committed = ledger_.committed();
    beta.crash();
    timeline_.after(timeline_.pick(3'000), [&beta] { beta.start(); });
    place_all({booking("alpha", 2), booking("beta", -2)});
    for (const Milliseconds end = timeline_.now() + 30'000;
         ledger_.committed() < committed + clients;) {
        timeline_.run_until(timeline_.now() + 5);
        if (alpha.server().prepared_gids().size() >= bound) {
            throw Violation("prepared branches exceed their bound" + describe());
        }
        if (timeline_.now() > end) {
            throw Violation("orders have not waited out the restart of a service" + describe());
        }
    }

    place_all({booking("alpha", hot_amount), booking("beta", hot_amount),
               booking("gamma", -2 * hot_amount)});
    std::pair<std::vector<std::string>, std::vector<std::string>> holders;
    Milliseconds since = timeline_.now();
    for (const Milliseconds end = since + 15'000; timeline_.now() < end;) {
        timeline_.run_until(timeline_.now() + 20);
        const std::pair blocking{alpha.server().blocking_gids(), beta.server().blocking_gids()};
        if (std::exchange(holders, blocking) != blocking || blocking.first.empty() ||
            blocking.second.empty()) {
            since = timeline_.now();
        } else if (timeline_.now() - since > longest_hold) {
            throw Violation("a cycle of waits: " + holders.first.front() + " and " +
                            holders.second.front() + describe());
        }
    }
    come_to_rest();
}

void World::share_services() {
    // In order, a batch waits for room. Otherwise it waits in the participants' queues of calls.
    prepares_in_order_ = timeline_.chance(500);
    open_the_sale();
    const auto place = [this](int count, const char* other, std::int64_t amount,
                              core::Duration timeout, core::Protocol protocol) {
        for (; count > 0; --count) {
            core::BeginRequest& begin = order_in_the_sale();
            begin.branches = {booking("alpha", amount), booking(other, -amount)};
            begin.timeout = timeout;
            begin.protocol = protocol;
            proceed("t" + std::to_string(last_order_));
        }
    };
    const auto any_protocol = [this] {
        return timeline_.chance(500) ? core::Protocol::three_phase : core::Protocol::two_phase;
    };
    const Participant& alpha = *participants_.at("alpha");
    Participant& beta = *participants_.at("beta");
    const std::size_t bound = std::size_t{2} * alpha.registration().definition.max_concurrent_calls;
    const auto await_commits = [&](std::size_t count, std::size_t most_prepared) {
        for (const Milliseconds end = timeline_.now() + 60'000; ledger_.committed() < count;) {
            timeline_.run_until(timeline_.now() + 5);
            if (prepares_in_order_ && alpha.server().prepared_gids().size() > most_prepared) {
                throw Violation("prepared branches exceed their bound" + describe());
            }
            if (timeline_.now() > end) {
                throw Violation("a flow makes no progress" + describe());
            }
        }
    };

    // Nothing is skipped in a lone batch, so the bound holds across a change of leader.
    std::size_t committed = ledger_.committed();
    beta.pause(timeline_.between(500, 4'000));
    place(clients, "beta", 2, std::chrono::hours{1}, any_protocol());
    const Milliseconds hand_over = timeline_.between(200, 2'000);
    timeline_.after(hand_over, [this] { transfer_leadership(); });
    await_commits(committed + clients, bound);
    // The next part keeps its leader, because the prepares that a new one takes over may go first.
    timeline_.run_until(timeline_.now() + hand_over + 1'000);
    come_to_rest();

    // Orders pass a batch, whose backlog alone would take longer than they may.
    committed = ledger_.committed();
    const auto received = participants_.at("gamma")->balance();
    place(4 * clients, "beta", slow_amount, std::chrono::hours{1}, any_protocol());
    committed += 20;
    await_commits(committed, bound);
    place(2, "gamma", 3, std::chrono::seconds{30}, any_protocol());
    const Milliseconds latest = timeline_.now() + 8'000;
    while (participants_.at("gamma")->balance() == received) {
        if (timeline_.now() > latest) {
            throw Violation("a flow starves" + describe());
        }
        committed += clients / 2;
        await_commits(committed, bound + 2);
        place(clients / 2, "beta", slow_amount, std::chrono::hours{1}, any_protocol());
    }

    // Here the holder of the row need not be among the oldest. All must end, and agree.
    for (const int seconds : {2, 5, 100}) {
        place(15, "beta", hot_amount, std::chrono::seconds{seconds}, any_protocol());
    }
    timeline_.run_until(timeline_.now() + timeline_.between(200, 2'000));
    transfer_leadership();
    come_to_rest();
}

} // namespace concordat::simulation
