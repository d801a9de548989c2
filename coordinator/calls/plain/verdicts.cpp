#include "coordinator/calls/plain/verdicts.hpp"

#include "coordinator/calls/fields.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "participant-sdk/base/wire/json_value.hpp"

#include <algorithm>
#include <array>
#include <ranges>

namespace concordat::calls::plain {
namespace {

bool is_listed(const std::vector<std::string>& list, std::string_view value) {
    const std::string wanted = wire::canonical_value(value);
    return std::ranges::any_of(
        list, [&wanted](const std::string& each) { return wire::canonical_value(each) == wanted; });
}

template <class Test>
bool has_rule(const Answers& answers, const Test& test) {
    return std::ranges::any_of(std::views::values(answers.statuses), test) ||
           std::ranges::any_of(std::views::values(answers.classes), test);
}

Verdict read_verdict(wire::JsonReader& reader) {
    Verdict verdict;
    reader.object([&](std::string_view key) {
        if (!read_verdict_member(reader, key, verdict)) {
            reader.unknown_member();
        }
    });
    if (verdict.done.empty() && verdict.refused.empty() && verdict.wait.empty()) {
        reader.complain(R"(lists no value at "at": add "done", "refused" or "wait")");
    }
    check_lists_differ(reader, verdict);
    return verdict;
}

Answers::Rule read_rule(wire::JsonReader& reader) {
    if (reader.next() == '{') {
        return read_verdict(reader);
    }
    constexpr std::array<std::string_view, 5> words{"done", "refused", "later", "unknown", "wait"};
    const auto* const word = std::ranges::find(words, reader.string().value_or("done"));
    if (word == words.end()) {
        reader.complain("must be done, refused, later, unknown or wait, or a verdict such as "
                        R"({"at": "/state", "done": ["paid"]})");
        return Meaning::unknown;
    }
    return static_cast<Meaning>(word - words.begin());
}

} // namespace

Meaning Verdict::meaning_of(std::string_view value) const {
    if (is_listed(done, value)) {
        return Meaning::done;
    }
    if (is_listed(refused, value)) {
        return Meaning::refused;
    }
    return is_listed(wait, value) ? Meaning::wait : Meaning::unknown;
}

bool Answers::waits() const {
    return has_rule(*this, [](const Rule& rule) {
        const auto* verdict = std::get_if<Verdict>(&rule);
        return verdict != nullptr ? !verdict->wait.empty()
                                  : std::get<Meaning>(rule) == Meaning::wait;
    });
}

bool Answers::has_verdict() const {
    return has_rule(*this, [](const Rule& rule) { return std::holds_alternative<Verdict>(rule); });
}

bool Answers::covers_202() const {
    return statuses.contains(202) || classes.contains(2) || verdict_of_success() != nullptr;
}

const Verdict* Answers::verdict_of_success() const {
    for (const auto& [status, rule] : statuses) {
        if (status / 100 == 2 && std::holds_alternative<Verdict>(rule)) {
            return &std::get<Verdict>(rule);
        }
    }
    const auto whole = classes.find(2);
    return whole == classes.end() ? nullptr : std::get_if<Verdict>(&whole->second);
}

std::string read_body_pointer(wire::JsonReader& reader) {
    std::string pointer = reader.string().value_or("");
    if (!is_pointer(pointer)) {
        reader.complain(R"(must be a JSON pointer into the body, such as "/items/0")");
    }
    return pointer;
}

bool read_verdict_member(wire::JsonReader& reader, std::string_view key, Verdict& verdict) {
    const auto read_list = [&reader](std::vector<std::string>& values) {
        reader.array([&](std::size_t) { values.emplace_back(reader.raw().value_or("null")); });
    };
    if (key == "at") {
        verdict.at = read_body_pointer(reader);
    } else if (key == "done") {
        read_list(verdict.done);
    } else if (key == "refused") {
        read_list(verdict.refused);
    } else if (key == "wait") {
        read_list(verdict.wait);
    } else {
        return false;
    }
    return true;
}

void check_lists_differ(wire::JsonReader& reader, const Verdict& verdict) {
    const auto check = [&](std::string_view name, const std::vector<std::string>& values,
                           Meaning meaning) {
        if (std::ranges::any_of(values, [&](const std::string& value) {
                return verdict.meaning_of(value) != meaning;
            })) {
            reader.complain_about(name, "has a value that another list has too");
        }
    };
    check("refused", verdict.refused, Meaning::refused);
    check("wait", verdict.wait, Meaning::wait);
}

Answers read_answers(wire::JsonReader& reader) {
    Answers answers;
    reader.object([&](std::string_view key) {
        if (key == "html") {
            answers.doubts_html = true;
            if (reader.string().value_or("unknown") != "unknown") {
                reader.complain(R"(must be unknown. To accept a page, list its status as "done")");
            }
            return;
        }
        const bool is_class = key == "2xx" || key == "4xx";
        const int number = parse_number<int>(is_class ? key.substr(0, 1) : key).value_or(0);
        if (!is_class && (number < 200 || number > 599)) {
            reader.raw();
            reader.complain(R"(is no status: write a number from "200" to "599", "2xx" or "4xx")");
            return;
        }
        (is_class ? answers.classes : answers.statuses)[number] = read_rule(reader);
    });
    return answers;
}

} // namespace concordat::calls::plain
