// The ledger tells the first use of an xid from the second one. Seeds reach this case rarely, so
// the histories are written out here.

#include "tests/simulation/ledger.hpp"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

namespace concordat::simulation {
namespace {

/// A group has sent a one-phase commit, and has then lost all its disks.
class LedgerAfterLostDisks : public testing::Test {
protected:
    LedgerAfterLostDisks() {
        begin();
        ledger_.restored({});
        ledger_.expect_repetitions();
    }
    void begin() {
        core::Begin begin;
        begin.xid = core::Xid{"t1"};
        begin.branches = {{core::ParticipantName{"alpha"}, nullptr, {}}};
        apply(std::move(begin));
    }
    void commit_at_participant() {
        ledger_.voted_yes("t1", "alpha");
        ledger_.ended("t1", "alpha", core::Outcome::committed);
    }
    void abort_in_log() {
        core::Decide decide;
        decide.xid = core::Xid{"t1"};
        decide.reason = core::DecisionReason::deadline_passed;
        apply(std::move(decide));
    }

private:
    void apply(core::Command command) {
        log::Entry entry;
        entry.index = ++last_index_;
        entry.type = log::EntryType::barrier;
        entry.bytes = std::make_shared<const std::string>();
        ledger_.applied(entry, {std::move(command)});
    }

    Timeline timeline_{1};
    Ledger ledger_{[](const log::Entry&) { return true; }, [](const std::string&) { return false; },
                   core::RetentionLimits{}, timeline_};
    log::Index last_index_ = 0;
};

TEST_F(LedgerAfterLostDisks, takes_a_commit_before_the_retry_for_the_first_use) {
    commit_at_participant();
    begin();
    EXPECT_NO_THROW(abort_in_log());
}

TEST_F(LedgerAfterLostDisks, finds_an_abort_of_what_the_retry_has_committed) {
    begin();
    commit_at_participant();
    EXPECT_THROW(abort_in_log(), Violation);
}

} // namespace
} // namespace concordat::simulation
