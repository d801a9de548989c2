#pragma once

// The xids of the runs that follow a conflict: XID.2, XID.3 and so on. Any thread may call these.

#include <concordat/client.hpp>

#include <optional>
#include <string>

namespace concordat::client {

inline constexpr const char* xid_is_reserved =
    "an xid that ends like .2 is reserved for retries by reserve_retry_xids or strict: "
    "choose another xid";
inline constexpr const char* xid_is_taken =
    " belongs to another request: look at it. If it is an earlier attempt at this work, take its "
    "outcome. Otherwise submit the work under a new xid";
/// In the metadata of each later run. Its request then differs from that of any other transaction.
inline constexpr const char* first_xid_key = "concordat.first_xid";

/// 1 unless the xid ends with the number of a later run.
[[nodiscard]] inline int run_number(const Xid& xid) {
    constexpr std::size_t most_digits = 9;
    const std::size_t dot = xid.value().find_last_not_of("0123456789");
    if (dot == std::string::npos || xid.value()[dot] != '.') {
        return 1;
    }
    const std::string digits = xid.value().substr(dot + 1);
    return digits.empty() || digits.size() > most_digits || digits[0] == '0' ? 1
                                                                             : std::stoi(digits);
}

/// The answer for a transaction whose record is forgotten has no branches.
[[nodiscard]] inline bool is_refused_without_reason(const TransactionStatus& status) {
    return status.outcome == Outcome::aborted &&
           status.reason == name_of(vocabulary::DecisionReason::participant_refused) &&
           status.branches.empty() && !is_conflict(status);
}

/// The xid of the run that may follow this one.
[[nodiscard]] inline std::optional<Xid> next_run(const TransactionStatus& status) {
    const auto xid = Xid::parse(status.xid);
    if (!xid || (!is_conflict(status) && !is_refused_without_reason(status))) {
        return std::nullopt;
    }
    const int run = run_number(*xid);
    const std::string first = run == 1 ? status.xid : status.xid.substr(0, status.xid.rfind('.'));
    return Xid::parse(first + "." + std::to_string(run + 1));
}

} // namespace concordat::client
