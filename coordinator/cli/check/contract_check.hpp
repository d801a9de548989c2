#pragma once

// Plays the coordinator, and the peers, against a running participant.
//
// What: the checks are data (participant-sdk/contract/vectors.json), each a sentence and steps:
// calls of the contract with the answers that are right, and what the branch must look like in
// between. Why data: the tests of a library in any language can run the same checks in its own
// process.
//
// Threading: one thread calls; it makes more for calls that arrive together. Errors: what is wrong
// with the participant is a finding; what keeps the checks from running at all is a sentence.

#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/session.hpp"

#include <expected>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::cli {

struct ContractCheckOptions {
    std::string url;     ///< of the participant
    std::string yes;     ///< payload whose work succeeds; $id becomes a new name in each check
    std::string no;      ///< payload whose work is refused
    std::string count;   ///< command that prints how many effects the name in $1 has; empty: none
    std::string restart; ///< command that kills the participant and starts it again; empty: none
    std::string only;    ///< part of the names of the checks to run
    bool steps = false;  ///< of a service that does steps of sagas, perhaps nothing else
    std::string participant; ///< of a service that takes part under several names; empty: any
    std::string undo;        ///< with `steps`: payload of what undoes --yes; empty: the same
    std::string listen = "127.0.0.1"; ///< address under which the participant reaches this program
    std::map<std::string, std::string> metadata{}; ///< for a service that declares keys
};

struct Finding {
    enum class Verdict { right, wrong, skipped };
    std::string name;
    std::string sentence;
    Verdict verdict = Verdict::right;
    std::string why; ///< what was sent, what came, and what would be right; or why it was skipped
};

class ContractCheck {
public:
    /// `settings`: how to reach the participant. Its token file holds the participant's secret.
    ContractCheck(ContractCheckOptions options, Settings settings);
    ~ContractCheck();
    ContractCheck(const ContractCheck&) = delete;
    ContractCheck& operator=(const ContractCheck&) = delete;

    /// Runs all checks. The error: whoever answers is no participant, or refuses the payloads.
    [[nodiscard]] std::expected<std::vector<Finding>, std::string> run();

private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

/// The text of vectors.json.
[[nodiscard]] std::string_view contract_vectors() noexcept;

} // namespace concordat::cli
