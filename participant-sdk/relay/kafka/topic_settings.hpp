// The settings of a topic that decide whether Kafka keeps an event.
//
// Threading: one thread. Errors: none; a topic whose settings may not be read has the defaults.
#pragma once

#include <librdkafka/rdkafka.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::relay {

struct TopicSettings {
    // How old the time stamp of a record may be. Kafka deletes by time stamp, so a row that has
    // waited for longer than a topic keeps records would be deleted as soon as it is there. A topic
    // may also refuse old time stamps.
    std::chrono::milliseconds time_limit{};
    std::int64_t min_insync_replicas = 0; // 0: unknown
    bool elects_unclean_leaders = false;
};

// Each time limit is half of what the topic allows, and at most `usual`. One question covers all
// topics, and waits up to `patience` for the answer.
[[nodiscard]] std::map<std::string, TopicSettings>
settings_of(rd_kafka_t* client, const std::vector<std::string>& topics,
            std::chrono::milliseconds usual, std::chrono::milliseconds patience);

// Why the loss of one broker can lose an acknowledged event, with the remedy. Empty if no setting
// would help, as on a single broker.
[[nodiscard]] std::string_view weakness_of(const TopicSettings& topic, int brokers,
                                           int replicas) noexcept;

} // namespace concordat::relay
