#pragma once

// What the request bodies of all objects share: durations, limited texts, words, the reason of an
// operator.
//
// Decoders are strict: unknown members, repeated members and wrong types are complaints with JSON
// pointers, and all of them are found. A complaint means that the request had no effect.
//
// Threading: pure functions.

#include "coordinator/api/problem.hpp"
#include "coordinator/calls/fields.hpp"
#include "coordinator/core/commands.hpp"
#include "coordinator/core/ids.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/include/concordat/vocabulary.hpp"

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace concordat::api {

using calls::append_field;
using calls::max_metadata_key_length;
using calls::read_duration;
using calls::read_text;

// Characters, as openapi.yaml has them.
inline constexpr std::size_t max_reason_length = 1024;
inline constexpr std::size_t max_metadata_value_length = 512;

template <class Value>
using Decoded = std::expected<Value, std::vector<Complaint>>;

/// The decoded value, or the complaints there were.
template <class Value>
[[nodiscard]] Decoded<Value> finished(wire::JsonReader& reader, Value&& value) {
    if (!reader.finish()) {
        return std::unexpected(reader.take_complaints());
    }
    return std::forward<Value>(value);
}

[[nodiscard]] std::string_view or_empty_object(std::string_view body);

/// A list of names.
void read_participants(wire::JsonReader& reader, std::vector<core::ParticipantName>& out);
void read_metadata(wire::JsonReader& reader, core::Metadata& out);

template <class Word>
void read_word(wire::JsonReader& reader, Word& out) {
    const auto text = reader.string();
    if (const auto word = vocabulary::word_from<Word>(text.value_or(""))) {
        out = *word;
    } else if (text) {
        reader.complain("must be " + vocabulary::choice_of<Word>());
    }
}

/// {reason?}; an empty body is {}.
[[nodiscard]] Decoded<std::string> decode_reason(std::string_view body);

} // namespace concordat::api
