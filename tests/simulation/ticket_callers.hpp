#pragma once

// Callers that reach each service several times, through a balancer that loses and repeats
// requests. They check that a commit has exactly the requests whose answers they have seen.

#include "tests/simulation/ticket_services.hpp"

#include <list>

namespace concordat::simulation {

struct Purchase {
    std::string xid;
    std::vector<JoinedCall> calls{};
    std::size_t next = 0;
    std::map<std::string, Ticket> tickets{};        ///< by service
    std::map<std::string, std::vector<int>> seen{}; ///< the calls that have succeeded
    std::function<void()> before_commit{};
    std::optional<core::Outcome> outcome{};
    bool is_over = false;
};

class TicketCallers {
public:
    explicit TicketCallers(const TicketMeans& means) : means_(means), services_(means) {}

    Purchase& purchase(core::Duration timeout);
    /// Handlers fail, and the balancer has faults.
    void set_faulty(bool is_faulty) noexcept { is_faulty_ = is_faulty; }
    [[nodiscard]] TicketServices& services() noexcept { return services_; }
    [[nodiscard]] bool is_quiet() const;

private:
    void call_next(Purchase& purchase);
    void balance(const JoinedCall& call, const TicketServices::Respond& respond);
    void answered(Purchase& purchase, const JoinedCall& call, std::optional<JoinedAnswer> answer);
    void forge(JoinedCall call);
    void finish(Purchase& purchase);
    void decide(Purchase& purchase, const core::DecideRequest& request);
    void audit(const Purchase& purchase) const;

    TicketMeans means_;
    TicketServices services_;
    std::list<Purchase> purchases_;
    bool is_faulty_ = false;
};

} // namespace concordat::simulation
