#include "coordinator/core/transactions/records/finished_names.hpp"

#include <algorithm>
#include <array>

namespace concordat::core {
namespace {

constexpr std::size_t pages_in_use = 16;
constexpr std::size_t first_places = 64;

/// Bits of a packed ending, from the lowest: the second of the end, outcome, reason, protocol,
/// mode, and what is left of the digest. docs/internals/log-format.md describes them.
constexpr unsigned outcome_bit = 32;
constexpr unsigned reason_bit = 33;
constexpr unsigned protocol_bit = 36;
constexpr unsigned mode_bit = 37;
constexpr unsigned digest_bit = 38;
constexpr std::uint64_t reason_mask = 7;
/// Instead of a reason: a saga, whose reason then stands where protocol and mode do.
constexpr std::uint64_t saga_mark = 7;
constexpr std::array saga_reasons{DecisionReason::participant_refused,
                                  DecisionReason::deadline_passed, DecisionReason::client_aborted,
                                  DecisionReason::operator_aborted};
constexpr std::uint64_t digest_mask = (1ULL << (64U - digest_bit)) - 1;

std::uint64_t hash_of(FinishedNames::Kind kind, std::string_view name) noexcept {
    std::uint64_t hash = 0xcbf29ce484222325U ^ static_cast<std::uint64_t>(kind);
    for (const char c : name) {
        hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3U;
    }
    // Pages are ordered by the upper bits, which FNV-1a mixes least.
    hash = (hash ^ (hash >> 32U)) * 0xd6e8feb86659fd93U;
    hash ^= hash >> 32U;
    return std::max<std::uint64_t>(hash, 1);
}

/// 0: the request is not known. Then an abort belongs to any request, and a commit to none.
std::uint64_t bits_of(const std::string& digest) noexcept {
    std::uint64_t bits = 0;
    for (std::size_t i = 0; i < std::min<std::size_t>(digest.size(), 4); ++i) {
        bits = bits << 8U | static_cast<unsigned char>(digest[i]);
    }
    return digest.empty() ? 0 : std::max<std::uint64_t>(bits & digest_mask, 1);
}

std::uint32_t second_of(WallTime time) noexcept {
    const auto second = std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
    return static_cast<std::uint32_t>(std::clamp<std::int64_t>(second, 0, UINT32_MAX));
}

std::uint64_t bits_of_saga(DecisionReason reason) noexcept {
    const auto* const place = std::ranges::find(saga_reasons, reason);
    const auto number = static_cast<std::uint64_t>(place - saga_reasons.begin());
    return saga_mark << reason_bit | number % saga_reasons.size() << protocol_bit;
}

std::uint64_t pack(const Ending& ending, const Digest& digest) noexcept {
    const std::uint64_t how = ending.protocol == Protocol::saga
                                  ? bits_of_saga(ending.reason)
                                  : static_cast<std::uint64_t>(ending.reason) << reason_bit |
                                        static_cast<std::uint64_t>(ending.protocol)
                                            << protocol_bit |
                                        static_cast<std::uint64_t>(ending.mode) << mode_bit;
    return std::uint64_t{second_of(ending.finished_at)} |
           static_cast<std::uint64_t>(ending.outcome) << outcome_bit | how |
           bits_of(digest.value.empty() ? digest.text : digest.value) << digest_bit;
}

Ending unpack(const FinishedNames::Entry& entry) noexcept {
    const std::uint64_t bits = entry.ending;
    const WallTime at{std::chrono::seconds{static_cast<std::uint32_t>(bits)}};
    if ((bits >> reason_bit & reason_mask) == saga_mark) {
        const auto outcome = static_cast<Outcome>(bits >> outcome_bit & 1U);
        return {Protocol::saga, Mode::submit, outcome,
                outcome == Outcome::committed
                    ? DecisionReason::all_steps_done
                    : saga_reasons[bits >> protocol_bit & (saga_reasons.size() - 1)],
                at};
    }
    return {static_cast<Protocol>(bits >> protocol_bit & 1U),
            static_cast<Mode>(bits >> mode_bit & 1U),
            static_cast<Outcome>(bits >> outcome_bit & 1U),
            static_cast<DecisionReason>(bits >> reason_bit & reason_mask), at};
}

/// Where the search for `name` begins.
std::size_t home_of(const FinishedNames::Entries& places, std::uint64_t name) noexcept {
    return (name >> 32U) * places.size() >> 32U;
}

/// The place of `name`, or the empty one where it belongs. `places` has an empty one.
std::size_t place_of(const FinishedNames::Entries& places, std::uint64_t name) noexcept {
    std::size_t place = home_of(places, name);
    while (places[place].name != 0 && places[place].name != name) {
        place = place + 1 == places.size() ? 0 : place + 1;
    }
    return place;
}

} // namespace

void FinishedNames::remember(Kind kind, std::string_view name, const Digest& digest,
                             const Ending& ending) {
    if (most_ == 0) {
        dropped_ += size_;
        restore({}); // the limit may have been higher
        return;
    }
    if (pages_.empty() || pages_.back().names >= page_limit()) {
        pages_.emplace_back();
    }
    Page& page = pages_.back();
    size_ -= page.names;
    insert(page, {hash_of(kind, name), pack(ending, digest)});
    size_ += page.names;
    while (size_ - pages_.front().names >= most_) {
        size_ -= pages_.front().names;
        dropped_ += pages_.front().names;
        pages_.pop_front();
    }
}

std::optional<FinishedNames::Found> FinishedNames::find(Kind kind, std::string_view name,
                                                        const Digest& digest) const {
    const std::uint64_t hash = hash_of(kind, name);
    // A new name is searched in every page, and each is a cache miss. This way they overlap.
    for (const Page& page : pages_) {
        __builtin_prefetch(page.places->data() + home_of(*page.places, hash));
    }
    for (auto page = pages_.rbegin(); page != pages_.rend(); ++page) {
        const Entry& entry = (*page->places)[place_of(*page->places, hash)];
        if (entry.name == 0) {
            continue;
        }
        const std::uint64_t known = entry.ending >> digest_bit;
        const Ending ending = unpack(entry);
        const bool same = known == 0
                              ? ending.outcome == Outcome::aborted || digest.empty()
                              : known == bits_of(digest.value) || known == bits_of(digest.text);
        return Found{ending, same};
    }
    return std::nullopt;
}

FinishedNames::Pages FinishedNames::capture() const {
    Pages pages;
    pages.reserve(pages_.size());
    for (const Page& page : pages_) {
        pages.push_back(page.places);
    }
    if (!pages.empty()) {
        pages.back() = std::make_shared<const Entries>(*pages.back());
    }
    return pages;
}

void FinishedNames::restore(Pages pages) {
    pages_.clear();
    size_ = 0;
    for (std::shared_ptr<const Entries>& content : pages) {
        Page& page = pages_.emplace_back();
        // They come in the order of their hashes: a table that grew with them would have them all
        // at its beginning, and each would be searched for there.
        make_room(page, content->size());
        for (const Entry& entry : *content) {
            if (entry.name != 0) {
                insert(page, entry);
            }
        }
        size_ += page.names;
        content.reset(); // the table takes its place in memory
    }
}

std::size_t FinishedNames::page_limit() const noexcept {
    return std::max<std::size_t>(1, most_ / pages_in_use);
}

void FinishedNames::make_room(Page& page, std::size_t names) const {
    std::size_t places = page.places->size();
    while (4 * names > 3 * places) { // a quarter of the places stays empty
        places = std::max(first_places, 2 * places);
        if (names <= page_limit()) {
            places = std::min(places, page_limit() * 4 / 3 + 1);
        }
    }
    if (places == page.places->size()) {
        return;
    }
    Entries larger(places);
    for (const Entry& known : *page.places) {
        if (known.name != 0) {
            larger[place_of(larger, known.name)] = known;
        }
    }
    *page.places = std::move(larger);
}

void FinishedNames::insert(Page& page, const Entry& entry) const {
    make_room(page, page.names + 1);
    Entry& place = (*page.places)[place_of(*page.places, entry.name)];
    page.names += place.name == 0 ? 1 : 0;
    page.first_second = std::min(page.first_second, static_cast<std::uint32_t>(entry.ending));
    place = entry;
}

} // namespace concordat::core
