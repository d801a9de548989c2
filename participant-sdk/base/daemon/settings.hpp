#pragma once

// The settings of a program: default < YAML file < environment < flag.
//
// A program lists its settings once, in a table, with key, default, description and what takes the
// value. File, environment, flags, the printed configuration, the sample, the reference and the
// checks are all derived from that table. Every value remembers where it came from.
//
// A key is section.name. The environment has PREFIX_SECTION__NAME, a file has sections.
//
// Threading: values; used before any thread exists, and by reloads. Errors: all found at once, as
// sentences.

#include "participant-sdk/base/daemon/setting_values.hpp"

#include <expected>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace concordat::daemon {

/// What another value means to a program that reads its settings again while it runs.
enum class OnReload : std::uint8_t { needs_restart, taken };

struct SettingText {
    std::string_view key;
    std::string_view fallback; ///< the default, as somebody would type it
    std::string_view description;
    OnReload on_reload = OnReload::needs_restart;
};

/// A setting of a program whose settings end up in a `Target`.
template <class Target>
struct Setting {
    std::string_view key;
    std::string_view fallback;
    std::string_view description;
    /// Writes the parsed value; the error is the end of a sentence that begins with the key.
    Assigned (*assign)(Target&, std::string_view);
    OnReload on_reload = OnReload::needs_restart;
};

/// The member that the path leads to.
template <auto... path>
auto& member_of(auto& target) {
    return (target.*....*path);
}

/// For `Setting::assign`: what stores the value in a member, as in
/// size<1024, &Options::server, &ServerOptions::body_limit_bytes>.
template <auto... path>
Assigned text(auto& target, std::string_view value) {
    return store_text(value, member_of<path...>(target));
}
/// With one of the functions that parse, as in parsed<parse_bool, &Options::insecure>.
template <auto parse, auto... path>
Assigned parsed(auto& target, std::string_view value) {
    return store(parse(value), member_of<path...>(target));
}
template <auto... path>
Assigned duration(auto& target, std::string_view value) {
    return store_duration(value, member_of<path...>(target));
}
template <std::size_t least, auto... path>
Assigned size(auto& target, std::string_view value) {
    return store_size(value, member_of<path...>(target), least);
}
template <std::uint64_t least, std::uint64_t most, auto... path>
Assigned count(auto& target, std::string_view value) {
    return store_count(value, member_of<path...>(target), least, most);
}

/// Keys whose last part is the user's own, "kafka.properties.client.rack".
struct OpenGroup {
    std::string_view prefix;      ///< with its last dot
    std::string_view placeholder; ///< for the reference: "NAME"
    std::string_view description;
};

/// All that a program can be told.
struct Catalogue {
    std::vector<SettingText> settings; ///< section by section, in the order of the sample file
    std::vector<OpenGroup> open;
    std::string_view environment_prefix; ///< "CONCORDAT_"
    std::string_view foreign_prefix;     ///< variables of another program, which are left alone
    /// The setting that a file may give as a list of maps, and the maps' fields in the order in
    /// which the one-line form has them.
    std::string_view list_key;
    std::vector<std::string_view> list_fields;
};

struct SourcedValue {
    std::string text;
    std::string source; ///< "default", "file:LINE", "environment", "flag", …
};
using SourcedValues = std::map<std::string, SourcedValue, std::less<>>;

struct SettingSources {
    std::string file;                                       ///< path; empty = none
    std::vector<std::string> environment;                   ///< "NAME=value"
    std::vector<std::pair<std::string, std::string>> flags; ///< key, value
    SourcedValues defaults;                                 ///< stronger than those of the table
};

using Complaints = std::vector<std::string>;

/// The text of every setting from its strongest source. Complaints: unknown keys, with the nearest
/// known one; a file that cannot be read; a key that stands twice; a second YAML document; a
/// variable whose name is nearly that of a setting with its default. `warnings` gets other such
/// variables, and a file without a setting.
std::expected<SourcedValues, Complaints>
collect(const Catalogue& catalogue, const SettingSources& sources, Complaints* warnings = nullptr);
/// All variables of this process, as `SettingSources` has them.
std::vector<std::string> own_environment();

/// "key (source): what is wrong with it".
std::string complaint(std::string_view key, const SourcedValue& value, std::string_view error);

template <class Target>
std::vector<SettingText> texts_of(std::span<const Setting<Target>> table) {
    std::vector<SettingText> texts;
    for (const auto& setting : table) {
        texts.push_back({setting.key, setting.fallback, setting.description, setting.on_reload});
    }
    return texts;
}

/// Gives every value of the table to its setting.
template <class Target>
Complaints assign(std::span<const Setting<Target>> table, const SourcedValues& values,
                  Target& target) {
    Complaints complaints;
    for (const auto& setting : table) {
        const SourcedValue& value = values.find(setting.key)->second;
        if (const auto assigned = setting.assign(target, value.text); !assigned) {
            complaints.push_back(complaint(setting.key, value, assigned.error()));
        }
    }
    return complaints;
}

/// Keys of the settings that a running program takes anew.
std::vector<std::string_view> taken_on_reload(const Catalogue& catalogue);
/// Keys whose values differ, but those in `taken`, which the running program has taken over.
std::vector<std::string> changed_settings(const SourcedValues& in_force, const SourcedValues& now,
                                          const std::vector<std::string_view>& taken);
/// What the log tells of a reload: why it changed nothing, or at which level the log goes on and
/// which settings need a restart.
void log_refused_reload(const Complaints& complaints);
void log_reload(const std::string& log_level, const std::vector<std::string>& need_restart);

/// As a YAML file that can be given back, but for passwords, which are not shown; with the source
/// of every value as a comment.
std::string print_settings(const Catalogue& catalogue, const SourcedValues& values);
/// A commented YAML file with all settings at their defaults.
std::string sample_settings(const Catalogue& catalogue);
/// Lines of a Markdown table: key, default, description.
std::string settings_reference(const Catalogue& catalogue);

} // namespace concordat::daemon
