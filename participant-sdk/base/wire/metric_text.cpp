#include "participant-sdk/base/wire/metric_text.hpp"

#include <array>
#include <charconv>

namespace concordat::wire {
namespace {

std::string labelled(std::string_view label, std::string_view value) {
    std::string text(label);
    text += "=\"";
    for (const char c : value) {
        if (c == '"' || c == '\\') {
            text += '\\';
        }
        text += c == '\n' ? std::string("\\n") : std::string(1, c);
    }
    return text + '"';
}

} // namespace

MetricText::MetricText(std::string_view label, std::string_view value)
    : common_(label.empty() ? std::string() : labelled(label, value)) {}

void MetricText::counters(std::string_view name, std::string_view help, std::string_view label,
                          Values values) {
    describe(name, help, "counter");
    for (const auto& [which, value] : values) {
        add(name, {{label, which}}, std::to_string(value));
    }
}

void MetricText::counter(std::string_view name, std::string_view help, std::uint64_t value) {
    describe(name, help, "counter");
    add(name, {}, std::to_string(value));
}

void MetricText::gauge(std::string_view name, std::string_view help, double value) {
    describe(name, help, "gauge");
    std::array<char, 32> digits{};
    const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr;
    add(name, {}, {digits.data(), end});
}

void MetricText::describe(std::string_view name, std::string_view help, std::string_view type) {
    text_.append("# HELP ").append(name).append(" ").append(help);
    text_.append("\n# TYPE ").append(name).append(" ").append(type).append("\n");
}

void MetricText::add(std::string_view name, Labels labels, std::string_view number) {
    std::string all = common_;
    for (const auto& [label, value] : labels) {
        all += all.empty() ? "" : ",";
        all += labelled(label, value);
    }
    text_.append(name);
    if (!all.empty()) {
        text_.append("{").append(all).append("}");
    }
    text_.append(" ").append(number).append("\n");
}

} // namespace concordat::wire
