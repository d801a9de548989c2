#pragma once

// The caller's part of a cut (docs/guides/cuts.md): opens it, works in it, and has it confirmed.
//
// Threading: one thread; calls block. Errors: CutFailure, which the command prints.

#include "coordinator/cli/session.hpp"

#include <expected>
#include <functional>
#include <set>
#include <string>
#include <vector>

namespace concordat::cli {

struct CutFailure {
    ExitCode code = ExitCode::refused;
    std::string cause;
    std::string remedy{};
    bool is_transient = false; ///< another cut may succeed
};

template <class Value = void>
using CutResult = std::expected<Value, CutFailure>;

struct CutOptions {
    std::vector<std::string> participants; ///< empty: all
    std::string limit = "500ms";
    bool save = false; ///< the leader keeps the group's state
    unsigned attempts = 10;
};

struct Cut {
    std::string id;
    std::set<std::string> sagas; ///< unfinished ones, which may be half done in the cut
    std::string server;          ///< the node that answered
    double held_ms = 0;          ///< known after the confirmation
};

struct CutWork {
    std::function<CutResult<>(const Cut&)> during; ///< runs while commits are held
    std::function<CutResult<>(const Cut&)> after;  ///< runs once the cut is confirmed
};

/// Repeats `work` after a transient failure.
[[nodiscard]] CutResult<> with_attempts(unsigned attempts,
                                        const std::function<CutResult<>()>& work);

/// Returns a confirmed cut for which both parts of the work succeeded. After a transient failure it
/// starts again with a new cut, so `during` must discard what earlier calls left. Each attempt
/// reads `options` anew.
[[nodiscard]] CutResult<Cut> take_cut(Session& session, const CutOptions& options,
                                      const CutWork& work);

/// Prints cause and remedy to stderr, and returns the failure's code.
ExitCode report_failure(const CutFailure& failure);

} // namespace concordat::cli
