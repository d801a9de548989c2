#pragma once

// What the subcommands of `concordat txn` share.
//
// Threading: one thread.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace concordat::cli {

inline constexpr unsigned usual_wait = 10; ///< the default of --wait, in seconds

[[nodiscard]] std::string transaction_path(const std::string& xid, std::string_view rest = "");
/// The header that limits how long the node waits for a decision.
[[nodiscard]] std::pair<std::string, std::string> prefer_wait(unsigned seconds);
/// ExitCode::ok for a decided transaction. Otherwise prints what the transaction waits for.
[[nodiscard]] ExitCode report_undecided(const TransactionFacts& facts);
void report_matches(std::size_t count, bool is_dry_run);
/// Returns the first failure. Stops early only if no server answers.
[[nodiscard]] ExitCode for_each_xid(const std::vector<std::string>& xids,
                                    const std::function<ExitCode(const std::string&)>& action);

void add_transaction_retry(CommandLine& line, CLI::App& group);
void add_transaction_abort(CommandLine& line, CLI::App& group);

} // namespace concordat::cli
