#include "participant-sdk/src/inbox/checkpoint.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <locale>
#include <sstream>

namespace concordat::inbox {

std::optional<Progress> position_of(const Partition& partition, const Positions& positions) {
    const auto found = positions.find(partition);
    return found == positions.end() ? std::nullopt : std::optional(found->second);
}

std::optional<std::int64_t> rewind_offset(const Checkpoint& checkpoint,
                                          const std::optional<Progress>& position) {
    if (!position) {
        return checkpoint.first_offset;
    }
    if (*position >= checkpoint.reached) {
        return std::nullopt;
    }
    // A position from before the first record may belong to a deleted topic of the same name.
    const bool has_first = position->newest_ms >= checkpoint.first_ms;
    return std::min(position->next_offset,
                    has_first ? checkpoint.reached.next_offset : checkpoint.first_offset);
}

std::string to_metadata(const Checkpoint& checkpoint, std::string_view consumer) {
    return fmt::format("concordat-inbox-1 {} {} {} {} {}", checkpoint.first_offset,
                       checkpoint.first_ms, checkpoint.reached.newest_ms,
                       checkpoint.reached.next_offset, consumer);
}

std::optional<Checkpoint> from_metadata(const GroupOffset& committed, std::string_view consumer) {
    Checkpoint checkpoint{.reached = {.next_offset = committed.offset}};
    std::istringstream words(committed.metadata);
    words.imbue(std::locale::classic());
    std::string tag;
    words >> tag >> checkpoint.first_offset >> checkpoint.first_ms >> checkpoint.reached.newest_ms;
    if (checkpoint.first_offset < 0 || to_metadata(checkpoint, consumer) != committed.metadata) {
        return std::nullopt;
    }
    return checkpoint;
}

std::optional<std::int64_t> lowest_offset_in(const GroupOffset& committed,
                                             std::string_view consumer) {
    const std::string head = fmt::format("concordat2:{:.16}:", digest_of(consumer));
    if (!committed.metadata.starts_with(head) ||
        !committed.metadata.ends_with(fmt::format(":{}", committed.offset))) {
        return std::nullopt;
    }
    std::istringstream fields(committed.metadata.substr(head.size()));
    fields.imbue(std::locale::classic());
    std::int64_t run = 0;
    std::int64_t lowest = 0;
    char colon = 0;
    fields >> run >> colon >> run >> colon >> lowest;
    return fields ? std::optional(lowest) : std::nullopt;
}

} // namespace concordat::inbox
