#pragma once

// A replica in a process: its disk and snapshots have threads of their own, its peers are reached
// by TCP, and what comes back is handed to the core thread by the executor. Internal to the
// node_log*.cpp files.
//
// node_log.cpp: life and status; node_log_disk.cpp: the files; node_log_peers.cpp: the other
// members.
//
// Threading: everything on the core thread unless a comment says otherwise.

#include "coordinator/log/node_log.hpp"
#include "coordinator/log/peers/peer_transport.hpp"
#include "coordinator/log/replica/replica.hpp"
#include "coordinator/log/storage/disk_thread.hpp"
#include "coordinator/log/storage/peer_registry.hpp"
#include "coordinator/log/storage/snapshot_thread.hpp"
#include "coordinator/log/storage/storage.hpp"

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace concordat::log {

/// True while the object lives on the core thread; functions posted there look before they touch
/// it.
using Alive = std::shared_ptr<bool>;

class NodeLogImpl final : public NodeLog, private ReplicaDisk, private ReplicaPeers {
public:
    NodeLogImpl(Options options, StateMachine& machine, CoreExecutor executor,
                NodeEnvironment environment, Storage::Opened opened);
    ~NodeLogImpl() override { stop(); }

    void start() override;
    std::expected<void, AppendError> append(std::span<core::Command> commands,
                                            core::Urgency urgency) override;
    core::Instant tick(core::Instant now) override;
    [[nodiscard]] std::optional<core::NodeId> member_below(core::Level level) const override {
        return replica_.member_below(level);
    }
    void take_snapshot(SnapshotTaken done) override;
    void transfer_leadership(std::optional<core::NodeId> to) override;
    std::expected<void, std::string> add_member(core::NodeId node) override;
    std::expected<void, std::string> remove_member(core::NodeId node) override;
    void expect(std::vector<core::NodeId> nodes) override;
    void leave() override;
    [[nodiscard]] Status status() const override;
    void stop() override;
    void abandon() override;

private:
    void post(std::function<void()> function);
    void fatal(const std::string& reason);
    void finish(bool write_what_waits);

    // ReplicaDisk
    [[nodiscard]] const Identity& identity() const override { return storage_->identity(); }
    [[nodiscard]] KnownPeers known_peers() override { return registry_.known(); }
    IoResult<void> agree(const std::vector<Founder>& founders) override;
    std::expected<Recovered, std::string> begin(const FirstState& first,
                                                std::optional<Peer> admitted_as) override;
    void add(DiskThread::Job job) override { disk_.add(std::move(job)); }
    [[nodiscard]] bool no_space() const override { return disk_.no_space(); }
    void note_committed(Index index) override { storage_->note_committed(index); }
    void store_own_snapshot(const SnapshotMetadata& metadata, const TermStarts& terms,
                            core::SnapshotContent content) override;
    void store_received_snapshot(const SnapshotMetadata& metadata, core::SharedBytes data) override;

    /// Any thread.
    void disk_failed(const std::string& reason);
    void rescue_and_end(const std::string& reason);
    void watch_snapshot(core::Instant now);
    /// On the snapshot thread.
    void report_lost(const SnapshotMetadata& metadata, const IoError& error);

    // ReplicaPeers
    [[nodiscard]] PeerHealth health(Peer peer) const override;
    [[nodiscard]] bool has_waiting_messages() const override { return waiting_messages_ > 0; }
    void tell(const LogStanding& standing) override;
    void send(Message message) override;
    void send_snapshot(Message message) override;
    void hang_up(Peer peer) override;
    void introduce(Introduction introduction) override;
    void ask(const VotingMember& node) override;
    void set_others(std::vector<VotingMember> others) override;

    void make_transport();
    void message_arrived(Message message);
    [[nodiscard]] std::chrono::milliseconds silence_limit() const;
    [[nodiscard]] MemberHealth health_of(Peer peer) const;
    [[nodiscard]] std::string refusal() const;
    [[nodiscard]] std::string condition() const;
    [[nodiscard]] std::string what_replay_waits_for() const;
    [[nodiscard]] std::string what_election_waits_for() const;
    void say_condition(core::Instant now);
    void watch_members(core::Instant now);

    Options options_;
    StateMachine& machine_;
    CoreExecutor executor_;
    NodeEnvironment environment_;
    std::unique_ptr<Storage> storage_;
    PeerRegistry registry_;
    DiskThread disk_;
    SnapshotThread snapshots_;
    std::unique_ptr<PeerTransport> transport_; ///< null: there are no others
    Replica replica_;
    Alive alive_ = std::make_shared<bool>(true);
    std::atomic<bool> fatal_reported_ = false;
    std::atomic<std::size_t> waiting_messages_ = 0;
    std::mutex standing_mutex_;
    LogStanding standing_; ///< any thread
    bool started_ = false;
    bool stopped_ = false;

    enum class Presence : std::uint8_t { unknown, there, gone, refused };
    struct Watched {
        Presence said = Presence::unknown; ///< by the log of the process
        std::optional<core::Instant> gone_since{};
        std::uint64_t lag = 0;
        core::Instant took_entries_at{}; ///< or lacked none
        bool takes_nothing = false;
        /// When it was last connected while no message was due: followers do not talk to each
        /// other.
        core::Instant excused_at{};
    };
    std::map<Peer, Watched> watched_; ///< all other members
    std::string told_condition_;      ///< to them
    std::optional<core::Instant> unready_since_;
    bool unready_said_ = false; ///< by the log of the process
    core::Instant watched_at_{};
    core::Instant snapshot_watched_at_{};
    std::atomic<bool> watches_snapshot_ = false; ///< the snapshot thread has yet to look
};

} // namespace concordat::log
