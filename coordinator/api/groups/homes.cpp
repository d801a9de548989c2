#include "coordinator/api/groups/homes.hpp"

#include "participant-sdk/base/transport/sha256.hpp"
#include "participant-sdk/base/wire/hex.hpp"

#include <algorithm>
#include <bit>

namespace concordat::api::groups {
namespace {

constexpr std::string_view suffix_mark = "._";
constexpr std::size_t longest_name = 16;
/// With a suffix and the number of a run, it fills the 64 characters of an xid.
constexpr std::size_t longest_stem = 42;
constexpr std::size_t longest_run = 4;

bool is_number(std::string_view text) {
    return !text.empty() && std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '9'; });
}

/// ".2" to ".999" at the end, which libraries append after a conflict. Else empty.
std::string_view run_of(std::string_view xid) {
    const std::size_t dot = xid.rfind('.');
    if (dot == std::string_view::npos || xid.find_first_not_of('.') > dot) {
        return {};
    }
    const std::string_view run = xid.substr(dot);
    const bool is_run =
        run.size() <= longest_run && is_number(run.substr(1)) && run[1] != '0' && run != ".1";
    return is_run ? run : std::string_view{};
}

std::string shortened(std::string_view xid) {
    return xid.size() <= longest_stem
               ? std::string(xid)
               : wire::to_hex(transport::sha256(xid)).substr(0, longest_stem);
}

/// The name in the suffix, which only a number may follow. Empty: there is none.
std::string_view suffix_name_in(std::string_view xid) {
    const std::size_t mark = xid.rfind(suffix_mark);
    if (mark == std::string_view::npos || xid.find_first_not_of('.') > mark) {
        return {};
    }
    const std::string_view rest = xid.substr(mark + suffix_mark.size());
    const std::string_view name = rest.substr(0, rest.find('.'));
    const bool ends = name.size() == rest.size() || is_number(rest.substr(name.size() + 1));
    return ends && is_group_name(name) ? name : std::string_view{};
}

std::string suffix_of(const GroupList& list, std::size_t group) {
    return group == 0 ? std::string() : std::string(suffix_mark) + list.groups[group].name;
}

} // namespace

bool is_group_name(std::string_view text) noexcept {
    return !text.empty() && text.size() <= longest_name && std::ranges::all_of(text, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
    });
}

std::optional<std::size_t> find_group(const GroupList& list, std::string_view name) {
    const auto found = std::ranges::find(list.groups, name, &GroupList::Group::name);
    if (found == list.groups.end()) {
        return std::nullopt;
    }
    return static_cast<std::size_t>(found - list.groups.begin());
}

std::string fingerprint_of(const GroupList& list) {
    constexpr std::size_t bytes = 8;
    std::string text;
    for (const GroupList::Group& group : list.groups) {
        text += group.name + ":" + core::to_text(group.id) + " ";
    }
    return wire::to_hex(transport::sha256(text).substr(0, bytes));
}

Spelling spelling_of(const GroupList& list, std::string_view xid) {
    Spelling out{.given = std::string(xid), .plain = std::string(xid), .stem = {}, .named = {}};
    for (auto name = suffix_name_in(out.plain); !name.empty(); name = suffix_name_in(out.plain)) {
        const auto group = find_group(list, name);
        if (!group) {
            out.names_stranger = true;
            break;
        }
        out.named = out.named.value_or(*group);
        out.plain.erase(out.plain.rfind(suffix_mark), suffix_mark.size() + name.size());
    }
    const std::string_view plain = out.plain;
    const std::string_view run = run_of(plain);
    out.stem = shortened(plain.substr(0, plain.size() - run.size())).append(run);
    return out;
}

std::string Spelling::other_stem() const {
    return plain.size() > longest_stem && !run_of(plain).empty() ? shortened(plain) : std::string();
}

std::string placed(const GroupList& list, std::size_t group, std::string_view stem) {
    const std::string_view run = run_of(stem);
    return std::string(stem.substr(0, stem.size() - run.size()))
        .append(suffix_of(list, group))
        .append(run);
}

std::vector<std::string> xids_at(const GroupList& list, std::size_t group, const Spelling& xid) {
    std::vector<std::string> xids;
    const auto add = [&xids](std::string one) {
        if (std::ranges::find(xids, one) == xids.end()) {
            xids.push_back(std::move(one));
        }
    };
    if (xid.named.value_or(0) == group || list.groups[group].remembers_from == 0) {
        add(xid.given);
    }
    add(placed(list, group, xid.stem));
    add(shortened(xid.plain) + suffix_of(list, group));
    add(xid.plain);
    return xids;
}

Homes::Homes(const GroupList& list, std::string_view stem) {
    // Each name in turn is written before the same colon.
    std::string text = std::string(longest_name, ' ').append(":").append(stem);
    transport::Sha256Words best{};
    for (std::size_t group = 0; group < list.groups.size(); ++group) {
        const std::string& name = list.groups[group].name;
        const std::size_t start = longest_name - name.size();
        name.copy(text.data() + start, name.size());
        if (const auto score = transport::sha256_words(std::string_view(text).substr(start));
            score >= best) {
            best = score;
            bits_ |= std::uint64_t{1} << group;
        }
    }
}

std::size_t Homes::current() const noexcept {
    return static_cast<std::size_t>(std::bit_width(bits_)) - 1;
}

std::vector<std::size_t> Homes::former(const GroupList& list) const {
    const std::size_t home = current();
    std::vector<std::size_t> groups;
    for (std::size_t group = list.groups.size(); group-- > 0;) {
        const std::uint32_t from = list.groups[group].remembers_from;
        const bool was_home = (bits_ >> group & 1U) != 0 && from <= home;
        if (group != home && (from == 0 || was_home)) {
            groups.push_back(group);
        }
    }
    return groups;
}

} // namespace concordat::api::groups
