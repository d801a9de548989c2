// Checks the options of a consumer, and fills in the default for `on_event`.
#pragma once

#include <concordat/inbox.hpp>

namespace concordat::inbox {

[[nodiscard]] std::expected<void, Error> complete(Options& options);

} // namespace concordat::inbox
