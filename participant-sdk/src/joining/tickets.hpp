#pragma once

// The tickets of parts that stay open (docs/internals/open-parts.md): their header, their
// signatures, and the replica to which they lead.
//
// Threading: any thread.

#include "participant-sdk/src/client/interactive_saga.hpp"
#include "participant-sdk/src/participant/callers.hpp"
#include "participant-sdk/src/store/joined_work.hpp"

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::service {

struct Ticket {
    std::string participant;
    std::string id;
    std::uint32_t count = 0;
    std::string owner;
    std::string mac{};
};
using Tickets = std::vector<Ticket>;

/// Nothing if the header is malformed.
[[nodiscard]] std::optional<Tickets> read_tickets(std::string_view header);
/// Separated by commas, or "-" for none.
[[nodiscard]] std::string write_tickets(const Tickets& tickets);
/// Keeps the highest count for each id.
void merge_tickets(Tickets& known, const Tickets& more);
[[nodiscard]] client::PartCounts counts_of(const Tickets& tickets);

/// What is wrong with the option, as the end of a sentence about it. Empty if nothing is.
[[nodiscard]] std::string check_instance_url(const std::string& url,
                                             const std::string& secret_file);

/// The service whose server has received a request. Each service of a process may have its own
/// port, so a further request must reach that one, also if the part belongs to a second database.
struct Entrance {
    std::string name{};
    std::string instance_url{}; ///< empty: requests cannot be forwarded to it
};

/// Signs and checks the tickets of one service. The issuers of a process know each other.
class TicketIssuer {
public:
    [[nodiscard]] static std::shared_ptr<TicketIssuer>
    create(std::string name, std::string instance_url, std::string secret_file);

    [[nodiscard]] const Entrance& own() const noexcept { return own_; }
    /// The id and the owner for a new part of this service. The id shows a foreign entrance.
    [[nodiscard]] Ticket draft(const Entrance& entrance) const;
    [[nodiscard]] Ticket sign(const Xid& xid, Ticket ticket);
    /// The ticket of this service, or null. Error: it is doubled or forged.
    [[nodiscard]] std::expected<const Ticket*, store::PartFailure> find_own(const Xid& xid,
                                                                            const Tickets& tickets);

    /// Where a request to this service must run. With neither member it may run anywhere.
    struct Way {
        bool is_here = false;
        std::string owner{}; ///< another replica
    };
    [[nodiscard]] std::expected<Way, store::PartFailure> way_of(const Xid& xid,
                                                                const Tickets& tickets);

private:
    using Issuers = std::vector<std::shared_ptr<TicketIssuer>>;

    TicketIssuer(Entrance own, std::string secret_file)
        : own_(std::move(own)), secrets_(std::move(secret_file)) {}
    [[nodiscard]] bool has_signed(const Xid& xid, const Ticket& ticket);
    [[nodiscard]] const Entrance& entrance_of(const Ticket& ticket, const Issuers& all) const;
    [[nodiscard]] bool shares_server(const Entrance& entrance) const;

    const Entrance own_;
    participant::Callers secrets_;
};

} // namespace concordat::service
