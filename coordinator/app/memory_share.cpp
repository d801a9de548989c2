#include "coordinator/app/memory_share.hpp"

#include "coordinator/app/settings.hpp"
#include "coordinator/core/assert.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>

namespace concordat::app {
namespace {

constexpr std::uint64_t mebibyte = 1UL << 20;
constexpr std::uint64_t shares_of_limit = 8;
constexpr std::array fitted_settings{"transactions.max_pending_size", "log.snapshot_after"};
constexpr std::uint64_t least_mebibytes = 16;
constexpr std::uint64_t bytes_of_a_name = 22;

std::uint64_t default_bytes(std::string_view key) {
    const auto setting = std::ranges::find(settings(), key, &Setting::key);
    CONCORDAT_ASSERT(setting != settings().end());
    return daemon::parse_size(setting->fallback).value();
}

} // namespace

void fit_defaults(SourcedValues& defaults, std::uint64_t limit_bytes) {
    const std::uint64_t share = std::max(least_mebibytes, limit_bytes / mebibyte / shares_of_limit);
    for (const char* key : fitted_settings) {
        if (share * mebibyte < default_bytes(key)) {
            defaults[key] = {fmt::format("{}MiB", share),
                             fmt::format("memory limit of {} MiB", limit_bytes / mebibyte)};
        }
    }
}

std::string complaint_about_memory(const Configuration& configuration,
                                   std::optional<std::uint64_t> limit_bytes) {
    const auto& transactions = configuration.transactions;
    const std::uint64_t filled = configuration.log.snapshot_after_bytes * 7 / 4 +
                                 transactions.max_pending_bytes +
                                 transactions.retention.finished_bytes +
                                 transactions.retention.remembered_names * bytes_of_a_name;
    const std::uint64_t needed = filled * 2; // as much again for what is on its way
    if (!limit_bytes || needed <= *limit_bytes) {
        return {};
    }
    return fmt::format(
        "this node may use {} MiB, and its settings allow it to fill up to {} MiB with time. Raise "
        "the limit, or lower transactions.remembered and transactions.finished_size, on all nodes "
        "alike",
        *limit_bytes / mebibyte, needed / mebibyte);
}

} // namespace concordat::app
