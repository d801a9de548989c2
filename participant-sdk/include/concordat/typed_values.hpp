#pragma once

// The text in which C++ values travel to PostgreSQL and back. sql() and rows_as() use it, and
// docs/sdk/cpp.md lists the types. Of headers alone; the service brings nlohmann-json.
//
// Errors: std::invalid_argument. It quotes no value, because clients read the
// reason of a no.

#include <concordat/pqxx.hpp>

#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cmath>
#include <concepts>
#include <cstddef>
#include <cstdio>
#include <optional>
#include <ratio>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

/// Internal: see docs/reference/stability.md.
namespace concordat::typing {

using Json = nlohmann::json;
using Cell = std::optional<std::string>; ///< nothing: NULL

template <class Value>
concept Optional = requires(const Value& value) { value.has_value(); };
template <class Value>
concept Vector = std::same_as<Value, std::vector<typename Value::value_type>>;
template <class Value>
concept List =
    Vector<Value> || std::same_as<Value, std::span<typename Value::element_type, Value::extent>>;
template <class Value>
concept Bytes = List<Value> && (std::same_as<typename Value::value_type, std::byte> ||
                                std::same_as<typename Value::value_type, unsigned char>);
template <class Value>
concept Time = std::same_as<Value, std::chrono::sys_time<typename Value::duration>>;
template <class Value>
concept Date = std::same_as<Value, std::chrono::year_month_day>;
template <class Value>
concept Interval =
    std::same_as<Value, std::chrono::duration<typename Value::rep, typename Value::period>>;
template <class Value>
concept Chrono = Time<Value> || Date<Value> || Interval<Value>;
/// Months and years of the calendar, whose lengths vary.
template <class Value>
concept Months = Interval<Value> && std::integral<typename Value::rep> &&
                 std::ratio_divide<typename Value::period, std::chrono::months::period>::den == 1;

/// The time or date that stands for `infinity`, or for `-infinity`.
template <Chrono Value>
[[nodiscard]] constexpr Value infinite(bool is_future) {
    using namespace std::chrono;
    if constexpr (Date<Value>) {
        return is_future ? year::max() / December / 31 : year::min() / January / 1;
    } else {
        return is_future ? Value::max() : Value::min();
    }
}

// ----------------------------------------------------------------------------------------- writing

/// Whether it consists of numbers or strings.
template <class Value>
[[nodiscard]] consteval bool is_plain() {
    if constexpr (List<Value> || Optional<Value>) {
        return is_plain<typename Value::value_type>();
    } else {
        return std::is_arithmetic_v<Value> || std::convertible_to<Value, std::string_view>;
    }
}

/// Whether the SDK writes this type. A conversion that the service has given to libpqxx wins.
template <class Value>
[[nodiscard]] consteval bool is_written_here() {
#if PQXX_VERSION_MAJOR < 7
    return (Chrono<Value> || List<Value>) && !requires { sizeof(pqxx::string_traits<Value>); };
#else
    // These versions write most lists themselves, and declare a conversion for every type.
    // Only its members show that one is the default, which has no definition.
    using Null = pqxx::nullness<Value>;
    if constexpr (Bytes<Value> || std::same_as<Value, Json>) {
        return true;
    } else if constexpr (!std::is_const_v<decltype(Null::has_null)>) { // the default of version 7
        return Chrono<Value> || List<Value>;
    } else if constexpr (List<Value> || Optional<Value>) {
        // `elt_type` marks the lists of version 8. It cannot write strings in them without a
        // connection, and clang cannot link its conversion of numbers as conda-forge has built it.
        using Element = Value::value_type;
        return is_written_here<Element>() ||
               (is_plain<Element>() && requires { typename pqxx::string_traits<Value>::elt_type; });
    } else { // the default of version 8 has a null() although it has no NULL
        return Chrono<Value> && !Null::has_null && requires { Null::null(); };
    }
#endif
}

/// The shortest text that reads as the same number. Whole numbers get no exponent, which an integer
/// column would reject.
[[nodiscard]] std::string text_of_number(std::floating_point auto value) {
    if (!std::isfinite(value)) {
        return std::isnan(value) ? "nan" : value < 0 ? "-infinity" : "infinity";
    }
    const double size = std::abs(static_cast<double>(value));
    const bool is_fixed = value == 0 || (size >= 0.99e-4 && size < 1e21);
    std::array<char, 64> text{};
    const auto format = is_fixed ? std::chars_format::fixed : std::chars_format::scientific;
    return {text.data(), std::to_chars(text.data(), text.data() + text.size(), value, format).ptr};
}

[[nodiscard]] inline std::string text_of_bytes(std::span<const std::byte> bytes) {
    constexpr std::string_view digits = "0123456789abcdef";
    std::string text = "\\x";
    for (const std::byte byte : bytes) {
        text += digits[std::to_integer<std::size_t>(byte) / 16];
        text += digits[std::to_integer<std::size_t>(byte) % 16];
    }
    return text;
}

[[nodiscard]] inline std::string text_of_date(std::chrono::year_month_day date) {
    std::array<char, 32> text{};
    static_cast<void>(std::snprintf(text.data(), text.size(), "%04d-%02u-%02u", int{date.year()},
                                    unsigned{date.month()}, unsigned{date.day()}));
    return text.data();
}

/// Hours, minutes and seconds, as in an interval or a time of day.
[[nodiscard]] inline std::string text_of_span(std::chrono::microseconds span) {
    const long long micros = std::chrono::abs(span).count();
    const long long seconds = micros / 1'000'000;
    std::array<char, 64> text{};
    static_cast<void>(std::snprintf(text.data(), text.size(), "%s%02lld:%02lld:%02lld.%06lld",
                                    span.count() < 0 ? "-" : "", seconds / 3600, seconds / 60 % 60,
                                    seconds % 60, micros % 1'000'000));
    return text.data();
}

/// Throws for a value that might otherwise wrap around to another time.
inline void check_range(std::chrono::duration<double> span) {
    if (std::isnan(span.count()) || std::chrono::abs(span) > std::chrono::years(10'000)) {
        throw std::invalid_argument("a time or duration of a statement exceeds 10,000 years");
    }
}

template <Chrono Value>
[[nodiscard]] std::string text_of_time(Value value) {
    using namespace std::chrono;
    if constexpr (!Interval<Value>) {
        // An unsigned type begins at zero.
        if (value == infinite<Value>(true) ||
            (value == infinite<Value>(false) && value != Value())) {
            return value == infinite<Value>(true) ? "infinity" : "-infinity";
        }
    }
    if constexpr (Date<Value>) {
        return text_of_date(value);
    } else if constexpr (Time<Value>) {
        check_range(value.time_since_epoch());
        const auto time = floor<microseconds>(value);
        const sys_days day = floor<days>(time);
        return text_of_date(day) + ' ' + text_of_span(time - day) + "+00";
    } else if constexpr (Months<Value>) {
        check_range(value);
        return std::to_string(duration_cast<months>(value).count()) + " mons";
    } else {
        check_range(value);
        return text_of_span(round<microseconds>(value));
    }
}

template <class Value>
[[nodiscard]] Cell text_of(const Value& value);

template <List Values>
[[nodiscard]] std::string text_of_array(const Values& values) {
    using Element = Values::value_type;
    constexpr bool is_bare = std::is_arithmetic_v<Element> || (List<Element> && !Bytes<Element>);
    std::string text = "{";
    for (const auto& value : values) {
        text += text.size() > 1 ? "," : "";
        const Cell element = text_of<Element>(value);
        if (!element || is_bare) {
            text += element.value_or("NULL");
            continue;
        }
        text += '"';
        for (const char c : *element) {
            text.append(c == '"' || c == '\\' ? 1 : 0, '\\').push_back(c);
        }
        text += '"';
    }
    return text + '}';
}

template <class Value>
[[nodiscard]] Cell text_of(const Value& value) {
    if constexpr (std::same_as<Value, std::nullopt_t> || std::same_as<Value, std::nullptr_t>) {
        return std::nullopt;
    } else if constexpr (Optional<Value>) {
        return value ? text_of(*value) : std::nullopt;
    } else if constexpr (std::same_as<Value, Json>) {
        return value.dump();
    } else if constexpr (std::is_pointer_v<Value> && std::convertible_to<Value, const char*>) {
        return value == nullptr ? std::nullopt : Cell(value);
    } else if constexpr (std::convertible_to<const Value&, std::string_view>) {
        return std::string(std::string_view(value));
    } else if constexpr (std::floating_point<Value>) {
        return text_of_number(value);
    } else if constexpr (!is_written_here<Value>()) {
        return pqxx::to_string(value);
    } else if constexpr (Bytes<Value>) {
        return text_of_bytes(std::as_bytes(std::span(value)));
    } else if constexpr (List<Value>) {
        return text_of_array(value);
    } else {
        return text_of_time(value);
    }
}

// ----------------------------------------------------------------------------------------- reading

/// Takes the parts of a value from the front of its text.
class ValueReader {
public:
    /// `kind` names the value in errors, as in "an array".
    ValueReader(std::string_view text, const char* kind) : rest_(text), kind_(kind) {}

    /// One dimension, as in {1,"a b",NULL}.
    std::vector<Cell> array() {
        std::vector<Cell> cells;
        expect(take("{"));
        while (!take("}")) {
            expect((cells.empty() || take(",")) && !rest_.starts_with('{'));
            const bool is_quoted = take("\"");
            std::string text;
            while (is_quoted ? !take("\"") : !rest_.starts_with(',') && !rest_.starts_with('}')) {
                take("\\");
                text += next(1);
            }
            cells.push_back(is_quoted || text != "NULL" ? Cell(std::move(text)) : std::nullopt);
        }
        return whole(std::move(cells));
    }

    template <Bytes Value>
    Value bytes() {
        Value all;
        for (expect(take("\\x")); !rest_.empty();) {
            ValueReader digits(next(2), kind_);
            all.push_back(static_cast<Value::value_type>(digits.whole(digits.number(16))));
        }
        return all;
    }

    /// A date or a timestamp in the DateStyle ISO. One without a zone counts as UTC.
    std::chrono::microseconds time_since_epoch() {
        using namespace std::chrono;
        const year year_of_it(static_cast<int>(number()));
        const month month_of_it(static_cast<unsigned>(after("-")));
        const year_month_day date{year_of_it, month_of_it, day(static_cast<unsigned>(after("-")))};
        expect(date.ok());
        microseconds time = sys_days(date).time_since_epoch();
        time += take(" ") || take("T") ? span() : microseconds();
        time -= rest_.empty() ? microseconds() : span();
        return whole(time);
    }

    /// An interval in the IntervalStyle postgres. A day has 24 hours, and months have no length.
    std::chrono::microseconds interval() {
        std::chrono::microseconds all{};
        if (rest_.contains("day")) {
            const int sign = take("-") ? -1 : 1;
            all = std::chrono::days(sign * number());
            expect(take(" days") || take(" day"));
            take(" ");
        } else {
            expect(rest_.contains(':'));
        }
        return whole(rest_.empty() ? all : all + span());
    }

    /// An interval of years and months alone, as in "1 year 2 mons".
    std::chrono::months months() {
        long long all = 0;
        while (!rest_.empty()) {
            const int sign = take("-") ? -1 : 1;
            const long long count = sign * number();
            const bool is_years = take(" year");
            expect((is_years || take(" mon")) && count < 100'000 && count > -100'000);
            all += is_years ? 12 * count : count;
            take("s");
            take(" ");
        }
        return whole(std::chrono::months(all));
    }

private:
    void expect(bool holds) const {
        if (!holds) {
            throw std::invalid_argument(std::string("it is not ") + kind_);
        }
    }
    std::string_view next(std::size_t length) {
        expect(rest_.size() >= length);
        return std::exchange(rest_, rest_.substr(length)).substr(0, length);
    }
    bool take(std::string_view text) {
        return rest_.starts_with(text) && !next(text.size()).empty();
    }
    long long number(int base = 10) {
        unsigned value = 0;
        const auto read = std::from_chars(rest_.data(), rest_.data() + rest_.size(), value, base);
        expect(read.ec == std::errc() && value < 100'000'000); // so that no sum overflows
        next(static_cast<std::size_t>(read.ptr - rest_.data()));
        return value;
    }
    long long after(std::string_view mark) {
        expect(take(mark));
        return number();
    }
    /// [+-]HH[:MM[:SS[.FFFFFF]]], which is also the form of a zone.
    std::chrono::microseconds span() {
        const int sign = !take("+") && take("-") ? -1 : 1;
        long long seconds = number();
        for (int part = 0; part < 2; ++part) {
            seconds = 60 * seconds + (take(":") ? number() : 0);
        }
        std::string fraction(take(".") ? next(std::min(rest_.find_first_of("+-"), rest_.size()))
                                       : "");
        expect(fraction.size() <= 6);
        fraction.resize(6, '0');
        ValueReader micros(fraction, kind_);
        return sign *
               std::chrono::microseconds(seconds * 1'000'000 + micros.whole(micros.number()));
    }
    template <class Value>
    Value whole(Value value) const {
        expect(rest_.empty());
        return value;
    }

    std::string_view rest_;
    const char* kind_;
};

/// Like a number, a time must fit its type exactly.
template <Interval Target>
[[nodiscard]] Target exactly(std::chrono::microseconds span) {
    using Wide = std::chrono::duration<long double, typename Target::period>;
    if (Wide(span) > Wide(Target::max()) || Wide(span) < Wide(Target::min()) ||
        (std::integral<typename Target::rep> && duration_cast<Target>(span) != span)) {
        throw std::invalid_argument(
            "it is not a time that its type can hold: use a wider one, such as "
            "sys_time<microseconds>, microseconds or months");
    }
    return duration_cast<Target>(span);
}

} // namespace concordat::typing
