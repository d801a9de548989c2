// What a program prints about its settings.

#include "participant-sdk/base/daemon/settings.hpp"
#include "participant-sdk/base/wire/passwords.hpp"

#include <fmt/format.h>

namespace concordat::daemon {
namespace {

std::string yaml_quoted(std::string_view value) {
    std::string out = "\"";
    for (const char c : value) {
        if (c == '"' || c == '\\') {
            out += '\\';
            out += c;
        } else if (static_cast<unsigned char>(c) < ' ') {
            out += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
        } else {
            out += c;
        }
    }
    return out + '"';
}

constexpr std::string_view hidden = "***";

/// A value that is a secret by its name: "kafka.properties.sasl.password", but not the name of a
/// file.
bool is_secret(std::string_view key) {
    const auto has = [key](std::string_view word) { return key.find(word) != key.npos; };
    return (has("password") || has("secret") || key.ends_with("key.pem")) &&
           !key.ends_with("_file") && !key.ends_with(".location");
}

/// The form and the query of a request for a token may hold a key under any name.
std::string shown(std::string_view key, const std::string& value) {
    const bool asks_for_token = key.find("token") != key.npos;
    if (!value.empty() && (is_secret(key) || (asks_for_token && key.ends_with("form")))) {
        return std::string(hidden);
    }
    const std::string text = wire::without_passwords(value, wire::TextWithPasswords::value);
    const auto query = asks_for_token && key.ends_with("url") ? text.find('?') : text.npos;
    return fmt::format("{}{}", text.substr(0, query), query == text.npos ? "" : "?***");
}

std::string_view section_of(std::string_view key) {
    return key.substr(0, key.find('.'));
}

std::string_view name_of(std::string_view key) {
    return key.substr(key.find('.') + 1);
}

std::string meaning_of(const SettingText& setting) {
    const bool is_taken = setting.on_reload == OnReload::taken;
    return fmt::format("{}{}", setting.description, is_taken ? " (a reload takes it)" : "");
}

/// One setting after the other, below their sections. `line` writes a setting, `last` what else
/// belongs to a section.
template <class Line, class Last>
std::string write_sections(const Catalogue& catalogue, const Line& line, const Last& last) {
    std::string out;
    std::string_view section;
    for (const SettingText& setting : catalogue.settings) {
        if (section_of(setting.key) != section) {
            out += out.empty() ? "" : last(section) + "\n";
            section = section_of(setting.key);
            out += fmt::format("{}:\n", section);
        }
        out += line(setting);
    }
    return out + last(section);
}

} // namespace

std::string print_settings(const Catalogue& catalogue, const SourcedValues& values) {
    const auto line = [&values](const SettingText& setting) {
        const SourcedValue& value = values.find(setting.key)->second;
        return fmt::format("  # from {}\n  {}: {}\n", value.source, name_of(setting.key),
                           yaml_quoted(shown(setting.key, value.text)));
    };
    const auto named_by_users = [&](std::string_view section) {
        std::string out;
        for (const OpenGroup& group : catalogue.open) {
            bool is_first = true;
            for (auto value = values.lower_bound(group.prefix);
                 section_of(group.prefix) == section && value != values.end() &&
                 value->first.starts_with(group.prefix);
                 ++value) {
                const auto name = name_of(group.prefix);
                out += is_first ? fmt::format("  {}:\n", name.substr(0, name.size() - 1)) : "";
                is_first = false;
                out += fmt::format("    # from {}\n    {}: {}\n", value->second.source,
                                   yaml_quoted(value->first.substr(group.prefix.size())),
                                   yaml_quoted(shown(value->first, value->second.text)));
            }
        }
        return out;
    };
    return write_sections(catalogue, line, named_by_users);
}

std::string sample_settings(const Catalogue& catalogue) {
    const auto line = [](const SettingText& setting) {
        return fmt::format("  # {}\n  {}: {}\n", meaning_of(setting), name_of(setting.key),
                           yaml_quoted(setting.fallback));
    };
    return write_sections(catalogue, line, [](std::string_view) { return std::string{}; });
}

std::string settings_reference(const Catalogue& catalogue) {
    std::string out;
    for (const SettingText& setting : catalogue.settings) {
        const std::string fallback =
            setting.fallback.empty() ? "" : fmt::format("`{}`", setting.fallback);
        out += fmt::format("| `{}` | {} | {} |\n", setting.key, fallback, meaning_of(setting));
    }
    for (const OpenGroup& group : catalogue.open) {
        out +=
            fmt::format("| `{}{}` |  | {} |\n", group.prefix, group.placeholder, group.description);
    }
    return out;
}

} // namespace concordat::daemon
