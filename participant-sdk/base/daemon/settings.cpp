#include "participant-sdk/base/daemon/settings.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/base/daemon/settings_file.hpp"
#include "participant-sdk/base/wire/passwords.hpp"
#include "participant-sdk/base/wire/variable_names.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <numeric>

namespace concordat::daemon {
namespace {

/// Levenshtein distance, to name the nearest known key in a complaint.
std::size_t distance(std::string_view left, std::string_view right) {
    std::vector<std::size_t> row(right.size() + 1);
    std::iota(row.begin(), row.end(), std::size_t{0});
    for (std::size_t i = 1; i <= left.size(); ++i) {
        std::size_t diagonal = row[0];
        row[0] = i;
        for (std::size_t j = 1; j <= right.size(); ++j) {
            const std::size_t above = row[j];
            const std::size_t change = left[i - 1] == right[j - 1] ? 0 : 1;
            row[j] = std::min({row[j] + 1, row[j - 1] + 1, diagonal + change});
            diagonal = above;
        }
    }
    return row.back();
}

/// True for "log.level" and "logging.level", which are the spellings of relay and node.
bool differs_in_section_length(std::string_view left, std::string_view right) {
    if (left.size() > right.size()) {
        std::swap(left, right);
    }
    const std::size_t dot = left.find('.');
    return dot != std::string_view::npos && right.starts_with(left.substr(0, dot)) &&
           right.ends_with(left.substr(dot));
}

bool is_known(const Catalogue& catalogue, std::string_view key) {
    return std::ranges::find(catalogue.settings, key, &SettingText::key) !=
               catalogue.settings.end() ||
           std::ranges::any_of(catalogue.open, [key](const OpenGroup& group) {
               return key.size() > group.prefix.size() && key.starts_with(group.prefix);
           });
}

/// "CONCORDAT_API__LISTEN" → "api.listen".
std::string key_of_variable(std::string_view name) {
    std::string key;
    for (std::size_t i = 0; i < name.size(); ++i) {
        if (name.substr(i).starts_with("__")) {
            key += '.';
            ++i;
        } else {
            const char c = name[i];
            key += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
        }
    }
    return key;
}

/// "api.listen" → "CONCORDAT_API__LISTEN".
std::string variable_of_key(const Catalogue& catalogue, std::string_view key) {
    std::string name(catalogue.environment_prefix);
    for (const char c : key) {
        const char upper = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
        name += c == '.' ? "__" : std::string(1, upper);
    }
    return name;
}

/// An ignored variable looks like a setting if it has other separators, another case, one wrong
/// letter, or no section. That is an error if the setting has its default, which the user has not
/// meant. Otherwise a script may own the variable and pass it on, so it only gets a warning.
void judge_near_miss(const Catalogue& catalogue, std::string_view variable,
                     const SourcedValues& values, Complaints& errors, Complaints& warnings) {
    const std::string_view name = variable.substr(0, variable.find('='));
    const std::string letters = wire::letters_of_name(name);
    // The command line and the libraries read these three. Kubernetes sets NAME_PORT=tcp://...
    if (!letters.starts_with(wire::letters_of_name(catalogue.environment_prefix)) ||
        name == "CONCORDAT_CA_FILE" || name == "CONCORDAT_SECRET_FILE" ||
        name == "CONCORDAT_RELAY_TOKEN_FILE" || variable.contains("_PORT=tcp://")) {
        return;
    }
    const auto report = [name](Complaints& list, std::string_view meant) {
        list.push_back(
            fmt::format("{} is not a setting; did you mean {}? Rename or unset it", name, meant));
    };
    for (const SettingText& setting : catalogue.settings) {
        const std::string meant = variable_of_key(catalogue, setting.key);
        const std::string_view own_name = setting.key.substr(setting.key.find('.') + 1);
        const bool lacks_section =
            own_name.contains('_') && name == variable_of_key(catalogue, own_name);
        if (lacks_section || distance(letters, wire::letters_of_name(meant)) <= 1) {
            report(values.find(setting.key)->second.text == setting.fallback &&
                           variable.substr(name.size()) != "=" + std::string(setting.fallback)
                       ? errors
                       : warnings,
                   meant);
        }
    }
    for (const OpenGroup& group : catalogue.open) {
        const std::string meant = variable_of_key(catalogue, group.prefix);
        if (letters.starts_with(wire::letters_of_name(meant))) {
            report(errors, fmt::format("{}<{}>", meant, group.placeholder));
        }
    }
}

} // namespace

std::expected<SourcedValues, Complaints>
collect(const Catalogue& catalogue, const SettingSources& sources, Complaints* warnings) {
    SourcedValues values;
    Complaints complaints;
    Complaints doubts;
    std::vector<std::string_view> ignored;
    for (const auto& setting : catalogue.settings) {
        values[std::string(setting.key)] = {std::string(setting.fallback), "default"};
    }
    for (const auto& [key, value] : sources.defaults) {
        values[key] = value;
    }
    // `where` is what a person who has to mend it looks for.
    const auto take = [&](const std::string& key, SourcedValue value, std::string_view where) {
        if (is_known(catalogue, key)) {
            values[key] = std::move(value);
            return;
        }
        const auto nearest =
            std::ranges::min_element(catalogue.settings, {}, [&key](const SettingText& setting) {
                return std::pair(!differs_in_section_length(setting.key, key),
                                 distance(setting.key, key));
            });
        complaints.push_back(
            fmt::format("{}: unknown setting '{}'; did you mean '{}'?", where, key, nearest->key));
    };
    if (!sources.file.empty()) {
        SettingsFile file = read_settings_file(catalogue, sources.file);
        complaints = std::move(file.complaints);
        doubts = std::move(file.warnings);
        for (const auto& [key, value] : file.values) {
            take(key, value, value.source);
        }
    }
    for (const std::string_view variable : sources.environment) {
        const auto name = variable.substr(0, variable.find('='));
        const bool is_foreign =
            !catalogue.foreign_prefix.empty() && name.starts_with(catalogue.foreign_prefix);
        // Names without a section belong to other programs: CONCORDAT_SERVER is the command line's,
        // and Kubernetes sets CONCORDAT_RELAY_PORT for a service of that name.
        if (name.starts_with(catalogue.environment_prefix) && !is_foreign &&
            name.find("__") != std::string_view::npos && name.size() < variable.size()) {
            take(key_of_variable(name.substr(catalogue.environment_prefix.size())),
                 {std::string(variable.substr(name.size() + 1)), "environment"}, name);
        } else {
            ignored.push_back(variable);
        }
    }
    for (const auto& [key, value] : sources.flags) {
        take(key, {value, "flag"}, "flag");
    }
    for (const std::string_view variable : ignored) {
        judge_near_miss(catalogue, variable, values, complaints, doubts);
    }
    if (warnings != nullptr) {
        *warnings = std::move(doubts);
    }
    if (!complaints.empty()) {
        return std::unexpected(std::move(complaints));
    }
    return values;
}

std::vector<std::string> own_environment() {
    std::vector<std::string> all;
    for (char** variable = environ; *variable != nullptr; ++variable) {
        all.emplace_back(*variable);
    }
    return all;
}

std::vector<std::string_view> taken_on_reload(const Catalogue& catalogue) {
    std::vector<std::string_view> keys;
    for (const SettingText& setting : catalogue.settings) {
        if (setting.on_reload == OnReload::taken) {
            keys.push_back(setting.key);
        }
    }
    return keys;
}

std::vector<std::string> changed_settings(const SourcedValues& in_force, const SourcedValues& now,
                                          const std::vector<std::string_view>& taken) {
    std::vector<std::string> changed;
    for (const auto& [key, value] : now) {
        const auto old = in_force.find(key);
        const bool is_same = old != in_force.end() && old->second.text == value.text;
        if (!is_same && std::ranges::find(taken, key) == taken.end()) {
            changed.push_back(key);
        }
    }
    for (const auto& [key, value] : in_force) {
        if (!now.contains(key)) { // one that users name themselves
            changed.push_back(key);
        }
    }
    return changed;
}

void log_refused_reload(const Complaints& complaints) {
    log_event(Severity::error, "reload_refused",
              {{"reason", fmt::format("{}", fmt::join(complaints, "; "))}});
}

void log_reload(const std::string& log_level, const std::vector<std::string>& need_restart) {
    set_log_level(log_level);
    log_event(Severity::info, "reloaded",
              {{"log_level", log_level},
               {"needs_restart", fmt::format("{}", fmt::join(need_restart, ", "))}});
}

std::string complaint(std::string_view key, const SourcedValue& value, std::string_view error) {
    return wire::without_passwords(fmt::format("{} ({}): {}", key, value.source, error));
}

} // namespace concordat::daemon
