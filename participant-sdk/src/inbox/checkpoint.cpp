#include "participant-sdk/src/inbox/checkpoint.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <locale>
#include <sstream>

namespace concordat::inbox {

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

std::optional<Checkpoint> from_metadata(const GroupOffset& committed, std::string_view consumer) {
    Checkpoint checkpoint{.reached = {.next_offset = committed.offset}};
    std::istringstream words(committed.metadata);
    words.imbue(std::locale::classic());
    std::string tag;
    words >> tag >> checkpoint.first_offset >> checkpoint.first_ms >> checkpoint.reached.newest_ms;
    const std::string written =
        fmt::format("concordat-inbox-1 {} {} {} {} {}", checkpoint.first_offset,
                    checkpoint.first_ms, checkpoint.reached.newest_ms, committed.offset, consumer);
    if (checkpoint.first_offset < 0 || written != committed.metadata) {
        return std::nullopt;
    }
    return checkpoint;
}

} // namespace concordat::inbox
