#include "participant-sdk/relay/engine/batch.hpp"

#include <algorithm>
#include <list>

namespace concordat::relay {

std::size_t StoredRow::bytes() const noexcept {
    constexpr std::size_t fixed = 200; // ids, times, type, and bookkeeping
    return fixed + view.topic.size() + view.key.value_or("").size() +
           view.headers_json.value_or("").size() + payload.value_or("").size();
}

RowIdentity Batch::identity(const Row& row) const {
    RowIdentity out{.id = row.id, .bucket = static_cast<std::int16_t>(row.bucket), .event_id = {}};
    const std::string_view event = view(row).event_id;
    std::ranges::copy_n(event.begin(), static_cast<std::ptrdiff_t>(out.event_id.size()),
                        out.event_id.begin());
    return out;
}

bool Batch::exceeds(const Row& row, std::size_t limit) const {
    return static_cast<std::size_t>(payload_bytes(row)) > limit;
}

std::unique_ptr<Batch> Batch::row_alone(const Row& row) const {
    const auto copies = std::make_shared<std::list<std::string>>();
    StoredRow copy = stored[row.index];
    for (std::string_view* text : {&copy.view.event_id, &copy.view.topic, &copy.view.type}) {
        *text = copies->emplace_back(*text);
    }
    for (auto* text : {&copy.view.key, &copy.view.headers_json, &copy.payload}) {
        if (*text) {
            *text = copies->emplace_back(**text);
        }
    }
    auto alone = std::make_unique<Batch>(std::vector{copy}, copies);
    alone->bytes = copy.bytes();
    alone->rows.push_back(row);
    alone->rows.front().batch = alone.get();
    alone->rows.front().index = 0;
    alone->unfinished = 1;
    return alone;
}

} // namespace concordat::relay
