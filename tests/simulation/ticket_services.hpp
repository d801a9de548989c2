#pragma once

// Services whose parts stay open: a model of the rules that docs/internals/open-parts.md gives to
// the libraries. Each service has two replicas. A part is a list of the requests that it has run.
// The nodes are real, and so is everything from a part's PREPARE on.

#include "coordinator/core/coordinator.hpp"
#include "tests/simulation/faults.hpp"
#include "tests/simulation/timeline.hpp"

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace concordat::simulation {

struct TicketMeans {
    Timeline& timeline;
    Bug bug;
    /// Asks a node. The function is called once, with null if no answer comes.
    std::function<void(core::ClientRequest, std::function<void(const core::Reply*)>)> ask;
    /// Serves a carried PREPARE. The function is called once, with whether the vote is yes.
    std::function<void(core::ParticipantCall, std::function<void(bool)>)> vote;
};

struct Ticket {
    std::string id;
    std::uint32_t count = 0;
    std::size_t owner = 0;
    bool is_signed = true;
};

struct JoinedCall {
    std::string xid;
    std::string service;
    int number = 0;          ///< the row that it writes
    std::int64_t amount = 0; ///< that the whole part books
    bool fails = false;      ///< after its write
    std::optional<Ticket> ticket{};
};

struct JoinedAnswer {
    Ticket ticket;
    std::vector<int> rows; ///< that the request has seen, with its own
};

[[nodiscard]] core::StepRequest joined_step(const std::string& xid, const std::string& service,
                                            const std::string& name, std::int64_t amount);

class TicketServices {
public:
    using Respond = std::function<void(std::optional<JoinedAnswer>)>;

    explicit TicketServices(TicketMeans means) : means_(std::move(means)) {}

    /// A dead replica does not respond.
    void serve(std::size_t replica, const JoinedCall& call, const Respond& respond);
    void kill(const std::string& service, std::size_t replica);
    void freeze(const std::string& service, std::size_t replica, Milliseconds duration);
    /// The owners of this transaction die between their prepares and their votes.
    void kill_before_votes(const std::string& xid) { dies_before_vote_ = xid; }

    /// No replica can vote for it yet.
    [[nodiscard]] bool is_unprepared(const std::string& xid, const std::string& service) const;
    /// Those of a prepared part.
    [[nodiscard]] std::vector<int> rows_of(const std::string& id) const;
    /// With an empty xid: of any transaction.
    [[nodiscard]] bool has_open_part(const std::string& xid = {}) const;

private:
    struct Replica {
        unsigned life = 0;
        Milliseconds frozen_until = 0;
    };
    struct Part {
        enum class State : std::uint8_t { open, prepared, rolled_back };
        JoinedCall first;
        std::string id;
        std::size_t owner = 0;
        unsigned life = 0; ///< of the owner
        State state = State::open;
        std::uint32_t count = 0;
        bool is_busy = false;
        std::vector<int> rows{};
    };

    void admit(std::size_t replica, const JoinedCall& call, const Respond& respond);
    [[nodiscard]] Part* begin(std::size_t replica, const JoinedCall& call);
    [[nodiscard]] Part* resume(const Ticket& ticket);
    void end_request(Part& part, const JoinedCall& call, const Respond& respond);
    void add_step(Part& part, const Respond& respond, int tries);
    void poll(Part& part);
    void close(Part& part, const core::TransactionReply& reply);
    void report_vote(Part& part, std::optional<core::CarriedVote> vote);
    void fail(Part& part, const char* why);
    /// Runs the action unless that process has died. A frozen one runs it later.
    void at(const std::string& service, std::size_t replica, unsigned life,
            std::function<void()> action);
    void ask(Part& part, core::StepRequest request,
             std::function<void(const core::TransactionReply*, bool is_final)> hear);
    [[nodiscard]] static core::StepRequest step_of(const Part& part);

    TicketMeans means_;
    std::map<std::string, std::array<Replica, 2>> replicas_;
    std::map<std::string, Part> parts_; ///< by id; none is ever removed
    std::string dies_before_vote_;
};

} // namespace concordat::simulation
