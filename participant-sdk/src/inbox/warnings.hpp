// Reports that a partition does not continue where it was. Threading: that of the consumer.
#pragma once

#include "participant-sdk/src/inbox/record.hpp"

#include <string_view>

namespace concordat::inbox {

inline constexpr const char* lost_commits = "the database has lost commits";

void warn(const Options& options, const Partition& partition, std::string_view text);

} // namespace concordat::inbox
