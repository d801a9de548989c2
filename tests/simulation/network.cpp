// What travels between nodes and participants, and what becomes of it on the way.

#include "coordinator/core/levels.hpp"
#include "tests/simulation/world.hpp"

#include <memory>
#include <utility>

namespace concordat::simulation {
namespace {

constexpr Milliseconds long_delay = 30;
constexpr Milliseconds longest_delay = 10'000;

} // namespace

bool World::is_lost() {
    const bool lost = timeline_.chance(weather_.loss_permille);
    if (lost) {
        timeline_.count(Fault::loss);
    }
    return lost;
}

Milliseconds World::delay() {
    if (weather_.long_delay_permille > 0 && timeline_.chance(weather_.long_delay_permille)) {
        timeline_.count(Fault::long_delay);
        return timeline_.between(weather_.max_delay, longest_delay);
    }
    const Milliseconds wait = timeline_.between(1, weather_.max_delay);
    if (wait > long_delay) {
        timeline_.count(Fault::delay);
    }
    return wait;
}

void World::send(log::Message message) {
    const std::pair way{log::node_of(message.from), log::node_of(message.to)};
    if (way.second == 0 || way.second > nodes_.size() || node(way.first).is_astray() ||
        node(way.second).is_astray()) {
        return;
    }
    if (cuts_[way] || is_lost()) {
        // A connection loses nothing but its last words, and whoever sends a snapshot knows it.
        if (std::holds_alternative<log::InstallSnapshot>(message.body)) {
            ++broken_connections_[way];
        }
        return;
    }
    int copies = 1;
    if (timeline_.chance(weather_.duplication_permille)) {
        timeline_.count(Fault::duplication);
        copies = 2;
    }
    const Milliseconds queued =
        way.second == slow_link_.to ? 2 * (timeline_.now() - slow_link_.since) : 0;
    for (int i = 0; i < copies; ++i) {
        const Milliseconds wait = queued + delay();
        Milliseconds& last = last_arrival_[way];
        if (timeline_.now() + wait < last) {
            timeline_.count(Fault::reordering);
        }
        last = std::max(last, timeline_.now() + wait);
        timeline_.after(wait, [this, message, life = node(message.from).life()] {
            // What a disk has promised before it went back arrives first: exempt::old_disk.
            if (life >= remembers_since_[log::node_of(message.from)]) {
                node(message.to).receive(message);
            }
        });
    }
}

log::PeerHealth World::way(log::NodeName from, log::Peer to) const {
    log::PeerHealth health;
    health.level = core::known_level();
    if (const log::NodeName other = log::node_of(to); other != 0 && other <= nodes_.size()) {
        const auto broken = broken_connections_.find({from, other});
        health.connected = node(to).member() == to && !node(to).is_astray() &&
                           !node(from).is_astray() && node(to).knows(node(from).member());
        health.connections =
            node(to).life() + (broken == broken_connections_.end() ? 0 : broken->second);
    }
    return health;
}

void World::hang_up(log::Peer from, log::NodeName to) {
    ++broken_connections_[{log::node_of(from), to}];
}

void World::ask(log::NodeName who, log::NodeName whom) {
    if (whom > nodes_.size() || cuts_[{who, whom}] || cuts_[{whom, who}] || is_lost()) {
        return;
    }
    timeline_.after(delay() + delay(), [this, who, whom] {
        const auto answer = node(whom).introduction();
        auto question = node(who).introduction();
        if (answer && question) {
            question->known_members = {};
            node(whom).introduced(*question);
            node(who).introduced(*answer);
        }
    });
}

void World::dial(log::Peer from, log::Peer to) {
    const std::pair way{log::node_of(from), log::node_of(to)};
    if (way.second == 0 || way.second > nodes_.size() || is_lost()) {
        return;
    }
    timeline_.after(delay() + delay(), [this, from, to, way] {
        const auto caller = node(from).standing();
        auto callee = node(to).standing();
        if (!caller || !callee || node(from).member() != from || node(to).member() != to ||
            cuts_[way] || cuts_[{way.second, way.first}]) {
            return;
        }
        if (node(from).is_astray() || node(to).is_astray()) {
            return; // they know each other's names with other disks
        }
        if (!node(to).knows(from)) {
            node(to).ask_about_strangers();
            return;
        }
        callee->durable.reset();
        const log::KnownMembers said = node(from).introduction()->known_members;
        const log::KnownMembers answered = node(to).introduction()->known_members;
        node(from).has_reached(to);
        node(from).disk().meet(node(to).disk().identity());
        node(to).disk().meet(node(from).disk().identity());
        node(to).greeted(from, *caller, said);
        node(from).greeted(to, *callee, answered);
    });
}

void World::introduce(log::Peer to, log::Introduction introduction) {
    if (!cuts_[{log::node_of(introduction.id), to}] && !is_lost()) {
        timeline_.after(delay(), [this, to, introduction = std::move(introduction)] {
            node(to).introduced(introduction);
        });
    }
}

void World::call(log::Peer from, core::ParticipantCall call) {
    ledger_.calling(call);
    if (call.protocol == core::Protocol::saga) {
        ledger_.sagas().asked(from, call.key, timeline_.now());
    }
    const auto life = node(from).life();
    const auto answer = [this, from, life](Milliseconds wait, core::CallResult result) {
        timeline_.after(wait, [this, from, life, result = std::move(result)] {
            if (node(from).life() == life) {
                if (result.key.attempt != core::recheck_attempt) {
                    ledger_.sagas().heard(from, result, timeline_.now());
                }
                tell_answer(from, result);
                node(from).call_result(result);
            }
        });
    };
    if (call.plain) { // exempt::repeated_plain_call
        plain_->call(call, [answer](core::CallResult result) { answer(0, std::move(result)); });
        return;
    }
    const auto timeout = static_cast<Milliseconds>(
        std::chrono::ceil<std::chrono::milliseconds>(call.timeout).count());
    if (auto of_copy = answer_of_copy(call); of_copy || is_lost()) {
        answer(of_copy ? delay() : timeout,
               of_copy.value_or(core::CallResult{call.key, core::CallResult::Unknown{"lost"}}));
        return;
    }
    // Whatever comes first, the answer or the end of patience.
    const auto is_open = std::make_shared<bool>(true);
    timeline_.after(timeout, [is_open, answer, key = call.key] {
        if (std::exchange(*is_open, false)) {
            answer(0, {key, core::CallResult::Unknown{"no answer in time"}});
        }
    });
    if (tickets_ && call.joined &&
        tickets_->services().is_unprepared(call.key.xid.value(), call.participant.value())) {
        *is_open = false;
        answer(delay(), {call.key, core::CallResult::Later{std::chrono::milliseconds{100}, {}}});
        return;
    }
    call.joined = false; // endpoints are not modelled: the request for the vote brings the work
    // A proxy may repeat any call, and pass on the answer of either copy.
    // Calls that decide a transaction are few, so it repeats more of them.
    const bool decides = call.key.operation == core::Operation::commit_one_phase &&
                         call.protocol != core::Protocol::saga;
    const bool is_repeated =
        timeline_.chance(decides && faults_on_ ? 300 : weather_.duplication_permille);
    const auto pass_on = [this, is_open, answer, is_repeated](core::CallResult result) {
        result.was_sent |= is_repeated;
        if (!is_lost() && std::exchange(*is_open, false)) {
            answer(delay(), std::move(result));
        }
    };
    const auto serve = [this, call, pass_on] {
        reach(call.participant.value()).serve(call, pass_on);
    };
    timeline_.after(delay(), serve);
    if (!is_repeated) {
        return;
    }
    timeline_.count(Fault::duplication);
    if (timeline_.chance(250)) { // the copy meets a busy replica
        const std::chrono::milliseconds pause{timeline_.between(20, decides ? 3'000 : 1'000)};
        pass_on({call.key, core::CallResult::Later{pause, "busy"}});
    } else {
        timeline_.after(timeline_.chance(200) ? timeline_.pick(timeout + 1) : delay() * 3, serve);
    }
}

void World::send(const std::string& to, std::function<void(Participant&)> action) {
    if (peers_have_moved_ || is_lost()) {
        return;
    }
    timeline_.after(delay(), [this, to, action = std::move(action)] {
        Participant& participant = reach(to.substr(0, to.find('.'))); // any of its addresses
        if (participant.is_up()) {
            action(participant);
        }
    });
}

} // namespace concordat::simulation
