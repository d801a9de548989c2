#pragma once

// Structs instead of JSON text, by nlohmann's from_json and to_json, and values instead of text in
// statements. Of headers alone; the service brings nlohmann-json.
//
//   struct Charge { std::string account; long amount = 0; };
//   NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Charge, account, amount)
//   concordat::VoteCast charge(concordat::PostgresBranch& branch, const Charge& order);
//   service.work(concordat::typed(charge));
//   submission.branches = {concordat::branch("wallet", Charge{"ada", 20})};
//
// A payload that does not fit is a no that names the member. That includes a number that its
// integer field cannot hold, such as 1.9: see parse_as().

#include <concordat/client.hpp>
#include <concordat/postgres.hpp>
#include <concordat/saga.hpp>
#include <concordat/typed_values.hpp>

#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace concordat {

/// Internal: see docs/reference/stability.md.
namespace typing {

/// "key 'amount' not found" → "amount"
[[nodiscard]] inline std::string key_in(std::string_view error) {
    const std::size_t begin = error.find('\'');
    const std::size_t end = error.rfind('\'');
    return begin == end ? std::string() : std::string(error.substr(begin + 1, end - begin - 1));
}

/// The member that from_json lacks; empty when there is none. Nothing: something else is wrong.
template <class Value>
[[nodiscard]] std::optional<std::string> missing_member(const Json& json) {
    try {
        static_cast<void>(json.get<Value>());
        return std::string();
    } catch (const Json::out_of_range& error) {
        return key_in(error.what());
    } catch (const std::exception&) {
        return std::nullopt;
    }
}

/// nlohmann says which type is wrong, but not where. A member that is left out is missed as soon as
/// from_json comes to it: so those are found that it reads before it fails, and their last one is
/// the culprit.
template <class Value>
[[nodiscard]] std::string misfit(const Json& json) {
    constexpr std::size_t most_members = 64; // each is left out once
    if (!json.is_object() || json.size() > most_members) {
        return {};
    }
    std::vector<std::string> read;
    Json rest = json;
    for (const auto& [name, value] : json.items()) {
        Json without = json;
        without.erase(name);
        const auto missing = missing_member<Value>(without);
        if (missing && missing->empty()) {
            return name; // it has a default
        }
        if (missing == name) {
            read.push_back(name);
            rest.erase(name);
        }
    }
    while (read.size() > 1) {
        const auto first = missing_member<Value>(rest);
        if (!first || std::erase(read, *first) == 0) {
            return {};
        }
        rest[*first] = json[*first];
    }
    return read.empty() ? std::string() : read.front();
}

/// The numbers of a JSON value, by the path of their field. The elements of an array share one
/// path, because a set or a map writes them in another order than it read them.
struct Numbers {
    std::set<long double> integers; ///< this type holds all signed and unsigned values of 64 bits
    std::set<float> floats;         ///< a tuple may have these beside its integers
    std::map<std::string, Numbers> fields;

    void add(const Json& json) {
        if (json.is_number_integer()) {
            integers.insert(json.get<long double>());
        } else if (json.is_number_float()) {
            floats.insert(json.get<float>());
        } else if (json.is_structured()) {
            for (auto item = json.begin(); item != json.end(); ++item) {
                (json.is_object() ? fields[item.key()] : *this).add(*item);
            }
        }
    }

    /// Whether one of the integers is what a cast to `Integer` makes of the number.
    template <class Integer>
    [[nodiscard]] bool has_cast_of(const Json& number) const {
        using Limits = std::numeric_limits<Integer>;
        const auto has = [this](Integer value) { return integers.contains(value); };
        if (!number.is_number_float()) {
            return has(number.get<Integer>());
        }
        const long double whole = std::trunc(number.get<long double>());
        if (whole >= Limits::min() && whole <= Limits::max()) {
            return integers.contains(whole);
        }
        // Out of range, processors wrap the number around or return a limit.
        const bool wraps = std::abs(whole) <= std::numeric_limits<std::int64_t>::max();
        return (wraps && has(static_cast<Integer>(static_cast<std::int64_t>(whole)))) ||
               (sizeof(Integer) >= sizeof(int) && (has(Limits::min()) || has(Limits::max())));
    }

    /// Calls `visit(number, field)` for each number of `given` that is here only in a cast form.
    void for_each_cast(Json& given, const auto& visit, const std::string& field = {}) const {
        if (given.is_structured()) {
            for (auto item = given.begin(); item != given.end(); ++item) {
                if (given.is_array()) {
                    for_each_cast(*item, visit, field);
                } else if (const auto kept = fields.find(item.key()); kept != fields.end()) {
                    kept->second.for_each_cast(*item, visit, kept->first);
                }
            }
        } else if (given.is_number() && !integers.contains(given.get<long double>()) &&
                   !floats.contains(given.get<float>()) &&
                   has_any_cast_of<std::int8_t, std::int16_t, std::int32_t, std::int64_t>(given)) {
            visit(given, field);
        }
    }

    template <class... Signed>
    [[nodiscard]] bool has_any_cast_of(const Json& number) const {
        return (
            (has_cast_of<Signed>(number) || has_cast_of<std::make_unsigned_t<Signed>>(number)) ||
            ...);
    }
};

/// Returns a field whose number has changed on its way from `given` into `value`. nlohmann casts
/// without a check, and the types of fields are not visible here, so this writes the value back.
template <class Value>
[[nodiscard]] std::optional<std::string> changed_field(Json given, const Value& value) {
    // A from_json may round or ignore a number on purpose, which can look like a cast by chance.
    // So each suspect is replaced by this fraction and read again. Only a cast truncates it.
    static constexpr double probe = 7.75;
    std::vector<Json*> suspects;
    const auto find_in = [&](const Value& read) {
        Numbers kept;
        kept.add(Json(read));
        std::optional<std::string> first;
        kept.for_each_cast(given, [&](Json& number, const std::string& field) {
            number = probe;
            suspects.push_back(&number);
            if (!first) {
                first = field;
            }
        });
        return first;
    };
    std::optional<std::string> suspect;
    try {
        suspect = find_in(value);
        if (!suspect) {
            return std::nullopt;
        }
        const auto probed = given.get<Value>();
        suspect = find_in(probed);
        for (Json* const number : suspects) { // in an array, the truncated probe may be a neighbour
            *number = std::ceil(probe);
        }
        return Json(probed) == Json(given.get<Value>()) ? std::nullopt : suspect;
    } catch (const std::exception&) {
        return suspect; // to_json does not take the value, or from_json does not take the probe
    }
}

template <class Value>
[[nodiscard]] Value convert(const Json& json, const char* what) {
    try {
        return json.get<Value>();
    } catch (const Json::out_of_range& error) {
        throw std::invalid_argument(std::string(what) + " has no member " + key_in(error.what()));
    } catch (const Json::exception& error) {
        const std::string_view reason = error.what();
        const std::string member = misfit<Value>(json);
        throw std::invalid_argument(std::string(what) +
                                    (member.empty() ? " does not fit: " : ", " + member + ": ") +
                                    std::string(reason.substr(reason.find("] ") + 2)));
    }
}

template <class Value>
[[nodiscard]] Value read(std::string_view text, const char* what,
                         [[maybe_unused]] bool checks_numbers = false) {
    // NOLINTBEGIN(misc-const-correctness): for most types, both are moved from
    Json json = text.empty() ? Json() : Json::parse(text);
    auto value = convert<Value>(json, what);
    // NOLINTEND(misc-const-correctness)
    if constexpr (std::is_constructible_v<Json, const Value&> && !std::same_as<Value, Json>) {
        if (const auto field =
                checks_numbers ? changed_field(std::move(json), value) : std::nullopt) {
            throw std::invalid_argument(what + (field->empty() ? "" : ", " + *field) +
                                        ": must be a whole number within the range of its type");
        }
    }
    return value;
}

template <class Function>
struct Parts;
template <class Returned, class Branch, class Payload>
struct Parts<std::function<Returned(Branch, Payload)>> {
    template <class Work>
    static auto wrap(Work work) {
        return [work = std::move(work)](PostgresBranch& branch) -> Returned {
            // A confirmation, a release or an undo must finish what was accepted, perhaps by a
            // version without this check. The first two return no vote.
            constexpr std::uint16_t first_undo_branch = 32768;
            const bool is_undo =
                branch.key().branch >= first_undo_branch || !branch.result().empty();
            const bool is_new_work = std::convertible_to<Returned, VoteCast> && !is_undo;
            return work(branch, read<std::remove_cvref_t<Payload>>(branch.payload(), "the payload",
                                                                   is_new_work));
        };
    }
};
template <class Returned, class Branch, class Payload, class Result>
struct Parts<std::function<Returned(Branch, Payload, Result)>> {
    template <class Work>
    static auto wrap(Work work) {
        return [work = std::move(work)](PostgresBranch& branch) -> Returned {
            return work(branch, read<std::remove_cvref_t<Payload>>(branch.payload(), "the payload"),
                        read<std::remove_cvref_t<Result>>(branch.result(), "the step's result"));
        };
    }
};

template <class Result>
[[nodiscard]] TransactionResult<Result> step_result(const TransactionResult<std::string>& text) {
    if (!text) {
        return TransactionResult<Result>(std::unexpect, text.error());
    }
    return TransactionResult<Result>(
        std::in_place, read<Result>(*text, "the step's result", /*checks_numbers=*/true));
}

} // namespace typing

/// Reads JSON text as typed() does, for example the body of a request. Throws
/// nlohmann::json::parse_error for invalid JSON, and std::invalid_argument if a field is missing or
/// has the wrong type. Unlike nlohmann's get(), it also throws for a number that an integer field
/// cannot hold, provided that `Value` has a to_json. The NLOHMANN_DEFINE_TYPE macros define one.
template <class Value>
[[nodiscard]] Value parse_as(std::string_view text) {
    return typing::read<Value>(text, "the payload", /*checks_numbers=*/true);
}

/// For Service::work(), PostgresResource::open() and ReservationWork: a function or lambda that
/// takes the branch and its payload. That of an undo takes what the step gave as well.
template <class Work>
[[nodiscard]] auto typed(Work work) {
    return typing::Parts<decltype(std::function{work})>::wrap(std::move(work));
}

/// With a result.
template <class Result>
    requires(!std::convertible_to<const Result&, std::string>)
[[nodiscard]] VoteCast vote_yes(const Result& result) {
    return vote_yes(nlohmann::json(result).dump());
}
/// A literal is JSON text, as a std::string is.
template <std::same_as<char> Char>
[[nodiscard]] VoteCast vote_yes(const Char* result) {
    return vote_yes(std::string(result));
}
[[nodiscard]] inline VoteCast vote_yes(const nlohmann::json& result) {
    return vote_yes(result.dump());
}

/// With details for the client's program. They are converted as the result of vote_yes() is.
template <class Details>
    requires(!std::convertible_to<const Details&, std::string>)
[[nodiscard]] VoteCast vote_no(std::string reason, std::string code, const Details& details) {
    return vote_no(std::move(reason), std::move(code), nlohmann::json(details).dump());
}
template <std::same_as<char> Char>
[[nodiscard]] VoteCast vote_no(std::string reason, std::string code, const Char* details) {
    return vote_no(std::move(reason), std::move(code), std::string(details));
}
[[nodiscard]] inline VoteCast vote_no(std::string reason, std::string code,
                                      const nlohmann::json& details) {
    return vote_no(std::move(reason), std::move(code), details.dump());
}

/// sql("UPDATE stock SET quantity = quantity - $2 WHERE sku = $1", "lamp", 3). Values are of any
/// type that libpqxx can write, JSON, vectors, bytes, times or optional; a null pointer is NULL.
template <class... Values>
[[nodiscard]] Statement sql(std::string text, const Values&... values) {
    return {std::move(text), {typing::text_of(values)...}};
}

/// The JSON text of a value, for a step of a saga or a test.
template <class Payload>
[[nodiscard]] std::string payload_of(const Payload& payload) {
    return nlohmann::json(payload).dump();
}

/// `order` has the other members: branch("orders", cart, {.result = true}).
template <class Payload>
[[nodiscard]] BranchOrder branch(std::string participant, const Payload& payload,
                                 BranchOrder order = {}) {
    order.participant = std::move(participant);
    order.payload = payload_of(payload);
    return order;
}

/// The result of a branch or a step, by its number. Error: a sentence that says why it is absent. A
/// result that does not fit throws std::invalid_argument.
template <class Result = nlohmann::json>
[[nodiscard]] std::expected<Result, std::string> result_of(const TransactionStatus& status,
                                                           std::size_t number) {
    using Found = std::expected<Result, std::string>;
    if (number < status.branches.size() && !status.branches[number].result.empty()) {
        return Found(std::in_place, typing::read<Result>(status.branches[number].result,
                                                         "the result", /*checks_numbers=*/true));
    }
    const char* const why = status.details_expired ? "the record of the transaction has expired"
                            : status.outcome != Outcome::committed
                                ? "the transaction has not committed"
                                : "it was not asked for with `.result = true`, or is not known";
    return Found(std::unexpect, "branch " + std::to_string(number) + " has no result: " + why);
}

/// The payload for a handler of Service::operation(): branch("wallet", operation("charge", order)).
template <class Payload>
[[nodiscard]] nlohmann::json operation(const std::string& name, const Payload& payload) {
    return {{"operation", name}, {"payload", payload}};
}

/// Saga::step() with structs. A result that does not fit throws std::invalid_argument.
template <class Result = nlohmann::json, class Payload>
[[nodiscard]] TransactionResult<Result> typed_step(const Saga& saga, std::string participant,
                                                   const Payload& payload, const Saga::Undo& undo) {
    return typing::step_result<Result>(
        saga.step(std::move(participant), payload_of(payload), undo));
}

/// The same for Saga::hold_for_result().
template <class Result = nlohmann::json, class Payload>
[[nodiscard]] TransactionResult<Result> typed_hold(const Saga& saga, std::string participant,
                                                   const Payload& payload) {
    return typing::step_result<Result>(
        saga.hold_for_result(std::move(participant), payload_of(payload)));
}

} // namespace concordat
