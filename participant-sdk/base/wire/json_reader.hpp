#pragma once

// Reading JSON text without building a document.
//
// What: a strict pull reader (RFC 8259) that visits each byte once, hands out members as the
// decoder asks for them, and cuts a value out of the text unparsed.
// Why: a payload must pass as the bytes that came in, errors must say where, and on the path of
// every transaction a document tree would cost more than the rest of the message.
//
// Threading: one reader, one thread. Ownership: refers to the text, which must outlive it and the
// views it hands out. Errors: complaints about content are collected and reading goes on; broken
// syntax and the last complaint that is collected end it, and every later read returns nothing.
// Source: RFC 8259, RFC 3629 (UTF-8), RFC 6901 (pointers).

#include "participant-sdk/base/wire/characters.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace concordat::wire {

/// One thing wrong with a request and where: a JSON pointer into the body, a query parameter or a
/// header field.
struct Complaint {
    enum class Place : std::uint8_t { body, query, header };
    Place place = Place::body;
    std::string where;
    std::string detail;
};

class JsonReader {
public:
    static constexpr std::size_t max_depth = 64;
    static constexpr std::size_t max_complaints = 16;
    static constexpr std::size_t max_members = 64; ///< of an object whose names must differ

    /// A byte order mark in front, as .NET and Windows write it, is passed over (RFC 8259, §8.1).
    explicit JsonReader(std::string_view text) noexcept
        : text_(text), at_(text.starts_with(byte_order_mark) ? byte_order_mark.size() : 0) {}

    /// Calls `on_member(name)` for every member; it must consume the value by one of the calls
    /// below, or complain. Repeated names are complaints. False when the value was not an object.
    /// A member that is null counts as absent, because many serialisers write unset members so.
    template <class OnMember>
    bool object(OnMember&& on_member) {
        return object({}, on_member);
    }

    /// The same, but null is a value of the members in `nullable`.
    template <class OnMember>
    bool object(std::initializer_list<std::string_view> nullable, OnMember&& on_member) {
        std::vector<std::string> seen;
        const auto unless_absent = [&](std::string_view name) {
            if (next() == 'n' && std::ranges::find(nullable, name) == nullable.end()) {
                raw();
            } else {
                on_member(name);
            }
        };
        return read_object(&seen, unless_absent);
    }

    /// For what others may have written after a later version of the format: any number of members,
    /// under any names, null ones included. The first complaint ends the reading.
    template <class OnMember>
    bool lenient_object(OnMember&& on_member) {
        most_complaints_ = 1;
        return read_object(nullptr, on_member);
    }

    /// Calls `on_element(index)` for every element, with the same duty.
    template <class OnElement>
    bool array(OnElement&& on_element) {
        if (!open('[', "an array")) {
            return false;
        }
        for (std::size_t index = 0; next_item(index, ']'); ++index) {
            const Step step{*this, std::nullopt, index};
            on_element(index);
        }
        return !broken_;
    }

    /// Each reads one value. When it has another type: a complaint, the value is skipped, nothing.
    std::optional<std::string> string();
    /// The same without a copy: a piece of the text, or of `decoded` if there are escapes.
    std::optional<std::string_view> string(std::string& decoded);
    std::optional<std::uint64_t> integer(std::uint64_t minimum, std::uint64_t maximum);
    std::optional<bool> boolean();
    /// The exact text of any one valid value, without the white space around it.
    std::optional<std::string_view> raw();
    /// Skips an unknown member's value with a complaint.
    void unknown_member();

    /// The first character of the value to come, which tells its type; '\0' at the end and
    /// after an error.
    char next() noexcept {
        const char c = peek();
        return c > ' ' && !broken_ ? c : next_after_space();
    }

    /// A complaint about the value being read.
    void complain(std::string detail);
    /// A complaint about a member of the value being read, e.g. one that is missing.
    void complain_about(std::string_view member, std::string detail);
    /// After the top-level value: complains when more than white space follows. True without any
    /// complaint.
    bool finish();

    [[nodiscard]] bool broken() const noexcept { return broken_; }
    [[nodiscard]] const std::vector<Complaint>& complaints() const noexcept { return complaints_; }
    [[nodiscard]] std::vector<Complaint> take_complaints() { return std::move(complaints_); }

private:
    /// One level of the path to the value being read, for as long as it lives on the stack.
    struct Step {
        Step(JsonReader& of, std::optional<std::string_view> member, std::size_t place) noexcept
            : reader(of),
              outer(std::exchange(of.innermost_, this)),
              depth(outer == nullptr ? 1 : outer->depth + 1),
              name(member),
              index(place) {}
        Step(const Step&) = delete;
        Step& operator=(const Step&) = delete;
        ~Step() { reader.innermost_ = outer; }

        JsonReader& reader;
        const Step* outer;
        std::size_t depth;
        std::optional<std::string_view> name; ///< nothing: an element of an array
        std::size_t index;
    };

    template <class OnMember>
    bool read_object(std::vector<std::string>* seen, OnMember& on_member) {
        if (!open('{', "an object")) {
            return false;
        }
        std::string decoded;
        for (std::size_t index = 0; next_item(index, '}') && next_member(decoded, seen); ++index) {
            const std::string_view name = content_;
            const Step step{*this, name, index};
            on_member(name);
        }
        return !broken_;
    }

    [[nodiscard]] std::size_t depth() const noexcept {
        return innermost_ == nullptr ? 0 : innermost_->depth;
    }
    char next_after_space() noexcept;
    bool open(char bracket, std::string_view type);
    bool next_item(std::size_t index, char closing);
    bool next_member(std::string& decoded, std::vector<std::string>* seen);
    bool fail(std::string detail);
    bool syntax_error(std::string_view detail);
    std::nullopt_t expected(std::string_view type);
    bool skip_value(std::size_t level);
    bool skip_items(std::size_t level);
    bool skip_number();
    bool skip_word(std::string_view word);
    bool take(char c) noexcept;
    bool read_name(std::string* decoded);
    bool read_string(std::string* decoded);
    bool read_any_string(std::string* decoded);
    bool read_escape(std::string* decoded);
    std::optional<std::uint32_t> read_hex();
    [[nodiscard]] char peek() const noexcept { return at_ < text_.size() ? text_[at_] : '\0'; }

    std::string_view text_;
    std::size_t at_;
    bool broken_ = false;
    std::string_view content_; ///< of the string that was read last
    const Step* innermost_ = nullptr;
    std::vector<Complaint> complaints_;
    std::size_t most_complaints_ = max_complaints;
};

/// Why a text cannot stand as a value inside another document, as the end of a sentence; empty when
/// it can.
[[nodiscard]] std::string why_no_value(std::string_view text);

} // namespace concordat::wire
