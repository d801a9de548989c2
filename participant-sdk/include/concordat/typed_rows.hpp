#pragma once

// The rows of run() and query() as values. Of headers alone; the service brings nlohmann-json.
//
//   for (const auto& [sku, left] : rows_as<std::string, long>(branch.run(statement))) …
//   const std::optional<long> balance = row_as<long>(service.query(statement));
//
// A column can be a number, a bool, a std::string, a std::vector for an array or for bytes, a time,
// date or duration of std::chrono, or a std::optional of these if it may be NULL. Any other type is
// read from a column of JSON as by parse_as(), so `SELECT to_json(o) FROM orders o` gives a struct.

#include <concordat/statement.hpp>
#include <concordat/typed.hpp>

#include <charconv>
#include <chrono>
#include <concepts>
#include <optional>
#include <stdexcept>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace concordat {

/// Internal: see docs/reference/stability.md.
namespace typing {

template <class Value>
[[nodiscard]] Value from_nullable(const Cell& cell);

template <class Value>
[[nodiscard]] Value from_json_text(const std::string& text) {
    return Json::accept(text) ? read<Value>(text, "its JSON", /*checks_numbers=*/true)
                              : throw std::invalid_argument("it is not JSON");
}

/// Whether from_literal() reads it. Vectors of other types come only from JSON.
template <class Value>
[[nodiscard]] consteval bool has_literal(bool is_element = false) {
    if constexpr (Optional<Value> || (Vector<Value> && !Bytes<Value>)) {
        return has_literal<typename Value::value_type>(true);
    } else {
        return Bytes<Value> || Chrono<Value> ||
               (is_element && (std::is_arithmetic_v<Value> || std::same_as<Value, std::string> ||
                               std::same_as<Value, Json>));
    }
}

/// Reads an array, bytes or a time from PostgreSQL's own text.
template <class Value>
[[nodiscard]] Value from_literal(const std::string& text) {
    if constexpr (Bytes<Value>) {
        return ValueReader(text, "binary data in the format hex").bytes<Value>();
    } else if constexpr (Vector<Value>) {
        Value values;
        for (const Cell& cell : ValueReader(text, "an array of one dimension").array()) {
            values.push_back(from_nullable<typename Value::value_type>(cell));
        }
        return values;
    } else if constexpr (Interval<Value>) {
        if (Months<Value> && (text.contains("mon") || text.contains("year"))) {
            return exactly<Value>(ValueReader(text, "an interval of months alone").months());
        }
        return exactly<Value>(ValueReader(text, "an interval without months").interval());
    } else if (text == "infinity" || text == "-infinity") {
        return infinite<Value>(text == "infinity");
    } else if constexpr (Date<Value>) {
        return from_literal<std::chrono::sys_days>(text);
    } else {
        return Value(exactly<typename Value::duration>(
            ValueReader(text, "a time in the DateStyle ISO").time_since_epoch()));
    }
}

/// Whether nlohmann can read it, perhaps by a conversion of the service's own.
template <class Value>
[[nodiscard]] consteval bool fits_json() {
    using Serializer = nlohmann::adl_serializer<Value>;
    if constexpr (Vector<Value>) { // nlohmann accepts any vector, and then fails to compile
        return fits_json<typename Value::value_type>();
    } else {
        return std::same_as<Value, Json> || requires(const Json json, Value value) {
            Serializer::from_json(json, value);
        } || requires(const Json json) { Serializer::from_json(json); };
    }
}

// The errors quote no value, because clients read the reason of a no.
template <class Value>
[[nodiscard]] Value from_text(const std::string& text) {
    if constexpr (std::same_as<Value, std::string>) {
        return text;
    } else if constexpr (std::same_as<Value, bool>) {
        return text == "t" || text == "f" ? text == "t"
                                          : throw std::invalid_argument("it is not a boolean");
    } else if constexpr (std::is_arithmetic_v<Value>) {
        Value value{};
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
        if (error != std::errc() || end != text.data() + text.size()) {
            throw std::invalid_argument("it is not a number that its type can hold");
        }
        return value;
    } else if constexpr (has_literal<Value>()) {
        if constexpr (fits_json<Value>()) { // only the empty array is valid in both forms
            if (text != "{}" && Json::accept(text)) {
                return from_json_text<Value>(text);
            }
        }
        return from_literal<Value>(text);
    } else {
        return from_json_text<Value>(text);
    }
}

template <class Value>
[[nodiscard]] Value from_nullable(const Cell& cell) {
    if constexpr (Optional<Value>) {
        return cell ? Value(from_text<typename Value::value_type>(*cell)) : Value();
    } else {
        return cell ? from_text<Value>(*cell)
                    : throw std::invalid_argument("it is NULL, which needs a std::optional");
    }
}

template <class Value>
[[nodiscard]] Value from_cell(const StatementResult& result, std::size_t row, std::size_t column) {
    try {
        return from_nullable<Value>(result.rows[row][column]);
    } catch (const std::invalid_argument& error) {
        const std::string name =
            column < result.columns.size() ? " (" + result.columns[column] + ")" : "";
        throw pqxx::conversion_error("column " + std::to_string(column + 1) + name +
                                     " does not fit: " + error.what());
    }
}

template <class First, class... More>
using Row = std::conditional_t<sizeof...(More) == 0, First, std::tuple<First, More...>>;

} // namespace typing

/// Returns a tuple for each row, or the value itself for a single column. Throws
/// pqxx::conversion_error, which names the column that does not fit.
template <class First, class... More>
[[nodiscard]] std::vector<typing::Row<First, More...>> rows_as(const StatementResult& result) {
    std::vector<typing::Row<First, More...>> rows;
    rows.reserve(result.rows.size());
    for (std::size_t row = 0; row < result.rows.size(); ++row) {
        if (result.rows[row].size() != 1 + sizeof...(More)) {
            throw pqxx::conversion_error(
                "the number of columns is " + std::to_string(result.rows[row].size()) +
                ", but that of types is " + std::to_string(1 + sizeof...(More)));
        }
        [&]<std::size_t... Column>(std::index_sequence<Column...>) {
            rows.emplace_back(typing::from_cell<First>(result, row, 0),
                              typing::from_cell<More>(result, row, 1 + Column)...);
        }(std::index_sequence_for<More...>());
    }
    return rows;
}

/// Returns the only row, or nothing if there is none. Throws pqxx::unexpected_rows for several.
template <class First, class... More>
[[nodiscard]] std::optional<typing::Row<First, More...>> row_as(const StatementResult& result) {
    auto rows = rows_as<First, More...>(result);
    if (rows.size() > 1) {
        throw pqxx::unexpected_rows("row_as() got " + std::to_string(rows.size()) + " rows");
    }
    using Found = std::optional<typing::Row<First, More...>>;
    return rows.empty() ? Found() : Found(std::in_place, std::move(rows.front()));
}

} // namespace concordat
