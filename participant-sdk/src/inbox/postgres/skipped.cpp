#include "participant-sdk/src/inbox/postgres/skipped.hpp"

#include "participant-sdk/src/inbox/postgres/array.hpp"

namespace concordat::inbox {

void add_skipped(pqxx::work& work, const std::string& consumer,
                 const std::map<Partition, std::int64_t>& repeats) {
    constexpr const char* sql_count_repeats =
        "UPDATE concordat_inbox_position p SET skipped = p.skipped + r.count "
        "FROM unnest($2::text[], $3::integer[], $4::bigint[]) AS r (topic, partition, count) "
        "WHERE p.consumer = $1 AND p.topic = r.topic AND p.partition = r.partition";
    if (repeats.empty()) {
        return;
    }
    Array topics;
    Array partitions;
    Array counts;
    for (const auto& [partition, count] : repeats) {
        topics.add(partition.first);
        partitions.add(partition.second);
        counts.add(count);
    }
    work.exec_params(sql_count_repeats, consumer, topics.text(), partitions.text(), counts.text());
}

} // namespace concordat::inbox
