#pragma once

// Runs the parts of one service, for callees, callers and second databases alike: steps 1 to 7 of
// docs/internals/joining.md, and further requests as in open-parts.md.
//
// Threading: any thread; calls block. Ownership: see OpenParts.

#include "participant-sdk/src/joining/open_parts.hpp"
#include "participant-sdk/src/joining/part.hpp"

#include <expected>
#include <functional>
#include <memory>
#include <string>

namespace concordat::service {

class PartRunner {
public:
    using Result = std::expected<Receipts, store::PartFailure>;
    struct Work {
        store::PartWork run;
        /// Asked after a reader has succeeded. True: its writes must not stay.
        std::function<bool()> finds_nothing = [] { return false; };
        /// Asked after a further request has succeeded. True: it may have met a login page.
        std::function<bool()> redirects = [] { return false; };
    };

    /// The resource may be null, or one that cannot join.
    PartRunner(const std::string& name, std::shared_ptr<Resource> resource,
               const JoiningOptions& options);

    /// Null if the service has none.
    [[nodiscard]] store::JoinedDatabase* database() const noexcept { return database_.get(); }
    [[nodiscard]] TicketIssuer& issuer() const noexcept { return *issuer_; }
    /// Error: the service is stopping. Work that `has_begun` in earlier requests goes on.
    [[nodiscard]] std::expected<Admissions::Admission, store::PartFailure>
    admit(bool has_begun = false);

    /// What the work throws passes, after the rollback. The service must have `order.kind`.
    [[nodiscard]] Result run(const client::InteractiveSaga& saga, PartOrder order,
                             const Work& work);
    /// Refuses first requests, waits at most so long for all parts, and fails those still open.
    void drain(std::chrono::milliseconds patience);

private:
    [[nodiscard]] Result run_first(const client::InteractiveSaga& saga, const PartOrder& order,
                                   const Work& work);
    [[nodiscard]] Result run_further(const Xid& xid, Ticket ticket, const PartOrder& order,
                                     const Work& work);
    /// Steps 5 to 7. `receipts` are those of the work's calls.
    [[nodiscard]] Result add_step(const client::InteractiveSaga& saga, const PartOrder& order,
                                  bool may_stay_open, std::unique_ptr<PartHoldings> holdings,
                                  Receipts receipts);
    [[nodiscard]] Receipts with_ticket(const Xid& xid, Receipts receipts, Ticket ticket) const;

    const std::string name_;
    const std::shared_ptr<Resource> resource_;
    const std::unique_ptr<store::JoinedDatabase> database_;
    const std::shared_ptr<TicketIssuer> issuer_;
    Admissions admissions_;
    PartPlaces places_;
    OpenParts open_parts_; // last: its parts use all of the above
};

} // namespace concordat::service
