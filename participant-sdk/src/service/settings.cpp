#include "participant-sdk/src/service/settings.hpp"

#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/base/wire/passwords.hpp"
#include "participant-sdk/base/wire/variable_names.hpp"

#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <map>
#include <memory>
#include <utility>

namespace concordat::service {
namespace {

std::string variable_of(std::string_view flag) {
    std::string name = "SERVICE_";
    for (const char c : flag) {
        const bool is_letter = c >= 'a' && c <= 'z';
        name += c == '-' ? '_' : is_letter ? static_cast<char>(c - 'a' + 'A') : c;
    }
    return name;
}

/// Some variables end in _FILE or a plural and others do not, which is easy to mix up.
std::string stem_of_variable(std::string_view name) {
    std::string stem = wire::letters_of_name(name);
    for (const std::string_view ending : {"file", "ms", "s"}) {
        if (stem.ends_with(ending)) {
            stem.resize(stem.size() - ending.size());
        }
    }
    return stem;
}

template <class Number>
bool read_whole(std::string_view text, Number& number) {
    const char* const begin = std::to_address(text.begin());
    const char* const end = begin + text.size();
    const auto read = std::from_chars(begin, end, number);
    return read.ec == std::errc{} && read.ptr == end;
}

} // namespace

void Settings::add(std::string flag, Take take, std::string help, const std::string& variable) {
    const std::string name = variable_of(variable.empty() ? flag : variable);
    all_.push_back({std::move(flag), name, std::move(help), std::move(take)});
}

void Settings::add(std::string flag, std::string& value, std::string help) {
    const auto take = [&value](const std::string& text) {
        value = text;
        return std::string();
    };
    add(std::move(flag), take, std::move(help));
}

void Settings::add_switch(std::string flag, std::function<void()> act, std::string help) {
    const auto take = [act = std::move(act)](const std::string&) {
        act();
        return std::string();
    };
    all_.push_back({std::move(flag), {}, std::move(help), take});
}

const Settings::One* Settings::find(std::string_view flag) const {
    const auto found = std::ranges::find(all_, flag, &One::flag);
    return found == all_.end() ? nullptr : &*found;
}

namespace {

/// A word that is no flag may be a connection string whose flag was forgotten.
std::string shown_word(std::string_view word, std::string_view flag) {
    return wire::without_passwords(std::string(flag.starts_with("--") ? flag : word),
                                   wire::TextWithPasswords::value);
}

} // namespace

void Settings::warn_of_near_misses() const {
    for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
        const std::string_view variable = *entry;
        const std::string name(variable.substr(0, variable.find('=')));
        if (std::ranges::find(all_, name, &One::variable) != all_.end()) {
            continue;
        }
        for (const One& one : all_) {
            if (!one.variable.empty() && std::getenv(one.variable.c_str()) == nullptr &&
                stem_of_variable(one.variable) == stem_of_variable(name)) {
                wire::log({LogLevel::warning, "setting_ignored",
                           name + " is ignored; did you mean " + one.variable + "?"});
            }
        }
    }
}

std::string Settings::read(int argc, const char* const* argv) {
    warn_of_near_misses();
    for (const One& one : all_) {
        const char* const text = one.variable.empty() ? nullptr : std::getenv(one.variable.c_str());
        if (text == nullptr || *text == 0) {
            continue;
        }
        if (const std::string wrong = one.take(text); !wrong.empty()) {
            return wire::without_passwords(one.variable + " " + wrong + ": " + text,
                                           wire::TextWithPasswords::value);
        }
    }
    std::map<const One*, std::string> given;
    for (int i = 1; i < argc; ++i) {
        const std::string_view word = argv[i];
        if (word == "--help" || word == "-h") {
            wants_help_ = true;
            return {};
        }
        const std::size_t equals = word.find('=');
        const std::string_view flag = word.substr(0, equals);
        const One* one = flag.starts_with("--") ? find(flag.substr(2)) : nullptr;
        if (one == nullptr) {
            return "there is no setting " + shown_word(word, flag) + "; --help lists them";
        }
        std::string& value = given[one];
        value += value.empty() ? "" : ",";
        if (equals != std::string_view::npos) {
            value += word.substr(equals + 1);
        } else if (!one->variable.empty() && ++i >= argc) {
            return std::string(flag) + " needs a value";
        } else if (!one->variable.empty()) {
            value += argv[i];
        }
    }
    for (const auto& [one, value] : given) {
        if (const std::string wrong = one->take(value); !wrong.empty()) {
            std::string message = "--" + one->flag;
            message.append(" ").append(wrong).append(": ").append(value);
            return wire::without_passwords(std::move(message), wire::TextWithPasswords::value);
        }
    }
    return {};
}

std::string Settings::help() const {
    constexpr std::size_t column = 26;
    std::string text = "Settings, as flags or as variables of the environment:\n\n";
    for (const One& one : all_) {
        std::string line = "  --" + one.flag + (one.variable.empty() ? "" : " VALUE");
        line.resize(std::max(column, line.size() + 2), ' ');
        text += line + one.help;
        if (!one.variable.empty()) {
            text.append(" (").append(one.variable).append(")");
        }
        text += '\n';
    }
    return text;
}

Settings::Take number(std::function<void(long)> take, long least, long most) {
    return [take = std::move(take), least, most](const std::string& text) -> std::string {
        long value = 0;
        if (!read_whole(text, value) || value < least || value > most) {
            return "must be a number from " + std::to_string(least) + " to " + std::to_string(most);
        }
        take(value);
        return {};
    };
}

std::optional<Listen> parse_listen(std::string_view text) {
    const std::size_t colon = text.rfind(':');
    if (colon == std::string_view::npos || colon == 0) {
        return std::nullopt;
    }
    std::string_view host = text.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) {
        host = host.substr(1, host.size() - 2);
    } else if (host.contains(':')) {
        return std::nullopt;
    }
    Listen listen{std::string(host), 0};
    return read_whole(text.substr(colon + 1), listen.port) ? std::optional(listen) : std::nullopt;
}

} // namespace concordat::service
