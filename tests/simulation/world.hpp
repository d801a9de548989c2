#pragma once

// One simulated run of the whole: a coordinator group whose members change, participants, clients,
// and a network between them. Trouble and rest take turns: first everything goes wrong that may go
// wrong; then the faults heal, and the run must come to rest with every promise kept. The ledger
// checks the invariants all along.
//
// world.cpp: composition and phases; network.cpp: what travels; clients.cpp: who asks; sagas.cpp:
// sagas, and the operator who helps them; plain_sagas.cpp: the same with plain services; group.cpp:
// members that come and go; trouble.cpp: the schedule of faults; story.cpp: lines for a reader;
// rare_courses.cpp: situations that random faults rarely produce; second_groups.cpp: operators who
// make two groups of one name; cut_courses.cpp: cuts, pauses and rechecks; lost_histories.cpp:
// groups that lack records, and addresses that move; flash_sale.cpp: a hot row;
// saga_batches.cpp: batches of holds and undos beside orders, and of steps that share commits;
// moved_addresses.cpp: spot checks and the leader's pauses; ticket_course.cpp: parts that stay
// open.

#include "tests/simulation/cutter.hpp"
#include "tests/simulation/deadline_watch.hpp"
#include "tests/simulation/faults.hpp"
#include "tests/simulation/ledger.hpp"
#include "tests/simulation/locker.hpp"
#include "tests/simulation/node.hpp"
#include "tests/simulation/other_group.hpp"
#include "tests/simulation/participant.hpp"
#include "tests/simulation/plain_services.hpp"
#include "tests/simulation/ticket_callers.hpp"
#include "tests/simulation/timeline.hpp"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace concordat::simulation {

inline constexpr const char* participant_names[] = {"alpha", "beta", "gamma", "delta"};

/// Seeds up to this one keep their runs, because tests and seeded bugs name them.
inline constexpr std::uint64_t last_plain_seed = 10'000;

struct Figures {
    std::uint64_t fingerprint = 0; ///< same seed, same fingerprint
    Milliseconds simulated = 0;
    std::size_t committed = 0;
    std::size_t aborted = 0;
    FaultCounts faults;
    FaultCounts faults_while_undoing; ///< a saga
    std::size_t plain_calls = 0;
    std::size_t questions = 0;       ///< that a person has answered
    std::size_t steps_that_stay = 0; ///< done by an earlier use of an aborted xid
    CutCounts cuts;
    std::size_t resumptions = 0; ///< requests for participants that were paused
    std::size_t rechecked = 0;   ///< commits, at the end of the run
    std::size_t results = 0;     ///< that were asked for, and compared with their work
};

/// How long a run takes. The default is that of the test suite.
struct Length {
    unsigned cycles = 4; ///< of trouble and rest
    Milliseconds trouble = 40'000;
};

class World final : private NodeHost, private ParticipantHost {
public:
    /// With a sink, every step of the run is told to it.
    World(std::uint64_t seed, Bug bug, TraceSink sink = {}, Length length = {});

    /// Throws Violation.
    Figures run(Course course = Course::trouble);

private:
    static constexpr std::size_t first_members = 3;
    static constexpr std::size_t most_members = 5;
    static constexpr Milliseconds longest_recovery = 120'000;

    /// A client's way through one transaction: it asks until it is told the outcome, then asks
    /// again now and then.
    struct Order {
        enum class Step : std::uint8_t { begin, enlist, decide, poll, read, done };
        Step step = Step::begin;
        core::BeginRequest begin;
        std::optional<core::Xid> xid; ///< nothing until the server has named it
        std::vector<core::BranchSpec> to_enlist;
        std::size_t enlisted = 0;
        std::optional<std::vector<std::string>> receipts; ///< the steps that its commit names
        bool carries_votes = false;                       ///< its parts fetch their PREPARE
        bool has_carried = false; ///< the PREPARE of the step that it enlists
        std::optional<core::CarriedVote> vote;
        core::Outcome wanted = core::Outcome::committed;
        std::size_t reads_left = 0;
        log::Peer asked = 0; ///< the node that was asked last
    };
    struct PendingRequest {
        enum class Kind : std::uint8_t {
            order,
            registration,
            inquiry,
            reuse,
            repetition,
            interference
        };
        Kind kind = Kind::order;
        std::string name; ///< of the order or the participant
        std::string xid;  ///< empty: not known yet
        log::Peer node = 0;
        bool is_read = false;
        std::optional<core::BranchNumber> branch;     ///< of an inquiry
        std::optional<core::Outcome> wanted;          ///< of a request to decide
        std::function<void(const core::Reply&)> hear; ///< of a participant
        Ledger::Knowledge known; ///< what a request that starts now must not contradict
    };
    /// One voter more, one less, or one instead of another.
    struct MemberChange {
        std::optional<log::NodeName> add;
        std::optional<log::NodeName> remove;
        Fault kind = Fault::voter_added;
        bool remove_first = false;
    };

    // NodeHost and ParticipantHost.
    Timeline& timeline() override { return timeline_; }
    const Weather& weather() const override { return weather_; }
    Bug bug() const override { return bug_; }
    core::Duration recheck_after() const override {
        return std::chrono::seconds{has_spot_checks_ ? 1 : 0};
    }
    bool may_lack_commits(const core::ParticipantName& name) const override {
        return copy_answers_from_ && name.value() == "alpha";
    }
    bool writes_old_log() const override { return writes_old_log_; }
    bool prepares_in_order() const override { return prepares_in_order_; }
    Milliseconds sweep_interval() const override { return sweep_interval_; }
    core::Duration finished_age() const override {
        return std::chrono::milliseconds{writes_old_log_ ? 0 : finished_age_};
    }
    Ledger& ledger() override { return ledger_; }
    void send(log::Message message) override;
    void introduce(log::Peer to, log::Introduction introduction) override;
    void hang_up(log::Peer from, log::NodeName to) override;
    void ask(log::NodeName who, log::NodeName whom) override;
    void dial(log::Peer from, log::Peer to) override;
    log::PeerHealth way(log::NodeName from, log::Peer to) const override;
    void call(log::Peer node, core::ParticipantCall call) override;
    void alarmed(const core::CallKey& call) override { ledger_.sagas().alarmed(call); }
    void reply(log::Peer node, core::RequestToken token, core::Reply reply) override;
    void leads(log::Peer node, log::Term term) override;
    void applied(const log::Entry& entry, const std::vector<core::Command>& commands) override;
    void installed(log::Peer node) override;
    void ended(log::NodeName node) override;
    void failed(log::Peer node) override;
    bool faults_are_on() const override { return faults_on_; }
    std::vector<std::string> coordinators() const override;
    void ask_coordinator(const std::string& url, core::ClientRequest request,
                         std::function<void(const core::Reply&)> answer) override;
    void send(const std::string& to, std::function<void(Participant&)> action) override;
    void tell_applied(const core::Command& command);
    void tell_answer(log::Peer to, const core::CallResult& result);

    void follow(Course course);
    void go_through_trouble();
    void go_without_trouble();
    void lose_a_majority();
    void lose_all_and_restore();
    void reuse_a_saga();
    void repeat_half_done_sagas();
    void set_back_the_leader();
    void set_back_the_only_voter();
    void return_a_missing_disk();
    void slow_down_leaders();
    void hold_a_flash_sale();
    void hold_an_ordered_sale();
    void share_services();
    void share_services_with_sagas();
    void share_commits();
    void place_bursts_of_sagas();
    void place_sagas(int count, std::int64_t amount, bool holds, core::Duration timeout,
                     core::Duration delay = {});
    void expect_orders_to_pass(const std::string& what);
    void open_the_sale();
    core::BeginRequest& order_in_the_sale();
    void keep_parts_open();
    void restore_everywhere();
    void found_beside_old_disks();
    void expect_standstill();
    void bring_up();
    void register_participants();
    [[nodiscard]] bool is_prepared(const std::string& xid) const;
    [[nodiscard]] bool has_leader_within(Milliseconds limit);
    void come_to_rest();
    // Lost histories.
    void upgrade_nodes();
    void renew_participants();
    void leave_branches_in_doubt();
    void lose_history_unnoticed(bool disks_are_empty);
    void resolve(const core::Xid& xid);
    void resolve_waits();
    void repeat_lost_commits();
    void move_participants();
    void isolate_services();
    void upgrade_participants();
    [[nodiscard]] Milliseconds repeat_submissions(bool with_lock);
    void share_an_address();
    /// Who gets a request to the address of this participant.
    [[nodiscard]] Participant& reach(const std::string& name);
    // Clients.
    void place_orders();
    void place_order();
    [[nodiscard]] Order make_order(const std::string& name);
    void make_saga(core::BeginRequest& begin);
    void ask_for_results(core::BeginRequest& begin);
    void add_locks(core::BeginRequest& begin);
    void ask_for_locks();
    void make_interactive(Order& order);
    void carry(const PendingRequest& step, core::ParticipantCall call);
    /// `hear` learns once whether the vote is a yes.
    void serve_carried(log::Peer leader, core::ParticipantCall call,
                       std::function<void(bool)> hear);
    void help_sagas();
    void watch_deadlines();
    void use_plain_services();
    void make_plain(core::BeginRequest& begin);
    void look_into_books();
    void look_after(const core::TransactionView& saga);
    void tell_leader(core::ClientRequest request);
    [[nodiscard]] bool are_all_registered() const;
    void interfere(const std::string& name);
    void reuse_something();
    void repeat_something();
    void proceed(const std::string& name);
    void ask(log::Peer node, PendingRequest pending, core::ClientRequest request);
    void inquire(log::Peer node, core::ClientRequest request,
                 std::function<void(const core::Reply&)> answer);
    void check_reply(const PendingRequest& pending, const core::Reply& reply);
    void answered(const PendingRequest& pending, const core::Reply& reply);
    void answered_order(const PendingRequest& pending, const core::Reply& reply);
    void answered_transaction(Order& order, const core::TransactionReply& reply);
    void told(Order& order, core::Outcome outcome);
    void rejected(Order& order, const PendingRequest& pending, const core::Rejected& reply);
    void try_again(const std::string& name);
    // Cuts, pauses and rechecks.
    void go_with_cuts(Course course);
    void ask_for_cuts();
    void depose(log::Peer id);
    void maintain_participants();
    void pause_beyond_deadlines();
    void recheck_to_the_end(const core::ParticipantName& name);
    // Addresses that change.
    void move_to_a_copy();
    void go_through_some_trouble();
    void move_to(const std::string& url);
    void move_among_replicas();
    /// Acts again and again, until the leader has such a registration.
    void insist_on(const std::string& what, const std::function<void()>& act,
                   bool (*is_done)(const core::ParticipantDefinition&));
    void expect_no_pause(const std::string& event);
    /// Nothing if the call goes elsewhere.
    [[nodiscard]] std::optional<core::CallResult>
    answer_of_copy(const core::ParticipantCall& call) const;
    // The group.
    void new_node(std::vector<log::VotingMember> list);
    [[nodiscard]] log::NodeName start_newcomer();
    void start_node(log::Peer id);
    [[nodiscard]] std::vector<log::VotingMember> addresses() const;
    void tend_group();
    void change_group();
    void help_the_forgotten();
    void retire(log::Peer id);
    void restore_group(const log::SnapshotMetadata& saved, core::SnapshotContent content);
    void give_up_orders();
    void end_doubts();
    [[nodiscard]] bool may_change_group() const;
    [[nodiscard]] bool is_voter(log::Peer id) const;
    [[nodiscard]] bool knows_that_it_is_voter(log::Peer id) const;
    [[nodiscard]] log::Peer leader() const; ///< 0: none that it can see
    [[nodiscard]] bool is_on_majority(const log::Entry& entry) const;
    // Faults.
    void make_trouble();
    void one_fault();
    void cut_power_of(log::Peer id);
    void cut_all_power();
    void kill_node(log::Peer id);
    void crash_participant();
    void cut_network(bool one_way);
    void join_network();
    void isolate(log::NodeName victim);
    void slow_link(log::NodeName victim);
    void pause_node();
    void slow_disk();
    void fill_disk();
    void fail_disk(Fault kind);
    [[nodiscard]] bool can_do_without_a_disk() const;
    void damage_disk(Fault kind);
    void lose_disk();
    void lose_disk_of(log::Peer id);
    void put_old_disk_back();
    void set_back(log::NodeName victim);
    void jump_clock();
    void transfer_leadership();
    void change_weather();
    void heal();
    void heal_nodes();
    // Rest.
    [[nodiscard]] std::string unrest() const; ///< empty at rest
    [[nodiscard]] std::string describe() const;

    [[nodiscard]] Node& node(log::Peer id) { return *nodes_[log::node_of(id) - 1]; }
    [[nodiscard]] const Node& node(log::Peer id) const { return *nodes_[log::node_of(id) - 1]; }
    [[nodiscard]] log::NodeName some_voter() {
        return log::node_of(voters_[timeline_.pick(voters_.size())].id);
    }
    [[nodiscard]] bool is_lost();
    [[nodiscard]] Milliseconds delay();

    Timeline timeline_;
    Bug bug_;
    Length length_;
    Weather weather_;
    Ledger ledger_;
    std::vector<std::unique_ptr<Node>> nodes_; ///< all that ever were, by id
    std::set<log::Peer> gone_;                 ///< refused their files, or were removed
    std::vector<log::VotingMember> voters_;    ///< of the last committed configuration
    log::Index voters_index_ = 0;
    std::set<log::NodeName> lost_; ///< lost their disks, and do not vote again yet
    /// Got an old disk back, and has not yet applied again what it or another one had.
    struct SetBack {
        log::NodeName node = 0;
        log::Index until = 0;
    };
    std::optional<SetBack> set_back_;
    /// Messages of other nodes to this one queue up: each takes longer than the one before.
    struct SlowLink {
        log::NodeName to = 0; ///< 0: none
        Milliseconds since = 0;
    };
    SlowLink slow_link_;
    std::map<log::NodeName, std::uint64_t> remembers_since_; ///< a life, the first after that
    std::deque<MemberChange> changes_;                       ///< the first one is under way
    std::map<std::string, std::unique_ptr<Participant>> participants_;
    std::unique_ptr<Locker> lockers_[3];
    std::unique_ptr<PlainServices> plain_;                       ///< in their courses only
    std::map<PlainServices::Work, Milliseconds> waits_for_hook_; ///< since when
    std::size_t questions_ = 0;
    std::unique_ptr<Cutter> cutter_;         ///< in its courses only
    std::unique_ptr<TicketCallers> tickets_; ///< in its course only
    std::size_t resumptions_ = 0;
    Milliseconds pauses_last_until_ = 0;
    bool has_spot_checks_ = false;
    std::optional<Milliseconds> copy_answers_from_; ///< while there is a copy
    DeadlineWatch deadlines_;
    std::size_t rechecked_ = 0;
    OtherGroup other_group_;
    bool writes_old_log_ = false;
    bool is_upgrading_ = false; ///< until the old log's transactions have ended
    bool prepares_in_order_ = false;
    bool asks_for_results_ = false;
    Milliseconds sweep_interval_ = 0; ///< 0: none
    Milliseconds finished_age_ = 0;   ///< 0: none
    bool only_commits_ = false;       ///< no sagas, no locks
    bool peers_have_moved_ = false;   ///< only the group knows the participants' addresses
    Participant* stranger_ = nullptr; ///< has the name and the address of another
    bool has_had_faults_ = false;
    bool clocks_jump_ = true;
    std::map<std::pair<log::Peer, log::Peer>, bool> cuts_;
    std::map<std::pair<log::Peer, log::Peer>, Milliseconds> last_arrival_;
    std::map<std::pair<log::Peer, log::Peer>, std::uint64_t> broken_connections_;
    std::map<std::uint64_t, PendingRequest> pending_; ///< by token
    std::map<std::string, Order> orders_;             ///< by name
    std::vector<std::string> finished_orders_;
    std::set<std::string> registered_;
    std::uint64_t last_token_ = 0;
    std::uint64_t last_order_ = 0;
    bool faults_on_ = false;
    bool group_may_be_restored_ =
        false; ///< then no name is used twice, and no operator ends what he does not know
};

} // namespace concordat::simulation
