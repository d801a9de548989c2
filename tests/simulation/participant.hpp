#pragma once

// One participant: a bank with a few accounts, served by two processes over one database. The
// processes run the SDK's own code (Delivery, Recovery, the acceptor, PREPARE and its recovery on
// PostgreSQL); the database is modelled (modelled_postgres.hpp), and so is what HTTP carries, in
// the encoding of the contract.

#include "coordinator/core/coordinator.hpp"
#include "tests/simulation/faults.hpp"
#include "tests/simulation/fiber.hpp"
#include "tests/simulation/ledger.hpp"
#include "tests/simulation/modelled_postgres.hpp"
#include "tests/simulation/participant_replica.hpp"
#include "tests/simulation/timeline.hpp"

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace concordat::simulation {

class Participant;

/// What a participant reaches of the world.
class ParticipantHost {
public:
    virtual ~ParticipantHost() = default;
    virtual Timeline& timeline() = 0;
    virtual Bug bug() const = 0;
    virtual Ledger& ledger() = 0;
    [[nodiscard]] virtual bool faults_are_on() const = 0;
    /// Base URLs of the nodes.
    [[nodiscard]] virtual std::vector<std::string> coordinators() const = 0;
    /// Asks a node; the answer may never come.
    virtual void ask_coordinator(const std::string& url, core::ClientRequest request,
                                 std::function<void(const core::Reply&)> answer) = 0;
    /// Runs `action` at a participant some time later, or never.
    virtual void send(const std::string& to, std::function<void(Participant&)> action) = 0;
};

class Participant final : private DatabaseObserver, private ReplicaHost {
public:
    Participant(ParticipantHost& host, std::string name);
    ~Participant() override;
    Participant(const Participant&) = delete;
    Participant& operator=(const Participant&) = delete;

    /// One of the processes takes it. The answer comes once: a process that dies resets the
    /// connection.
    void serve(const core::ParticipantCall& call, std::function<void(core::CallResult)> answer);
    /// A call of a peer; no answer when the process dies.
    void serve(const PeerCall& call, PeerAnswer answer);

    /// It gets a library. Without one, it registers without an id, and gives no results.
    void upgrade() noexcept { has_library_ = true; }
    [[nodiscard]] bool has_library() const override { return has_library_; }
    /// Before any work. It restarts with a library, prepared branches and few places.
    void prepare_for_a_sale();
    /// Before any work. It restarts with a library, and handlers that queue their statements.
    void share_commits();
    [[nodiscard]] core::PutParticipantRequest registration() const;

    /// All processes die; the database stays.
    void crash();
    void start();
    void pause(Milliseconds duration);

    [[nodiscard]] bool is_up() const;
    [[nodiscard]] const std::string& name() const noexcept { return name_; }
    [[nodiscard]] std::int64_t balance() const { return database_.balance(); }
    [[nodiscard]] const ModelledPostgres& server() const noexcept { return database_; }
    /// Transactions with a prepared branch.
    [[nodiscard]] std::vector<std::string> in_doubt() const;
    /// What recovery shows an operator: those, and reservations that have no vote for commit.
    [[nodiscard]] std::vector<std::string> listed_in_doubt() const;
    /// Nothing is prepared, no transaction is open, no lock is held.
    [[nodiscard]] bool is_quiet() const { return database_.is_quiet(); }

private:
    // DatabaseObserver.
    bool goes_wrong(Fault fault, unsigned permille) override;
    void prepared(const std::string& gid) override;
    void rolled_back(const std::string& gid) override;
    void decided(const std::string& branch, const std::string& outcome) override;
    void worked(const std::string& branch, const std::string& receipt) override;
    void acceptor_changed(const std::string& branch, const BranchRow& before,
                          const BranchRow& after) override;
    // ReplicaHost.
    Timeline& timeline() override { return host_.timeline(); }
    Fibers& fibers() override { return fibers_; }
    ModelledPostgres& database() override { return database_; }
    DatabaseObserver& observer() override { return *this; }
    Bug bug() const override { return host_.bug(); }
    std::vector<std::string> coordinators() const override { return host_.coordinators(); }
    void ask(const participant::OutboundCall& call, PeerAnswer answer) override;
    void voted(const std::string& xid, Vote vote) override;
    [[nodiscard]] core::Epoch bound_to(const std::string& xid) const override;
    void obeyed(const std::string& xid, Vote vote, core::Epoch epoch, core::Epoch before) override;
    void commits_in_one_phase(const std::string& xid) override { one_phase_.insert(xid); }
    [[nodiscard]] bool is_saga(const std::string& xid) const override {
        return host_.ledger().sagas().knows(xid);
    }
    [[nodiscard]] BranchStyle style() const override { return style_; }
    [[nodiscard]] bool has_sale() const override { return has_sale_; }
    [[nodiscard]] bool shares_commits() const override { return shares_commits_; }
    void alarm(const Alarm& alarm) override;

    void ask_coordinator(const participant::OutboundCall& call, PeerAnswer answer);
    void ended(const std::string& xid, core::Outcome outcome, const char* event);
    void step_ended(const std::string& xid, core::BranchNumber branch, core::Outcome outcome);
    /// Runs what may throw a Violation where exceptions may not pass.
    void guarded(const std::function<void()>& check);
    [[nodiscard]] ReplicaPtr some_replica();
    void start_replica(std::size_t number);
    // Trouble of its own.
    void make_trouble();
    void one_fault();
    void crash_replica();
    void crash_database();
    void fill_prepared();
    void jump_clock();

    [[nodiscard]] bool serves(const core::CallKey& key) const;

    ParticipantHost& host_;
    std::string name_;
    Fibers fibers_;
    ModelledPostgres database_;
    std::array<ReplicaPtr, 2> replicas_;
    bool has_library_;
    BranchStyle style_;
    bool has_sale_ = false;
    bool shares_commits_ = false;
    std::set<std::string> one_phase_;
    std::map<std::string, core::Epoch> bound_;  ///< by xid; since the last crash of the database
    std::map<std::string, core::Outcome> ends_; ///< by xid; at most one branch of each is here
    std::set<std::string> prepared_again_;      ///< between the rollback and its tombstone
    std::int64_t clock_offset_ = 0;
};

} // namespace concordat::simulation
