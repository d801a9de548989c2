#include "coordinator/log/node_log.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/log/encoding/snapshot_codec.hpp"
#include "coordinator/log/node_log_impl.hpp"
#include "coordinator/log/random_number.hpp"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <set>

namespace concordat::log {
namespace {

constexpr int exit_after_fatal = 70;
/// As for wrong settings: systemd does not restart the node.
constexpr int exit_of_older_version = 2;
constexpr std::string_view written_by_newer = "a newer version wrote it";
/// Members that are there connect within milliseconds.
constexpr std::uint32_t greeting_timeout_ms = 1'000;

[[noreturn]] void end_process(const std::string& reason) {
    spdlog::critical("decision log: {}; the process ends to keep its promises", reason);
    spdlog::default_logger()->flush();
    ::_exit(reason.contains(written_by_newer) ? exit_of_older_version : exit_after_fatal);
}

Milliseconds steady_milliseconds() {
    return static_cast<Milliseconds>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                         std::chrono::steady_clock::now().time_since_epoch())
                                         .count());
}

std::vector<VotingMember> voting_members(const Options& options) {
    std::vector<VotingMember> members;
    for (const Member& member : options.members) {
        members.push_back({member.id.value(), address_of({member.peer_address, member.api_url})});
    }
    if (members.empty()) {
        members.push_back({options.node.value(), "single"});
    }
    return members;
}

ReplicaOptions replica_options(const Options& options) {
    return {options.node.value(),
            voting_members(options),
            ConsensusOptions{0, static_cast<std::uint32_t>(options.election_timeout.count()),
                             static_cast<std::uint32_t>(options.heartbeat_interval.count()), 30'000,
                             static_cast<std::uint32_t>(options.max_inflight_entries), 4UL << 20,
                             static_cast<std::uint32_t>(random_number()), greeting_timeout_ms},
            static_cast<Milliseconds>(options.replace_after.count()),
            options.max_entry_bytes,
            options.snapshot_after_bytes,
            options.trailing_entries,
            options.is_told_nodes,
            static_cast<Milliseconds>(options.sweep_interval.count())};
}

} // namespace

NodeLogImpl::NodeLogImpl(Options options, StateMachine& machine, CoreExecutor executor,
                         NodeEnvironment environment, Storage::Opened opened)
    : options_(std::move(options)),
      machine_(machine),
      executor_(std::move(executor)),
      environment_(std::move(environment)),
      storage_(std::move(opened.storage)),
      registry_(*storage_),
      disk_(
          *storage_, options_.longest_sync_wait,
          [this](std::vector<DiskThread::Completion> done) {
              post([this, done = std::move(done)] { replica_.disk_done(done); });
          },
          [this](const std::string& reason) { disk_failed(reason); }),
      replica_(replica_options(options_), *this, *this, machine,
               {steady_milliseconds, [this](const std::string& reason) { fatal(reason); }},
               std::move(opened.recovered), storage_->founding()) {}

void NodeLogImpl::start() {
    CONCORDAT_ASSERT(!started_);
    started_ = true;
    disk_.start();
    snapshots_.start();
    make_transport();
    if (transport_) {
        if (auto bound = transport_->start(); !bound) {
            fatal(bound.error());
        }
    }
}

void NodeLogImpl::post(std::function<void()> function) {
    executor_([alive = alive_, function = std::move(function)] {
        if (*alive) {
            function();
        }
    });
}

void NodeLogImpl::fatal(const std::string& reason) {
    if (!fatal_reported_.exchange(true)) {
        environment_.fatal(reason);
    }
}

// ---------------------------------------------------------------- calls of the owner

std::expected<void, AppendError> NodeLogImpl::append(std::span<core::Command> commands,
                                                     core::Urgency urgency) {
    if (stopped_) {
        return std::unexpected(AppendError::not_leader);
    }
    return replica_.append(commands, urgency);
}

core::Instant NodeLogImpl::tick(core::Instant now) {
    if (stopped_ || !started_) {
        return now + std::chrono::seconds{1};
    }
    watch_members(now);
    watch_snapshot(now);
    return replica_.tick(now);
}

void NodeLogImpl::take_snapshot(SnapshotTaken done) {
    if (stopped_) {
        done(std::unexpected("this node stops"));
        return;
    }
    replica_.take_snapshot([this, done = std::move(done)](const auto& taken) {
        if (taken) {
            done(options_.data_directory / snapshot_name(*taken));
        } else {
            done(std::unexpected(taken.error()));
        }
    });
}

void NodeLogImpl::transfer_leadership(std::optional<core::NodeId> to) {
    if (!stopped_) {
        replica_.transfer_leadership(to);
    }
}

std::expected<void, std::string> NodeLogImpl::add_member(core::NodeId node) {
    if (!transport_) {
        return std::unexpected("this node does not lead a cluster that could add members");
    }
    return replica_.add_member(node.value());
}

std::expected<void, std::string> NodeLogImpl::remove_member(core::NodeId node) {
    if (!transport_) {
        return std::unexpected("this node does not lead a cluster of several members");
    }
    return replica_.remove_member(node.value());
}

void NodeLogImpl::expect(std::vector<core::NodeId> nodes) {
    std::set<NodeName> names;
    for (const core::NodeId node : nodes) {
        names.insert(node.value());
    }
    replica_.expect(std::move(names));
}

void NodeLogImpl::leave() {
    replica_.leave();
    if (transport_) {
        transport_->tell_leaving();
    }
}

Status NodeLogImpl::status() const {
    const Consensus& engine = replica_.engine();
    Status status;
    status.role = engine.role();
    status.leader =
        engine.leader() ? std::optional{core::NodeId{node_of(*engine.leader())}} : std::nullopt;
    status.term = engine.hard_state().term;
    status.last_index = core::LogIndex{engine.last_index()};
    status.commit_index = core::LogIndex{engine.commit_index()};
    status.applied_index = core::LogIndex{engine.applied_index()};
    status.snapshot_index = core::LogIndex{engine.snapshot_index()};
    status.fsyncs = storage_->fsyncs();
    status.sync_times = storage_->sync_times();
    status.bytes_written = storage_->bytes_written();
    status.leader_changes = replica_.leader_changes();
    for (const auto& [peer, index] : engine.peers()) {
        status.peers.emplace_back(core::NodeId{node_of(peer)}, core::LogIndex{index});
    }
    status.replayed = replica_.is_replayed();
    status.has_left = replica_.has_left() || refusal() == no_member;
    status.is_let_go = replica_.is_let_go();
    status.is_founding = replica_.is_founding();
    status.finds_no_group = replica_.finds_no_group();
    status.waits_for = condition();
    status.disk = identity().incarnation;
    for (const VotingMember& member : engine.members()) {
        if (member.votes) {
            status.voters.emplace_back(node_of(member.id));
        }
    }
    std::ranges::sort(status.voters);
    const KnownPeers disks = registry_.known();
    status.members.reserve(watched_.size());
    for (const auto& [peer, watched] : watched_) {
        MemberHealth& health = status.members.emplace_back(health_of(peer));
        if (const auto disk = disks.find(peer); disk != disks.end()) {
            health.disk = disk->second;
        }
        if (health.trouble.empty()) {
            health.trouble = replica_.trouble_with(peer);
        }
        const std::string peer_condition = transport_->health(peer).condition;
        if (health.trouble.empty() && watched.takes_nothing) {
            health.trouble =
                "takes no entries: " + (peer_condition.empty()
                                            ? "its disk is full or slow, or it gets a snapshot"
                                            : peer_condition);
        } else if (health.trouble.empty() && !peer_condition.empty()) {
            health.trouble = "is not ready: " + peer_condition;
        } else if (health.trouble.empty() && transport_->health(peer).leaves) {
            health.trouble = "stops for good, and waits until the cluster has removed it";
        }
    }
    status.newcomers = replica_.newcomers();
    for (const NodeName node : replica_.other_groups().strangers()) {
        status.strangers.emplace_back(node);
    }
    for (const NodeName node : replica_.other_groups().rivals()) {
        status.rivals.emplace_back(node);
    }
    return status;
}

void NodeLogImpl::stop() {
    finish(true);
}

void NodeLogImpl::abandon() {
    finish(false);
}

void NodeLogImpl::finish(bool write_what_waits) {
    if (stopped_) {
        return;
    }
    stopped_ = true;
    *alive_ = false;
    if (transport_) {
        transport_->stop();
    }
    if (write_what_waits) {
        disk_.stop();
    } else {
        disk_.abandon();
    }
    snapshots_.stop();
    if (write_what_waits && started_ && !fatal_reported_) {
        if (const auto checked = storage_->check_files(); !checked) {
            rescue_and_end(checked.error().message);
        }
    }
}

namespace {

std::string check(const Options& options) {
    const bool listed = std::ranges::any_of(
        options.members, [&](const Member& member) { return member.id == options.node; });
    if (options.node.value() == 0 || (!options.members.empty() && !listed)) {
        return "the node's id must be positive and one of the members";
    }
    if (options.members.size() > 1 && options.peer_listen_address.empty()) {
        return "a cluster of several members needs a peer listen address";
    }
    if (options.heartbeat_interval.count() <= 0 ||
        options.election_timeout < 2 * options.heartbeat_interval) {
        return "the election timeout must be at least twice the heartbeat interval";
    }
    if (options.max_inflight_entries == 0 || options.cluster_name.find('\n') != std::string::npos) {
        return "max_inflight_entries must be positive, the cluster name one line";
    }
    return {};
}

/// A node that has once started without members would lead alone, whatever its settings list now.
bool would_lead_alone(const Options& options, const Recovered& recovered) {
    const auto logged = members_in(recovered);
    if (options.members.size() < 2 || options.grows || options.is_told_nodes || !logged ||
        logged->size() != 1) {
        return false;
    }
    const std::string address = contact_of(logged->front().address).peer_address;
    return address.empty() || address == "single";
}

/// The same bytes. The first of them also go to `head`.
ByteSource keeping_head(const ByteSource& data, std::string& head) {
    return [&data, &head](std::span<char> buffer) {
        const std::ptrdiff_t count = data(buffer);
        if (count > 0 && head.size() < snapshot_head_bytes) {
            head.append(buffer.data(), static_cast<std::size_t>(count));
        }
        return count;
    };
}

/// What is to be done tells it.
OpenError::Cause cause_of(std::string_view message) {
    if (message.ends_with(use_own) || message.ends_with(use_newer) ||
        message.contains(written_by_newer)) {
        return OpenError::Cause::settings;
    }
    return message.ends_with(rejoin) ? OpenError::Cause::data : OpenError::Cause::passing;
}

} // namespace

std::expected<std::unique_ptr<NodeLog>, OpenError> open_node_log(Options options,
                                                                 StateMachine& machine,
                                                                 CoreExecutor executor,
                                                                 NodeEnvironment environment) {
    if (auto problem = check(options); !problem.empty()) {
        return std::unexpected(OpenError{std::move(problem), OpenError::Cause::settings});
    }
    if (!environment.files) {
        environment.files = make_posix_file_system(options.fsync);
    }
    if (!environment.fatal) {
        environment.fatal = [](const std::string& reason) { end_process(reason); };
    }
    if (!options.fsync) {
        spdlog::warn("decision log: syncing is OFF; acknowledged decisions can be lost");
    }
    PersistedState first = bootstrap_state(voting_members(options));
    std::string head;
    const auto load_snapshot = [&machine,
                                &head](const ByteSource& data) -> std::expected<void, std::string> {
        auto content = decode_snapshot(keeping_head(data, head));
        if (!content) {
            return std::unexpected("the snapshot cannot be used: " + content.error());
        }
        machine.restore(std::move(*content));
        return {};
    };
    auto opened = Storage::open(*environment.files,
                                {options.data_directory, options.node.value(), options.cluster_name,
                                 options.segment_bytes, marked_incarnation(random_number()),
                                 options.members.size() > 1, load_snapshot},
                                {first.hard_state, std::move(first.entries)});
    if (!opened) {
        const OpenError::Cause cause = cause_of(opened.error());
        return std::unexpected(OpenError{std::move(opened.error()), cause});
    }
    if (would_lead_alone(options, opened->recovered)) {
        return std::unexpected(OpenError{
            "this node has bootstrapped a cluster without node.members, and would go on to lead it "
            "alone. To keep its data, set node.grow to true, and add the others with `concordat "
            "member add ID --yes --reason TEXT`. That also holds after a --restore without "
            "--config. To give up its data and bootstrap a new cluster with them, run "
            "concordatd --data " +
                options.data_directory.string() + " --set-aside any",
            OpenError::Cause::settings});
    }
    opened->recovered.terms = terms_in(head);
    for (const std::string& note : opened->recovered.notes) {
        spdlog::warn("decision log: {}", note);
    }
    return std::make_unique<NodeLogImpl>(std::move(options), machine, std::move(executor),
                                         std::move(environment), std::move(*opened));
}

std::expected<std::unique_ptr<DecisionLog>, OpenError>
DecisionLog::open(Options options, StateMachine& machine, CoreExecutor executor) {
    return open_node_log(std::move(options), machine, std::move(executor), {});
}

} // namespace concordat::log
