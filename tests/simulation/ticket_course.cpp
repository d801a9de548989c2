// A course in which transactions call each service several times: docs/internals/open-parts.md.

#include "tests/simulation/world.hpp"

#include <utility>

namespace concordat::simulation {
namespace {

using std::chrono::seconds;

/// The time in which a purchase without a fault ends, with all of its calls.
constexpr Milliseconds quickly = 900;

void expect(const Purchase& purchase, core::Outcome outcome, const char* otherwise) {
    if (purchase.outcome != outcome) {
        throw Violation("T4: " + purchase.xid + otherwise);
    }
}

/// Each fault alone. The outcome and its time are certain then.
void go_through_single_faults(Timeline& timeline, TicketCallers& callers) {
    TicketServices& services = callers.services();
    const auto wait = [&timeline](Milliseconds time) { timeline.run_until(timeline.now() + time); };
    for (int i = 0; i < 4; ++i) {
        const Purchase& sound = callers.purchase(seconds{30});
        wait(quickly);
        expect(sound, core::Outcome::committed, " does not commit at once, without any fault");
    }

    const Purchase& unvoted = callers.purchase(seconds{30});
    services.kill_before_votes(unvoted.xid);
    wait(1'000 + quickly);
    expect(unvoted, core::Outcome::committed, " is prepared, and no other replica votes for it");

    Purchase& orphan = callers.purchase(seconds{30});
    orphan.before_commit = [&] {
        const auto& [service, ticket] = *orphan.tickets.begin();
        services.kill(service, ticket.owner);
    };
    wait(5'000 + quickly);
    expect(orphan, core::Outcome::aborted, " still waits for a dead owner");

    Purchase& frozen = callers.purchase(seconds{3});
    frozen.before_commit = [&] {
        const auto& [service, ticket] = *frozen.tickets.begin();
        services.freeze(service, ticket.owner, 6'000);
    };
    wait(3'000 + quickly);
    if (services.has_open_part(frozen.xid)) {
        throw Violation("T5: a frozen owner keeps the rows of " + frozen.xid);
    }
    wait(4'000);
}

void buy_amid_faults(Timeline& timeline, TicketCallers& callers, Milliseconds duration) {
    callers.set_faulty(true);
    for (const Milliseconds end = timeline.now() + duration; timeline.now() < end;) {
        callers.purchase(std::chrono::milliseconds{timeline.between(1'000, 10'000)});
        const char* victim = participant_names[timeline.pick(3)];
        if (timeline.chance(80)) {
            callers.services().kill(victim, timeline.pick(2));
        } else if (timeline.chance(30)) {
            callers.services().freeze(victim, timeline.pick(2), timeline.pick(7'000));
        }
        timeline.run_until(timeline.now() + timeline.between(20, 250));
    }
    callers.set_faulty(false);
}

} // namespace

void World::keep_parts_open() {
    const auto asked = std::make_shared<std::map<core::Epoch, log::Peer>>();
    const auto ask = [this, asked](core::ClientRequest request,
                                   std::function<void(const core::Reply*)> hear) {
        const auto once = [hear = std::move(hear),
                           is_open = std::make_shared<bool>(true)](const core::Reply* reply) {
            if (std::exchange(*is_open, false)) {
                hear(reply);
            }
        };
        const log::Peer id = leader() != 0 ? leader() : some_voter();
        timeline_.after(3'000, [once] { once(nullptr); });
        inquire(id, std::move(request), [once, asked, id](const core::Reply& reply) {
            const auto* told = std::get_if<core::TransactionReply>(&reply);
            if (told != nullptr && told->prepare) {
                (*asked)[told->prepare->epoch] = id;
            }
            once(&reply);
        });
    };
    const auto vote = [this, asked](core::ParticipantCall call, std::function<void(bool)> hear) {
        const log::Peer from = asked->at(call.epoch);
        serve_carried(from, std::move(call), std::move(hear));
    };
    tickets_ = std::make_unique<TicketCallers>(TicketMeans{timeline_, bug_, ask, vote});
    bring_up();
    timeline_.run_until(timeline_.now() + 5'000); // the nodes that lost their power are back
    go_through_single_faults(timeline_, *tickets_);
    buy_amid_faults(timeline_, *tickets_, 10'000);
    faults_on_ = true;
    make_trouble();
    buy_amid_faults(timeline_, *tickets_, 20'000);
    heal();
    come_to_rest();
}

} // namespace concordat::simulation
