#pragma once

// Answers participants in doubt. inquiry_rule.hpp has the rule. This class gathers the facts for
// it, and carries its verdict out.

#include "coordinator/core/transactions/inquiry_rule.hpp"
#include "coordinator/core/transactions/leader_context.hpp"
#include "coordinator/core/transactions/unknown_xid.hpp"

#include <string>

namespace concordat::core {

class WaitList;

class Inquiries : LeaderContext {
public:
    Inquiries(const LeaderContext& context, WaitList& waits)
        : LeaderContext(context), waits_(waits) {}

    void serve(RequestToken token, const InquiryRequest& request);
    void begin_leadership() { in_office_since_ = turn_.now(); }

    [[nodiscard]] Stamp stamp_of_new_work() const;
    [[nodiscard]] bool is_of_other_group(const Stamp& stamp) const;
    /// See InquiryFacts::record_covers_branch. The record must be decided.
    [[nodiscard]] static bool covers(const TransactionRecord& record, const Stamp& stamp);
    /// The abort of a transaction that is not known.
    void propose_tombstone(const Xid& xid, DecisionReason reason, std::string detail,
                           RunId run = {});

private:
    [[nodiscard]] InquiryFacts facts_of(const InquiryRequest& request);
    void presume_abort(RequestToken token, const InquiryRequest& request);
    void inquire_later(RequestToken token, const InquiryRequest& request);

    WaitList& waits_;
    RecordFinder records_{state_};
    Instant in_office_since_;
};

} // namespace concordat::core
