#include "participant-sdk/relay/kafka/topic_settings.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

namespace concordat::relay {
namespace {

// In milliseconds; the last one is that of brokers before 3.6.
constexpr std::array<std::string_view, 3> limits{"retention.ms", "message.timestamp.before.max.ms",
                                                 "message.timestamp.difference.max.ms"};

template <typename Object>
using Owned = std::unique_ptr<Object, void (*)(Object*)>;

TopicSettings settings_in(const rd_kafka_ConfigResource_t& topic, std::chrono::milliseconds usual) {
    TopicSettings out{.time_limit = usual};
    std::size_t entries = 0;
    const auto* const* const settings = rd_kafka_ConfigResource_configs(&topic, &entries);
    for (const rd_kafka_ConfigEntry_t* setting : std::span(settings, entries)) {
        const char* const given = rd_kafka_ConfigEntry_value(setting);
        if (given == nullptr) {
            continue;
        }
        const std::string_view name(rd_kafka_ConfigEntry_name(setting));
        const std::string_view text(given);
        std::int64_t number = -1; // also retention for ever
        std::from_chars(text.data(), text.data() + text.size(), number);
        if (name == "unclean.leader.election.enable") {
            out.elects_unclean_leaders = text == "true";
        } else if (name == "min.insync.replicas") {
            out.min_insync_replicas = number;
        } else if (number >= 0 && std::ranges::find(limits, name) != limits.end()) {
            out.time_limit = std::min(out.time_limit, std::chrono::milliseconds(number / 2));
        }
    }
    return out;
}

} // namespace

std::map<std::string, TopicSettings> settings_of(rd_kafka_t* client,
                                                 const std::vector<std::string>& topics,
                                                 std::chrono::milliseconds usual,
                                                 std::chrono::milliseconds patience) {
    std::map<std::string, TopicSettings> out;
    std::vector<Owned<rd_kafka_ConfigResource_t>> resources;
    std::vector<rd_kafka_ConfigResource_t*> asked;
    for (const std::string& topic : topics) {
        out[topic].time_limit = usual;
        resources.emplace_back(rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topic.c_str()),
                               rd_kafka_ConfigResource_destroy);
        asked.push_back(resources.back().get());
    }
    if (asked.empty()) {
        return out;
    }
    const Owned<rd_kafka_queue_t> queue(rd_kafka_queue_new(client), rd_kafka_queue_destroy);
    const Owned<rd_kafka_AdminOptions_t> options(
        rd_kafka_AdminOptions_new(client, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS),
        rd_kafka_AdminOptions_destroy);
    const auto timeout = static_cast<int>(patience.count());
    rd_kafka_AdminOptions_set_request_timeout(options.get(), timeout, nullptr, 0);
    rd_kafka_DescribeConfigs(client, asked.data(), asked.size(), options.get(), queue.get());
    const Owned<rd_kafka_event_t> event(rd_kafka_queue_poll(queue.get(), timeout),
                                        rd_kafka_event_destroy);
    const auto* const result =
        event == nullptr ? nullptr : rd_kafka_event_DescribeConfigs_result(event.get());
    if (result == nullptr) {
        return out;
    }
    std::size_t count = 0;
    const auto* const* const answers = rd_kafka_DescribeConfigs_result_resources(result, &count);
    for (const rd_kafka_ConfigResource_t* topic : std::span(answers, count)) {
        out[rd_kafka_ConfigResource_name(topic)] = settings_in(*topic, usual);
    }
    return out;
}

std::string_view weakness_of(const TopicSettings& topic, int brokers, int replicas) noexcept {
    if (topic.elects_unclean_leaders) {
        return "a replica that lacks acknowledged events may become the leader. Set "
               "unclean.leader.election.enable=false";
    }
    // Kafka lowers min.insync.replicas to the number of replicas.
    if ((topic.min_insync_replicas == 1 || replicas == 1) && brokers > 1) {
        return "Kafka may acknowledge an event that only one broker has. Give the topic three "
               "replicas and min.insync.replicas=2";
    }
    return {};
}

} // namespace concordat::relay
