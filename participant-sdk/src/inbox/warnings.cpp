#include "participant-sdk/src/inbox/warnings.hpp"

#include <fmt/format.h>

namespace concordat::inbox {

void warn(const Options& options, const Partition& partition, std::string_view text) {
    options.on_event(
        {.kind = Event::Kind::trouble,
         .detail = fmt::format("{}[{}]: {}", partition.first, partition.second, text)});
}

} // namespace concordat::inbox
