// Finds topics that Kafka keeps on only one of several brokers. Kafka acknowledges their records,
// and loses them with that broker's disk.
//
// Only metadata counts, which every provider offers. A replica counts even while it is down.
//
// Threading: a value with one owner.
#pragma once

#include <librdkafka/rdkafka.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <span>

namespace concordat::kafka {

class Replication {
public:
    // Metadata omits a broker that is down, except in lists of replicas. So those lists count too,
    // and a later answer with one broker does not undo an earlier one with several.
    void note(const rd_kafka_metadata_t& metadata) {
        std::set<std::int32_t> ids;
        for (const auto& broker : list(metadata.brokers, metadata.broker_cnt)) {
            ids.insert(broker.id);
        }
        for (const auto& topic : list(metadata.topics, metadata.topic_cnt)) {
            for (const auto& partition : list(topic.partitions, topic.partition_cnt)) {
                const auto replicas = list(partition.replicas, partition.replica_cnt);
                ids.insert(replicas.begin(), replicas.end());
            }
        }
        has_several_brokers_ = has_several_brokers_ || ids.size() > 1;
    }

    [[nodiscard]] bool has_several_brokers() const noexcept { return has_several_brokers_; }

    // The topic must be from metadata that note() has seen.
    [[nodiscard]] bool is_unreplicated(const rd_kafka_metadata_topic& topic) const {
        return has_several_brokers_ &&
               std::ranges::any_of(list(topic.partitions, topic.partition_cnt),
                                   [](const auto& one) { return one.replica_cnt == 1; });
    }

    // The cause and the remedy, for operators. The caller appends the name of its own option.
    static constexpr const char* refusal =
        "the topic has only one replica, although Kafka has several brokers, so one lost disk "
        "would lose records. Add replicas with kafka-reassign-partitions.sh, or accept the risk "
        "with ";

private:
    template <typename Entry>
    [[nodiscard]] static std::span<const Entry> list(const Entry* first, int count) noexcept {
        return {first, static_cast<std::size_t>(count)};
    }

    bool has_several_brokers_ = false;
};

} // namespace concordat::kafka
