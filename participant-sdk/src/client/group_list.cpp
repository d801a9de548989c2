#include "participant-sdk/src/client/group_list.hpp"

#include "participant-sdk/base/transport/sha256.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/hex.hpp"

#include <algorithm>
#include <functional>
#include <map>

namespace concordat::client {
namespace {

constexpr std::string_view suffix_mark = "._";
constexpr std::size_t longest_group_name = 16;
constexpr std::size_t longest_stem = 42; ///< leaves room for a suffix

bool is_group_name(std::string_view name) {
    return name.size() <= longest_group_name && ParticipantName::parse(name);
}

std::string check_group(const Group& group) {
    if (!is_group_name(group.name)) {
        return "the group's name \"" + group.name + "\" does not match [a-z0-9-]{1,16}";
    }
    if (group.coordinators.empty()) {
        return "the group " + group.name + " needs the URL of a coordinator";
    }
    for (const std::string& url : group.coordinators) {
        if (const auto parsed = transport::parse_base_url(url); !parsed) {
            return transport::without_user(url) +
                   " is no URL like http://host:8700: " + parsed.error();
        }
    }
    return {};
}

} // namespace

std::string check_groups(GroupList groups, const ClientOptions& options) {
    if (groups.empty()) {
        return "the list needs at least one group";
    }
    if (!options.coordinators.empty()) {
        return "set either coordinators or groups, not both";
    }
    std::map<std::string, const Group*> owners;
    for (const Group& group : groups) {
        if (std::string wrong = check_group(group); !wrong.empty()) {
            return wrong;
        }
        std::vector<std::string> words = group.coordinators;
        words.push_back(group.name);
        for (std::string& word : words) {
            word.erase(word.find_last_not_of('/') + 1);
            if (owners.emplace(word, &group).first->second != &group) {
                return word + " is listed twice: give each group its own name and nodes";
            }
        }
    }
    return {};
}

ClientOptions options_for(const Group& group, ClientOptions options) {
    options.coordinators = group.coordinators;
    return options;
}

std::vector<std::size_t> ranked(GroupList groups, std::string_view key) {
    std::vector<std::string> scores; // strings compare as unsigned bytes
    std::vector<std::size_t> order;
    for (const Group& group : groups) {
        order.push_back(scores.size());
        scores.push_back(transport::sha256(group.name + ':' + std::string(key)));
    }
    std::ranges::sort(order, std::greater{},
                      [&](std::size_t index) -> const std::string& { return scores[index]; });
    return order;
}

Xid placed(GroupList groups, std::size_t group, const Xid& xid) {
    if (group == 0) {
        return xid;
    }
    std::string text = xid.value();
    if (text.size() > longest_stem) {
        text = wire::to_hex(transport::sha256(text)).substr(0, longest_stem);
    }
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): stem and name are valid, and short enough
    return *Xid::parse(text.append(suffix_mark).append(groups[group].name));
}

std::string_view group_name_in(const Xid& xid) {
    const std::string_view text = xid.value();
    const std::size_t mark = text.rfind(suffix_mark);
    if (mark == std::string_view::npos) {
        return {};
    }
    const std::string_view suffix = text.substr(mark + suffix_mark.size());
    const std::string_view name = suffix.substr(0, suffix.find('.'));
    const std::string_view run = suffix.substr(name.size()); // as in ".2", after a conflict
    const bool is_run =
        run.size() > 1 && run.find_first_not_of("0123456789", 1) == std::string_view::npos;
    return is_group_name(name) && (run.empty() || is_run) ? name : std::string_view{};
}

std::optional<std::size_t> named_by(GroupList groups, const Xid& xid) {
    const auto found = std::ranges::find(groups, group_name_in(xid), &Group::name);
    if (found == groups.end()) {
        return std::nullopt;
    }
    return static_cast<std::size_t>(found - groups.begin());
}

} // namespace concordat::client
