#pragma once

// Asks groups, one after the other, whether they have a transaction (GET /v1/groups/lookup).
//
// Threading: on the io thread of the exchange.

#include "coordinator/api/groups/homes.hpp"
#include "coordinator/api/routes.hpp"
#include "coordinator/core/group_requests.hpp"
#include "participant-sdk/include/concordat/vocabulary.hpp"

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

template <>
inline constexpr concordat::vocabulary::Spellings<4>
    concordat::vocabulary::spellings<concordat::core::Known>{"nothing", "claim", "tombstone",
                                                             "transaction"};

namespace concordat::api::groups {

struct Wanted {
    std::vector<std::size_t> groups; ///< in this order; each is asked once
    std::size_t home = 0;
    std::optional<Spelling> xid{}; ///< or else
    std::string idempotency_key{};
    bool is_exact = false; ///< other spellings of the xid do not count
};

/// The strongest answer. It is no failure, even if a silent group was asked before.
struct Found {
    core::Known as = core::Known::nothing;
    std::size_t group = 0;
    std::string xid{}; ///< empty for a key
};

/// Ends at the first group that has the transaction. If none has it and one is silent, it refuses
/// the exchange, and does not call `done`.
void search(Api& api, const ExchangePtr& exchange, Wanted wanted,
            std::function<void(const Found&)> done);

/// The group that the xid's suffix or number names.
[[nodiscard]] std::optional<std::size_t> group_named_by(const GroupList& list, const Spelling& xid);
/// The groups that are likely to have the xid, and then all others.
[[nodiscard]] Wanted wanted_anywhere(const GroupList& list, Spelling xid);

/// The exchange's request, about this xid. An empty one changes nothing.
[[nodiscard]] transport::Request with_xid(const Exchange& exchange, const std::string& xid);

} // namespace concordat::api::groups
