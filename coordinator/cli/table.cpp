#include "coordinator/cli/table.hpp"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <numeric>
#include <string_view>
#include <utility>

namespace concordat::cli {
namespace {

constexpr std::size_t column_gap = 2;
/// A time fits, and a sentence can still be read.
constexpr std::size_t narrowest_wrapped_column = 24;

constexpr std::string_view bold = "\x1b[1m";
constexpr std::string_view colour_of_success = "\x1b[36m"; // cyan: never green against red
constexpr std::string_view colour_of_waiting = "\x1b[33m";
constexpr std::string_view colour_of_failure = "\x1b[31m";

using Widths = std::vector<std::size_t>;

/// Bytes and columns of the first character. Ideographs and emoji take two columns.
std::pair<std::size_t, std::size_t> first_character(std::string_view text) {
    constexpr std::array<std::pair<char32_t, char32_t>, 7> wide{{{0x1100, 0x115F},
                                                                 {0x2E80, 0xA4CF},
                                                                 {0xAC00, 0xD7A3},
                                                                 {0xF900, 0xFAFF},
                                                                 {0xFF00, 0xFF60},
                                                                 {0x1F300, 0x1FAFF},
                                                                 {0x20000, 0x3FFFD}}};
    const auto lead = static_cast<unsigned char>(text.front());
    const std::size_t announced = lead >= 0xF0 ? 4 : lead >= 0xE0 ? 3 : lead >= 0xC0 ? 2 : 1;
    const std::size_t bytes = std::min(announced, text.size());
    char32_t code = lead & (0x7FU >> bytes);
    for (const char next : text.substr(1, bytes - 1)) {
        code = (code << 6U) | (static_cast<unsigned char>(next) & 0x3FU);
    }
    const bool is_wide = std::ranges::any_of(
        wide, [code](const auto& range) { return code >= range.first && code <= range.second; });
    return {bytes, is_wide ? 2 : 1};
}

std::size_t columns_of(std::string_view text) {
    std::size_t columns = 0;
    while (!text.empty()) {
        const auto [bytes, width] = first_character(text);
        columns += width;
        text.remove_prefix(bytes);
    }
    return columns;
}

/// Removes the first line of at most `width` columns from the text. It ends at a space if possible.
std::string_view take_line(std::string_view& text, std::size_t width) {
    std::size_t end = 0;
    for (std::size_t used = 0; end < text.size();) {
        const auto [bytes, columns] = first_character(text.substr(end));
        if (end > 0 && used + columns > width) {
            const std::size_t space = text.rfind(' ', end);
            end = space != std::string_view::npos && space > 0 ? space : end;
            break;
        }
        used += columns;
        end += bytes;
    }
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(' ', end)));
    return line;
}

std::string_view colour_of(std::string_view heading, std::string_view text) {
    constexpr std::array good{"committed", "done",      "undone", "ok",
                              "connected", "this node", "holds"};
    constexpr std::array busy{"active",  "precommitted", "committing",    "aborting", "running",
                              "undoing", "preparing",    "precommitting", "unknown"};
    constexpr std::array bad{"aborted", "refused", "silent", "failing", "refusing", "fails"};
    const auto is_among = [text](const auto& words) {
        return std::ranges::find(words, text) != words.end();
    };
    if (heading == "LAST ERROR" || heading == "WAITS FOR") {
        return heading == "LAST ERROR" ? colour_of_failure : colour_of_waiting;
    }
    if (heading != "STATE" && heading != "OUTCOME" && heading != "PHASE" && heading != "VERDICT") {
        return {};
    }
    const bool is_trouble = is_among(bad) || text.starts_with("cannot ") ||
                            text.starts_with("takes no ") || text.starts_with("is ");
    return is_among(good)   ? colour_of_success
           : is_among(busy) ? colour_of_waiting
           : is_trouble     ? colour_of_failure
                            : std::string_view{};
}

std::string painted(std::string_view text, std::string_view colour, const Terminal& terminal) {
    return terminal.has_colours && !colour.empty() && !text.empty()
               ? std::string{colour}.append(text).append("\x1b[0m")
               : std::string{text};
}

Widths widths_of(const std::vector<Row>& rows) {
    Widths widths(rows.front().size());
    for (const Row& row : rows) {
        for (std::size_t i = 0; i < row.size(); ++i) {
            widths[i] = std::max(widths[i], columns_of(row[i]));
        }
    }
    return widths;
}

std::size_t total_of(const Widths& widths) {
    return std::accumulate(widths.begin(), widths.end(), column_gap * (widths.size() - 1));
}

void drop_empty_columns(std::vector<Row>& rows) {
    for (std::size_t i = rows.front().size() - 1; i > 0; --i) {
        if (std::all_of(rows.begin() + 1, rows.end(),
                        [i](const Row& row) { return row[i].empty(); })) {
            for (Row& row : rows) {
                row.erase(row.begin() + static_cast<std::ptrdiff_t>(i));
            }
        }
    }
}

/// False: the table cannot fit. The first column stays whole, because people copy it.
bool narrow(Widths& widths, std::size_t limit) {
    while (total_of(widths) > limit) {
        const auto widest = std::max_element(widths.begin() + 1, widths.end());
        if (widest == widths.end() || *widest <= narrowest_wrapped_column) {
            return false;
        }
        --*widest;
    }
    return true;
}

std::string as_columns(const std::vector<Row>& rows, const Widths& widths,
                       const Terminal& terminal) {
    std::string out;
    for (const Row& row : rows) {
        std::vector<std::string_view> rests(row.begin(), row.end());
        do {
            std::string line;
            for (std::size_t i = 0; i < row.size(); ++i) {
                const std::string_view part = take_line(rests[i], widths[i]);
                const auto colour = &row == rows.data() ? bold : colour_of(rows[0][i], row[i]);
                line += painted(part, colour, terminal);
                line.append(widths[i] + column_gap - columns_of(part), ' ');
            }
            line.erase(line.find_last_not_of(' ') + 1);
            out += line + '\n';
        } while (!std::ranges::all_of(rests, &std::string_view::empty));
    }
    return out;
}

std::string as_blocks(const std::vector<Row>& rows, const Terminal& terminal) {
    const Row& headings = rows.front();
    const std::size_t indent = std::ranges::max(widths_of({headings})) + column_gap;
    const std::size_t width = std::max(terminal.width, indent + column_gap) - indent;
    std::string out;
    for (auto row = rows.begin() + 1; row != rows.end(); ++row) {
        out += out.empty() ? "" : "\n";
        for (std::size_t i = 0; i < row->size(); ++i) {
            std::string_view label = headings[i];
            for (std::string_view rest = (*row)[i]; !rest.empty(); label = {}) {
                out += painted(label, bold, terminal);
                out.append(indent - columns_of(label), ' ');
                out += painted(take_line(rest, width), colour_of(headings[i], (*row)[i]), terminal);
                out += '\n';
            }
        }
    }
    return out;
}

std::string_view environment_value(const char* name) {
    const char* const value = std::getenv(name); // NOLINT(concurrency-mt-unsafe): nothing sets any
    return value == nullptr ? "" : value;
}

} // namespace

Terminal Terminal::of_stdout() {
    winsize size{};
    if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0) {
        return {};
    }
    return {size.ws_col,
            environment_value("NO_COLOR").empty() && environment_value("TERM") != "dumb"};
}

std::string format_table(const std::vector<Row>& rows, const Terminal& terminal) {
    std::size_t columns = 0;
    for (const Row& row : rows) {
        columns = std::max(columns, row.size());
    }
    if (columns == 0) {
        return {};
    }
    std::vector<Row> shown = rows;
    for (Row& row : shown) {
        row.resize(columns);
    }
    Widths widths = widths_of(shown);
    if (terminal.width == 0 || total_of(widths) <= terminal.width || shown.size() == 1) {
        return as_columns(shown, widths, terminal);
    }
    drop_empty_columns(shown);
    widths = widths_of(shown);
    return narrow(widths, terminal.width) ? as_columns(shown, widths, terminal)
                                          : as_blocks(shown, terminal);
}

} // namespace concordat::cli
