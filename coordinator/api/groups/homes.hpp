#pragma once

// Which group admits a request, and under which xid (docs/internals/protocols.md, G1). The
// libraries rank groups by the same hash: participant-sdk/contract/group-vectors.json.
//
// Threading: pure functions.

#include "coordinator/core/commands.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::api::groups {

using core::GroupList;

/// `[a-z0-9-]{1,16}`
[[nodiscard]] bool is_group_name(std::string_view text) noexcept;
[[nodiscard]] std::optional<std::size_t> find_group(const GroupList& list, std::string_view name);
/// Equal for lists with the same names and ids.
[[nodiscard]] std::string fingerprint_of(const GroupList& list);

/// An xid as a client has written it. `order-17`, `order-17._b` and `order-17._c` have one stem.
struct Spelling {
    std::string given;
    std::string plain; ///< without the suffixes of listed groups
    std::string stem;  ///< the same, but a long one is hashed. The number of a run stays readable
    std::optional<std::size_t> named; ///< by its suffix
    bool names_stranger = false;      ///< a suffix names a group that is not listed

    /// The stem of the same xid at a client that took the number of a run for a part of the xid.
    /// Empty if that is `stem`.
    [[nodiscard]] std::string other_stem() const;
};
[[nodiscard]] Spelling spelling_of(const GroupList& list, std::string_view xid);

/// The xid under which the group runs a stem.
[[nodiscard]] std::string placed(const GroupList& list, std::size_t group, std::string_view stem);
/// All xids under which the group may have the request, also from the time before the list.
[[nodiscard]] std::vector<std::string> xids_at(const GroupList& list, std::size_t group,
                                               const Spelling& xid);

/// The groups that have been the home of a stem or key, while the list grew.
class Homes {
public:
    Homes(const GroupList& list, std::string_view stem);

    [[nodiscard]] std::size_t current() const noexcept;
    /// The other groups that may still remember it, newest first.
    [[nodiscard]] std::vector<std::size_t> former(const GroupList& list) const;

private:
    std::uint64_t bits_ = 0;
};

} // namespace concordat::api::groups
