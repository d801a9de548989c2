#pragma once

// Figures in the text format of Prometheus, for a service's own /metrics.

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

namespace concordat::wire {

class MetricText {
public:
    /// `label` is the one that all counters have, such as `consumer`; without a name there is none.
    explicit MetricText(std::string_view label = {}, std::string_view value = {});

    using Values = std::initializer_list<std::pair<std::string_view, std::uint64_t>>;
    /// One counter for each value of `label`.
    void counters(std::string_view name, std::string_view help, std::string_view label,
                  Values values);
    void counter(std::string_view name, std::string_view help, std::uint64_t value);
    void gauge(std::string_view name, std::string_view help, double value);

    using Labels = std::initializer_list<std::pair<std::string_view, std::string_view>>;
    /// Begins a family whose samples are known only at run time. add() writes each sample.
    void describe(std::string_view name, std::string_view help, std::string_view type);
    void add(std::string_view name, Labels labels, std::string_view number);

    [[nodiscard]] std::string take() { return std::exchange(text_, {}); }

private:
    std::string common_; ///< `consumer="shipping"`, or empty
    std::string text_;
};

} // namespace concordat::wire
