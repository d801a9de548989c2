#pragma once

// One coordinator node: the replica and the coordinator of concordatd, over a modelled disk, a
// modelled network and virtual time. What it does by itself is to live, to die, and to tell the
// world what it applies.

#include "coordinator/app/replicated_coordinator.hpp"
#include "coordinator/log/replica/replica.hpp"
#include "tests/simulation/disk.hpp"
#include "tests/simulation/faults.hpp"
#include "tests/simulation/old_log.hpp"
#include "tests/simulation/timeline.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace concordat::simulation {

/// Small, so that transactions are forgotten in every run.
inline constexpr core::RetentionLimits retention{60, 30, 80};

/// What a node reaches of the world.
class NodeHost {
public:
    virtual ~NodeHost() = default;
    virtual Timeline& timeline() = 0;
    virtual const Weather& weather() const = 0;
    virtual Bug bug() const = 0;
    /// See CoordinatorOptions.
    virtual core::Duration recheck_after() const = 0;
    /// Its address leads to a copy of its database.
    [[nodiscard]] virtual bool may_lack_commits(const core::ParticipantName& name) const = 0;
    [[nodiscard]] virtual bool prepares_in_order() const = 0;
    [[nodiscard]] virtual Milliseconds sweep_interval() const = 0;
    [[nodiscard]] virtual core::Duration finished_age() const = 0;
    /// Nodes that start now act as those of a version without stamps.
    [[nodiscard]] virtual bool writes_old_log() const = 0;
    virtual void send(log::Message message) = 0;
    virtual void introduce(log::Peer to, log::Introduction introduction) = 0;
    /// The connection from that peer breaks.
    virtual void hang_up(log::Peer from, log::NodeName to) = 0;
    /// What one node has to say about itself, on its way to another one.
    virtual void ask(log::NodeName who, log::NodeName whom) = 0;
    /// A member dials another one; if they reach each other, both are told what the other says.
    virtual void dial(log::Peer from, log::Peer to) = 0;
    /// The way from a node to a member of the group.
    virtual log::PeerHealth way(log::NodeName from, log::Peer to) const = 0;
    /// Exactly one result must come back, if the node still lives.
    virtual void call(log::Peer node, core::ParticipantCall call) = 0;
    /// The participant refused this call, and the node has raised an alarm.
    virtual void alarmed(const core::CallKey& call) = 0;
    virtual void reply(log::Peer node, core::RequestToken token, core::Reply reply) = 0;
    virtual void leads(log::Peer node, log::Term term) = 0;
    virtual void applied(const log::Entry& entry, const std::vector<core::Command>& commands) = 0;
    /// A snapshot of the leader replaced the state.
    virtual void installed(log::Peer node) = 0;
    virtual void ended(log::NodeName node) = 0;
    /// The process ended because of its disk.
    virtual void failed(log::Peer node) = 0;
};

class Node final : private DiskUser,
                   private log::ReplicaPeers,
                   private log::StateMachine,
                   private app::CoordinatorOutlet {
public:
    /// `list`: whom it asks for a group if its disk is empty, itself included.
    Node(NodeHost& host, log::NodeName id, std::vector<log::VotingMember> list);

    /// The error: it refuses its files.
    std::expected<void, std::string> start();
    /// The process is killed; the files stay as they are.
    void kill();
    /// The machine loses its power: what was not synced may be lost or torn.
    void cut_power();
    /// Everything that arrives until then is handled then (SIGSTOP, a long pause of the machine).
    void pause(Milliseconds duration);
    /// The wall clock jumps.
    void jump(std::chrono::milliseconds by) { wall_offset_ += by; }

    /// The nodes that its settings list, from its next start on.
    void list(std::vector<log::VotingMember> nodes) { list_ = std::move(nodes); }
    /// The process is killed, and its disk is replaced by an empty one.
    void lose_disk(std::vector<log::VotingMember> list);

    /// Until it loses its disk, it has a group of its own that the world does not believe.
    void go_astray() { is_astray_ = true; }
    [[nodiscard]] bool is_astray() const noexcept { return is_astray_; }
    /// Until it loses its disk, it is a member whose history the world does not believe.
    void diverge() { has_diverged_ = true; }
    [[nodiscard]] bool reports_lost_history() const {
        return process_ && process_->replica->engine().lost_history().has_value();
    }
    /// As on Kubernetes: only these nodes of its list found a group. None: all do.
    void found_with(std::set<log::NodeName> nodes) { founders_ = std::move(nodes); }
    [[nodiscard]] bool has_rivals() const {
        return process_ && !process_->replica->other_groups().rivals().empty();
    }
    /// How often it has been elected.
    [[nodiscard]] std::size_t offices() const noexcept { return offices_; }

    /// What its state would be saved as now.
    [[nodiscard]] log::SnapshotMetadata saved_as() const;

    void receive(log::Message message);
    void introduced(log::Introduction other);
    /// Its own connection to another member stands. The other one's is another.
    void has_reached(log::Peer peer) { process_->reached.insert(peer); }
    void greeted(log::Peer peer, const log::LogStanding& other,
                 const log::KnownMembers& known_members);
    /// What it says of its log; nothing while it does not run.
    [[nodiscard]] std::optional<log::LogStanding> standing() const;
    /// All its connections are lost.
    void hang_up();
    /// That node has ended, and its connections with it.
    void lose(log::NodeName other);
    /// Whether it listens to this member.
    [[nodiscard]] bool knows(log::Peer peer) const;
    /// Somebody it does not know has called: it asks everybody it can find who that is.
    void ask_about_strangers();
    /// Whether it listens to any of them, or finds one by its settings.
    [[nodiscard]] bool knows_one_of(const std::vector<log::VotingMember>& members) const;
    /// Nothing while it is down.
    [[nodiscard]] std::optional<log::Introduction> introduction() const;
    void request(core::RequestToken token, core::ClientRequest request);
    void forget_request(core::RequestToken token);
    void call_result(core::CallResult result);
    void transfer_leadership();
    /// An old copy of its disk, made when it was killed, takes the place of the disk.
    void put_old_disk_back();
    /// Refused by all but the leader, and by that one when it cannot be.
    void admit(log::NodeName node);
    void remove(log::NodeName node);

    [[nodiscard]] log::NodeName id() const noexcept { return id_; }
    /// As which the group knows it in this life; 0: it is not up, or belongs to none.
    [[nodiscard]] log::Peer member() const {
        const bool belongs = process_ && process_->replica && !process_->replica->is_founding();
        return belongs ? disk_.identity().node : 0;
    }
    [[nodiscard]] Disk& disk() noexcept { return disk_; }
    [[nodiscard]] const Disk& disk() const noexcept { return disk_; }
    [[nodiscard]] bool is_up() const noexcept { return process_ != nullptr; }
    [[nodiscard]] bool is_paused() const { return now() < paused_until_; }
    /// Counts starts and crashes; tells this life's traffic from that of an earlier one.
    [[nodiscard]] std::uint64_t life() const noexcept { return life_; }
    [[nodiscard]] bool is_serving() const {
        return process_ && process_->coordinator.core().is_serving();
    }
    [[nodiscard]] const std::vector<log::VotingMember>& members() const {
        return process_->replica->engine().members();
    }
    /// Whom its log follows; 0: nobody, or it is down.
    [[nodiscard]] log::NodeName leader() const {
        const auto leader =
            process_ && process_->replica ? process_->replica->engine().leader() : std::nullopt;
        return leader ? log::node_of(*leader) : 0;
    }
    [[nodiscard]] log::Index applied_index() const noexcept { return process_->applied; }
    /// Empty when nothing is going on in it; else what.
    [[nodiscard]] std::string unrest() const;
    [[nodiscard]] const core::ReplicatedState& state() const {
        return process_->coordinator.core().state();
    }
    [[nodiscard]] std::string describe() const;

private:
    /// One life.
    struct Process {
        Process(const core::CoordinatorOptions& options, app::CoordinatorOutlet& outlet,
                app::ReplicatedCoordinator::Answer answer)
            : coordinator(options, outlet, std::move(answer)) {}

        app::ReplicatedCoordinator coordinator;
        std::optional<log::Replica> replica; ///< as soon as the files are open
        std::optional<OldLog> old_log;
        log::Introduction introduction;
        log::LogStanding standing;
        std::set<log::Peer> reached; ///< by connections that stand now
        bool dials = false;
        std::vector<log::VotingMember> others; ///< only they are listened to
        bool leads = false;
        log::Index applied = 0;
        Milliseconds armed = 0; ///< the next turn, if nothing happens before
    };

    // DiskUser
    void disk_did(const std::function<void(log::Replica&)>& tell) override;
    void disk_failed(const std::string& reason) override;
    [[nodiscard]] Milliseconds paused_until() const override { return paused_until_; }

    // log::ReplicaPeers
    [[nodiscard]] log::PeerHealth health(log::Peer peer) const override {
        return host_.way(id_, peer);
    }
    [[nodiscard]] bool has_waiting_messages() const override { return false; }
    void tell(const log::LogStanding& standing) override { process_->standing = standing; }
    void send(log::Message message) override { host_.send(std::move(message)); }
    void send_snapshot(log::Message message) override;
    void introduce(log::Introduction introduction) override;
    void ask(const log::VotingMember& node) override { host_.ask(id_, log::node_of(node.id)); }
    void hang_up(log::Peer peer) override { host_.hang_up(peer, id_); }
    void set_others(std::vector<log::VotingMember> others) override {
        process_->others = std::move(others);
        begin_to_dial();
    }

    // log::StateMachine
    void apply(core::LogIndex index, std::vector<core::Command>&& commands,
               core::Level level) override;
    void restore(core::SnapshotContent&& content) override;
    [[nodiscard]] core::SnapshotContent capture() override {
        return process_->coordinator.capture();
    }
    void role_changed(const log::RoleChange& change) override;
    void member_changed(core::NodeId node, log::MemberChange change) override;

    // app::CoordinatorOutlet
    void send(std::vector<core::ParticipantCall> calls) override;
    void aborted(const core::Abort&) override {}
    void alarmed(const core::SagaAlarm&) override {}
    void commit_lost(const core::LostCommit& lost) override;
    void changed(const core::Change&) override {}
    [[nodiscard]] bool wants_changes() const override { return false; }

    [[nodiscard]] log::ReplicaOptions replica_options();
    void meet();
    void begin_to_dial();
    void dial();
    void end_life();
    void handle(std::function<void()> event);
    void turn(const std::function<void()>& event);
    void arm(core::Instant due);
    void later(Milliseconds wait, std::function<void()> action);
    [[nodiscard]] core::Instant instant() const;
    [[nodiscard]] Milliseconds now() const { return host_.timeline().now(); }

    NodeHost& host_;
    log::NodeName id_;
    std::vector<log::VotingMember> list_;
    std::set<log::NodeName> founders_;
    bool is_astray_ = false;
    bool has_diverged_ = false;
    std::size_t offices_ = 0;
    Disk disk_;
    std::uint64_t life_ = 0;
    Milliseconds paused_until_ = 0;
    std::chrono::milliseconds wall_offset_{0};
    std::unique_ptr<Process> process_; ///< null: it is down
};

} // namespace concordat::simulation
