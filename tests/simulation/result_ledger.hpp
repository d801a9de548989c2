#pragma once

// Compares the results that clients and later steps get with what the work has left in its
// database. Each execution of the work writes a receipt with a value of its own, and returns that.
// Invariants V1 and V2: docs/internals/simulator.md.

#include "coordinator/core/coordinator.hpp"

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace concordat::simulation {

class ResultLedger {
public:
    /// The log has a branch or a step with this number.
    void accepted(const std::string& xid, std::size_t number, const core::BranchSpec& branch);
    /// The work that has written this receipt is prepared, reserved or committed.
    void worked(const std::string& xid, std::size_t number, const std::string& receipt);
    /// A participant has got a call that asks for the result, and does not know what that means.
    void ignored(const std::string& xid) { ignored_.insert(xid); }
    /// The group has lost a part of its history.
    void restored();

    /// A client gets this view. `is_second_use`: the xid was forgotten, and has begun again.
    void told(const core::TransactionView& view, bool is_second_use);
    /// A step gets the results of the steps that it uses.
    void calling(const core::ParticipantCall& call);

    /// How many results that were asked for have been compared.
    [[nodiscard]] std::size_t compared() const noexcept { return compared_; }

private:
    struct Branch {
        std::string step; ///< its name
        bool is_asked = false;
        bool is_of_lost_group = false;
        bool is_seen = false;
        std::optional<std::string> receipt; ///< nothing: it has only looked
    };
    void compare(const std::string& xid, std::size_t number, const core::SharedBytes& result,
                 bool may_be_absent);

    std::map<std::string, std::map<std::size_t, Branch>> branches_; ///< by xid and number
    std::set<std::string> ignored_;
    std::size_t compared_ = 0;
    bool is_restored_ = false;
};

} // namespace concordat::simulation
