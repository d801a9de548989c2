#pragma once

// The words of the commit protocols, each with the one spelling that it has in the API, in metrics,
// logs and databases. docs/glossary.md says what they mean.
//
// What: enumerations that count from 0, and their spellings in the same order. A test finds a word
// without one. Whoever must know all words of a kind switches over them without a default.
// Why a header of its own: the coordinator's core shares it, which may use nothing but the standard
// library.
//
// Threading: values.

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace concordat {

enum class Protocol : std::uint8_t {
    two_phase,
    three_phase,
    saga, ///< between clients and coordinators only: participants do its steps in one phase
};
enum class Outcome : std::uint8_t { committed, aborted };
enum class Vote : std::uint8_t { yes, no, read_only };

/// What is known about the effect of something that failed.
enum class Effect : std::uint8_t { none, unknown, applied };

/// What the parts of Concordat use among themselves; not for services, and free to change.
namespace vocabulary {

/// What a coordinator asks of a branch.
enum class Operation : std::uint8_t {
    prepare,
    pre_commit, ///< quorum 3PC, ballot 0
    commit,
    abort,
    commit_one_phase, ///< single branch: prepare and commit in one local transaction
    learn,            ///< quorum 3PC: ask what participants decided by themselves
    seal,             ///< sagas: a branch that has not committed never will
};

/// submit: all branches arrive in one request. interactive: opened, enlisted, then committed.
enum class Mode : std::uint8_t { submit, interactive };

/// Why a decision was what it was; shown to users, counted in metrics.
enum class DecisionReason : std::uint8_t {
    all_voted_yes,
    participant_refused,
    deadline_passed,
    client_aborted,
    operator_aborted,
    inquiry_before_decision,
    participants_terminated, ///< quorum 3PC: participants decided without the coordinator
    all_steps_done,          ///< sagas: up to the pivot, where there is one
};

/// Why a branch is aborted for good. The coordinators act on this, and never on the reason.
enum class RefusalKind : std::uint8_t {
    service,  ///< the service has refused, or nothing more is known
    conflict, ///< a lock, a deadlock or the like: the same work may succeed later
    settled,  ///< sagas: an operator has done the step by hand
    undone,   ///< sagas: the step was done, and its undo is done too
};

/// What a caller of the coordinator may be.
enum class Role : std::uint8_t { client, participant, operations, viewer, cut };

template <std::size_t size>
using Spellings = std::array<std::string_view, size>;

/// Of each kind of words, in their order.
template <class Word>
inline constexpr Spellings<0> spellings{};
template <>
inline constexpr Spellings<3> spellings<Protocol>{"2pc", "3pc", "saga"};
template <>
inline constexpr Spellings<2> spellings<Outcome>{"committed", "aborted"};
template <>
inline constexpr Spellings<3> spellings<Vote>{"yes", "no", "read_only"};
template <>
inline constexpr Spellings<3> spellings<Effect>{"none", "unknown", "applied"};
template <>
inline constexpr Spellings<7> spellings<Operation>{
    "prepare", "pre-commit", "commit", "abort", "commit-one-phase", "learn", "seal"};
template <>
inline constexpr Spellings<2> spellings<Mode>{"submit", "interactive"};
template <>
inline constexpr Spellings<8> spellings<DecisionReason>{
    "all_voted_yes",    "participant_refused",     "deadline_passed",         "client_aborted",
    "operator_aborted", "inquiry_before_decision", "participants_terminated", "all_steps_done"};
template <>
inline constexpr Spellings<4> spellings<RefusalKind>{"service", "conflict", "settled", "undone"};
template <>
inline constexpr Spellings<5> spellings<Role>{"client", "participant", "operator", "viewer", "cut"};

template <class Word>
    requires(!spellings<Word>.empty())
[[nodiscard]] constexpr std::string_view name_of(Word word) noexcept {
    const auto place = static_cast<std::size_t>(word);
    return place < spellings<Word>.size() ? spellings<Word>[place] : std::string_view{};
}

/// All words of a kind, in their order.
template <class Word>
inline constexpr auto all = [] {
    std::array<Word, spellings<Word>.size()> words{};
    for (std::size_t place = 0; place < words.size(); ++place) {
        words[place] = static_cast<Word>(place);
    }
    return words;
}();

/// The word that is spelled so.
template <class Word>
[[nodiscard]] constexpr std::optional<Word> word_from(std::string_view spelling) noexcept {
    for (const Word word : all<Word>) {
        if (name_of(word) == spelling) {
            return word;
        }
    }
    return std::nullopt;
}

/// "a, b or c": what to tell whoever wrote something else.
template <class Word>
[[nodiscard]] std::string choice_of() {
    std::string text;
    for (const Word word : all<Word>) {
        text += word == all<Word>.front() ? "" : word == all<Word>.back() ? " or " : ", ";
        text += name_of(word);
    }
    return text;
}

// Outcome rows and the decision log store a refusal as one text, and participants before 0.5.0 send
// only that text. These marks give the text its kind.
inline constexpr std::string_view conflict_mark = "retryable: "; ///< the text begins with it
inline constexpr std::string_view settled_mark = "settled";      ///< the whole text
inline constexpr std::string_view undone_mark = "undone";        ///< the whole text
/// The whole text. Leaders up to 0.9.0 could settle a step by an abort.
inline constexpr std::string_view aborted_mark = "the transaction was aborted";
/// Begins a second line, which has the refusal's code and details.
inline constexpr std::string_view details_mark = "\n{\"code\": ";

[[nodiscard]] constexpr std::string_view without_details(std::string_view reason) noexcept {
    return reason.substr(0, reason.find(details_mark));
}

/// The kind of a stored reason, or of an answer without a `kind`.
[[nodiscard]] constexpr RefusalKind kind_of_reason(std::string_view reason) noexcept {
    if (reason == settled_mark || reason == aborted_mark) {
        return RefusalKind::settled;
    }
    if (reason == undone_mark) {
        return RefusalKind::undone;
    }
    return reason.starts_with(conflict_mark) ? RefusalKind::conflict : RefusalKind::service;
}

/// The text to store for a refusal: kind_of_reason() gives `kind` for it, whatever `reason` says.
[[nodiscard]] inline std::string marked_reason(RefusalKind kind, std::string reason) {
    if (kind_of_reason(reason) == kind) {
        return reason;
    }
    switch (kind) {
    case RefusalKind::conflict:
        return std::string(conflict_mark) + reason;
    case RefusalKind::settled:
        return std::string(settled_mark);
    case RefusalKind::undone:
        return std::string(undone_mark);
    case RefusalKind::service:
        break;
    }
    return "refused: " + reason;
}

} // namespace vocabulary

using vocabulary::name_of; ///< "committed", "read_only", …

} // namespace concordat
