#include "tests/simulation/node.hpp"

#include "coordinator/calls/plain/answers.hpp"
#include "coordinator/log/encoding/snapshot_codec.hpp"
#include "tests/simulation/saga_ledger.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace concordat::simulation {

Node::Node(NodeHost& host, log::NodeName id, std::vector<log::VotingMember> list)
    : host_(host),
      id_(id),
      list_(std::move(list)),
      disk_(host.timeline(), host.weather(), host.bug(), id, *this) {}

core::Instant Node::instant() const {
    return core::Instant{std::chrono::seconds{1} + std::chrono::milliseconds{now()}};
}

// ---------------------------------------------------------------- life

log::ReplicaOptions Node::replica_options() {
    log::ReplicaOptions options;
    options.node = id_;
    options.list = list_;
    options.is_told_nodes = !founders_.empty();
    options.engine.election_timeout_ms = 300;
    options.engine.heartbeat_ms = 50;
    options.engine.install_snapshot_timeout_ms = 2'000;
    options.engine.greeting_timeout_ms = 1'000;
    options.engine.max_message_bytes = 4'000;
    options.engine.seed = static_cast<std::uint32_t>(host_.timeline().pick(UINT32_MAX));
    options.replace_after = 3'000;
    options.max_entry_bytes = 3'100; // hardly more than the core fills
    options.snapshot_after_bytes = 12'000;
    options.trailing_entries = 15;
    options.sweep_interval = host_.sweep_interval();
    return options;
}

std::expected<void, std::string> Node::start() {
    if (process_) {
        return {};
    }
    auto recovered = disk_.open({}, !list_.empty());
    if (!recovered) {
        return std::unexpected(recovered.error());
    }
    ++life_;
    paused_until_ = 0;
    core::CoordinatorOptions options;
    options.node = core::NodeId{id_};
    options.seed = host_.timeline().pick(UINT64_MAX);
    options.has_random_sequences = true;
    options.max_append_bytes = 3'000; // small, so that turns are split
    options.is_dev = host_.writes_old_log();
    options.prepares_in_order = host_.prepares_in_order();
    options.retention = retention;
    options.plain_reading = &calls::plain::reading;
    options.silence_holds_up = std::chrono::milliseconds{silence_holds_up};
    options.recheck_after = host_.recheck_after();
    options.finished_age = host_.finished_age();
    process_ = std::make_unique<Process>(options, static_cast<app::CoordinatorOutlet&>(*this),
                                         [this](core::RequestToken token, core::Reply&& reply) {
                                             host_.reply(id_, token, std::move(reply));
                                         });
    if (recovered->snapshot) {
        restore(disk_.content_of(*recovered->snapshot->data));
        recovered->terms = log::terms_in(*recovered->snapshot->data);
    }
    log::Replica& replica = process_->replica.emplace(
        replica_options(), disk_, static_cast<log::ReplicaPeers&>(*this),
        static_cast<log::StateMachine&>(*this),
        log::ReplicaProcess{[this] { return now(); },
                            [this](const std::string& reason) {
                                if (!disk_.is_broken()) { // else disk_failed() ends the process
                                    throw Violation("node " + std::to_string(id_) +
                                                    " stops: " + reason);
                                }
                            }},
        std::move(*recovered), disk_.founding());
    if (host_.writes_old_log()) {
        process_->coordinator.use(process_->old_log.emplace(replica));
    } else {
        process_->coordinator.use(replica);
    }
    if (!founders_.empty()) {
        replica.expect(founders_);
    }
    process_->others = replica.others();
    process_->introduction = replica.introduction();
    process_->standing = replica.standing();
    meet();
    begin_to_dial();
    turn([] {});
    return {};
}

/// Until there is a group it introduces itself again and again.
void Node::meet() {
    if (!process_->replica->is_founding()) {
        return;
    }
    for (const log::VotingMember& other : process_->others) {
        host_.introduce(log::node_of(other.id), process_->introduction);
    }
    later(host_.timeline().between(20, 200), [this] { meet(); });
}

void Node::introduce(log::Introduction introduction) {
    process_->introduction = std::move(introduction);
}

void Node::introduced(log::Introduction other) {
    handle([this, other = std::move(other)] {
        process_->replica->introduced(other);
        if (!process_->replica->is_founding() && other.standing != log::Standing::member) {
            host_.introduce(other.id, process_->introduction);
        }
    });
}

void Node::begin_to_dial() {
    if (!std::exchange(process_->dials, true)) {
        later(host_.timeline().between(1, 20), [this] { dial(); });
    }
}

/// Until it has reached all others.
void Node::dial() {
    process_->dials = false;
    for (const log::VotingMember& other : process_->others) {
        if (!process_->reached.contains(other.id)) {
            host_.dial(disk_.identity().node, other.id);
            process_->dials = true;
        }
    }
    if (process_->dials) {
        later(host_.timeline().between(20, 200), [this] { dial(); });
    }
}

void Node::greeted(log::Peer peer, const log::LogStanding& other,
                   const log::KnownMembers& known_members) {
    handle([this, peer, other, known_members] {
        process_->replica->greeted(peer, other, known_members);
    });
}

std::optional<log::LogStanding> Node::standing() const {
    return member() != 0 && now() >= paused_until_ ? std::optional{process_->standing}
                                                   : std::nullopt;
}

void Node::hang_up() {
    if (process_) {
        process_->reached.clear();
        begin_to_dial();
    }
}

void Node::lose(log::NodeName other) {
    const auto is_it = [other](log::Peer peer) { return log::node_of(peer) == other; };
    if (process_ && std::erase_if(process_->reached, is_it) > 0) {
        begin_to_dial();
    }
}

bool Node::knows(log::Peer peer) const {
    return std::ranges::find(process_->others, peer, &log::VotingMember::id) !=
           process_->others.end();
}

void Node::ask_about_strangers() {
    std::set<log::NodeName> asked; // a stranger may have joined meanwhile
    for (const std::vector<log::VotingMember>* known :
         {&std::as_const(process_->others), &std::as_const(list_)}) {
        for (const log::VotingMember& other : *known) {
            if (log::node_of(other.id) != id_ && asked.insert(log::node_of(other.id)).second) {
                host_.ask(id_, log::node_of(other.id));
            }
        }
    }
}

bool Node::knows_one_of(const std::vector<log::VotingMember>& members) const {
    return std::ranges::any_of(members, [this](const log::VotingMember& member) {
        const auto& others = process_->others;
        const bool is_listed = std::ranges::any_of(list_, [&member](const auto& one) {
            return log::node_of(one.id) == log::node_of(member.id);
        });
        return log::node_of(member.id) != id_ &&
               (is_listed ||
                std::ranges::find(others, member.id, &log::VotingMember::id) != others.end());
    });
}

std::optional<log::Introduction> Node::introduction() const {
    return process_ ? std::optional{process_->introduction} : std::nullopt;
}

void Node::lose_disk(std::vector<log::VotingMember> list) {
    kill();
    disk_.lose_everything();
    list_ = std::move(list);
    founders_.clear();
    is_astray_ = false;
    has_diverged_ = false;
}

log::SnapshotMetadata Node::saved_as() const {
    return {process_->applied, process_->replica->engine().hard_state().term, 0, {}};
}

void Node::kill() {
    if (process_) {
        disk_.close();
        end_life();
    }
}

void Node::put_old_disk_back() {
    kill();
    disk_.put_copy_back();
}

void Node::cut_power() {
    if (process_) {
        disk_.cut_power();
        end_life();
    }
}

void Node::end_life() {
    host_.timeline().trace(id_ * 1000);
    ++life_;
    process_.reset();
    host_.ended(id_);
}

void Node::disk_failed(const std::string&) {
    // Not from within the disk's own work, nor from within a turn.
    later(0, [this] {
        if (disk_.has_failed_sync()) {
            kill();
        } else {
            cut_power(); // what the system still held for the disk may be gone
        }
        host_.failed(id_);
    });
}

void Node::pause(Milliseconds duration) {
    if (process_) {
        paused_until_ = now() + duration;
    }
}

// ---------------------------------------------------------------- events

/// Unless this life has ended by then.
void Node::later(Milliseconds wait, std::function<void()> action) {
    host_.timeline().after(wait, [this, life = life_, action = std::move(action)] {
        if (life == life_) {
            action();
        }
    });
}

void Node::handle(std::function<void()> event) {
    if (!process_) {
        return;
    }
    if (now() < paused_until_) {
        later(paused_until_ - now(), [this, event = std::move(event)] { handle(event); });
        return;
    }
    turn(event);
}

void Node::turn(const std::function<void()>& event) {
    const std::chrono::milliseconds wall = std::chrono::hours{24} + wall_offset_;
    process_->coordinator.begin_turn(instant(),
                                     core::WallTime{wall + std::chrono::milliseconds{now()}});
    event();
    arm(process_->coordinator.end_turn(instant()));
}

void Node::arm(core::Instant due) {
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(due - instant());
    const Milliseconds moment =
        now() + static_cast<Milliseconds>(std::max<std::int64_t>(wait.count(), 1));
    if (moment == process_->armed) {
        return;
    }
    process_->armed = moment;
    later(moment - now(), [this, moment] {
        if (process_->armed == moment) {
            process_->armed = 0;
            handle([] {});
        }
    });
}

void Node::disk_did(const std::function<void(log::Replica&)>& tell) {
    turn([this, &tell] { tell(*process_->replica); });
}

void Node::receive(log::Message message) {
    handle([this, message = std::move(message)] {
        host_.timeline().trace(message.from * 16 + message.to);
        const bool is_mine = message.to == member();
        if (is_mine && knows(message.from)) {
            process_->replica->receive(message);
            return;
        }
        if (std::holds_alternative<log::InstallSnapshot>(message.body)) {
            host_.hang_up(message.from, id_); // there is no connection to strangers
        }
        if (is_mine) {
            ask_about_strangers();
        }
    });
}

void Node::request(core::RequestToken token, core::ClientRequest request) {
    handle([this, token, request = std::move(request)] {
        process_->coordinator.request(token, request);
    });
}

void Node::forget_request(core::RequestToken token) {
    handle([this, token] { process_->coordinator.forget_request(token); });
}

void Node::call_result(core::CallResult result) {
    handle([this, result = std::move(result)] {
        const auto alarms = [this] {
            return process_->coordinator.core().figures().heuristic_alarms;
        };
        const bool is_refusal = std::holds_alternative<core::CallResult::Refused>(result.answer);
        const std::uint64_t before = is_refusal ? alarms() : 0;
        process_->coordinator.call_result(result);
        if (is_refusal && alarms() > before) {
            host_.alarmed(result.key);
        }
    });
}

void Node::transfer_leadership() {
    handle([this] { process_->replica->transfer_leadership(std::nullopt); });
}

void Node::admit(log::NodeName node) {
    if (process_) {
        static_cast<void>(process_->replica->add_member(node));
    }
}

void Node::remove(log::NodeName node) {
    if (process_) {
        handle([this, node] { static_cast<void>(process_->replica->remove_member(node)); });
    }
}

void Node::send_snapshot(log::Message message) {
    later(host_.timeline().between(1, 10), [this, message = std::move(message)]() mutable {
        auto& install = std::get<log::InstallSnapshot>(message.body);
        auto snapshot = disk_.read_snapshot(install.metadata);
        const log::Peer to = message.to;
        if (snapshot) {
            install.data = std::move(snapshot->data);
            host_.send(std::move(message));
        }
        handle([this, to, is_read = snapshot.has_value()] {
            process_->replica->snapshot_read(to, is_read);
        });
    });
}

// ---------------------------------------------------------------- what comes out

void Node::apply(core::LogIndex index, std::vector<core::Command>&& commands, core::Level level) {
    const log::Entry* entry = process_->replica->engine().find(index.value());
    if (entry == nullptr || index.value() != process_->applied + 1) {
        throw Violation("an entry was applied out of order");
    }
    if (!is_astray_ && !has_diverged_) {
        host_.applied(*entry, commands);
    }
    process_->applied = index.value();
    process_->coordinator.apply(index, std::move(commands), level);
}

void Node::restore(core::SnapshotContent&& content) {
    process_->applied = content.applied_index.value();
    process_->coordinator.restore(std::move(content));
    if (process_->replica) {
        host_.installed(id_);
    }
}

void Node::role_changed(const log::RoleChange& change) {
    const bool leads = change.role == log::Role::leader;
    host_.timeline().trace(id_ * 64 + (leads ? 1 : 0));
    if (leads && !process_->leads) {
        ++offices_;
        if (!is_astray_ && !has_diverged_) {
            host_.leads(id_, process_->replica->engine().hard_state().term);
        }
    }
    process_->leads = leads;
    process_->coordinator.role_changed(change);
}

void Node::member_changed(core::NodeId node, log::MemberChange change) {
    process_->coordinator.member_changed(node, change);
}

void Node::send(std::vector<core::ParticipantCall> calls) {
    for (core::ParticipantCall& call : calls) {
        host_.call(id_, std::move(call));
    }
}

/// See exempt::database_goes_back.
void Node::commit_lost(const core::LostCommit& lost) {
    if (host_.may_lack_commits(lost.participant)) {
        return;
    }
    throw Violation("a commit is reported as lost: " + lost.commit.xid.value() + "/" +
                    std::to_string(lost.commit.branch.value()) + " at " + lost.participant.value());
}

// ---------------------------------------------------------------- for people

std::string Node::unrest() const {
    const core::Coordinator& core = process_->coordinator.core();
    const core::CoordinatorFigures figures = core.figures();
    std::string text = process_->replica->unrest();
    const auto note = [&](const char* what, std::size_t count) {
        if (count > 0) {
            text.append(text.empty() ? "" : ", ").append(what).append(std::to_string(count));
        }
    };
    note("unfinished ", core.state().transactions().unfinished().size());
    note("in memory ", figures.in_flight);
    note("waiting requests ", figures.waiting_requests);
    note("queued calls ", figures.queued_calls);
    return text;
}

std::string Node::describe() const {
    std::string text = "node " + std::to_string(id_);
    if (!process_) {
        return text + " down";
    }
    if (const std::string absence = process_->replica->absence(); !absence.empty()) {
        text += ": " + absence + ";";
    }
    const log::Consensus& engine = process_->replica->engine();
    text += process_->leads ? is_serving() ? " leads" : " leads without serving" : " follows";
    text += engine.is_transferring() ? ", transfers" : "";
    text += " in term " + std::to_string(engine.hard_state().term) + ", applied " +
            std::to_string(process_->applied) + " of " + std::to_string(engine.last_index()) +
            ", members";
    for (const log::VotingMember& member : engine.members()) {
        text += " " + std::to_string(log::node_of(member.id)) + (member.votes ? "" : " (learns)");
    }
    return text + "; " + unrest();
}

} // namespace concordat::simulation
