// What stands in the way: silence of the brokers, topics of which nothing is acknowledged, held
// topics, parked keys.

#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/relay/engine/publisher.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace concordat::relay {

void Publisher::watch_producer() {
    if (phase_ != Phase::running) {
        return;
    }
    if (failure_) {
        const std::string reason = std::move(*failure_);
        failure_.reset();
        begin_reset(reason);
        return;
    }
    if (producer_->fatal()) {
        begin_reset(*producer_->fatal());
        return;
    }
    if (awaited() == 0) {
        return;
    }
    const auto silent = brokers_.watch_acknowledgements(producer_->outstanding());
    if (Clock::now() >= next_topic_look_ || silent >= options_.kafka.stall_timeout) {
        next_topic_look_ = Clock::now() + options_.kafka.stall_timeout / 10;
        if (!watch_topics() && silent < options_.kafka.stall_timeout) {
            return;
        }
        begin_reset("no acknowledgement within kafka.stall_timeout");
    }
}

// A topic whose partitions cannot be written to would fill the window with its rows, and all others
// would wait for it. It is tried with one row; its other rows are held until that is acknowledged.
// True: there is a new one, whose rows must be given up. While no broker answers, no topic is to
// blame.
bool Publisher::watch_topics() {
    if (!topics_->cluster_answers()) {
        return false;
    }
    bool found = false;
    for (auto& [name, topic] : known_topics_) {
        const auto silent = brokers_.silence_since(topic.last_progress);
        if (topic.stalled || topic.at_kafka == 0 || silent < options_.kafka.stall_timeout) {
            continue;
        }
        const std::string text = fmt::format(
            "Kafka has acknowledged nothing for {} ms: {}; one row tries the topic, its others are "
            "held",
            std::chrono::duration_cast<std::chrono::milliseconds>(silent).count(),
            brokers_.likely_cause());
        telemetry_.set_trouble("topic " + name, text);
        daemon::log_event(
            daemon::Severity::warning, "topic_stalled",
            {{"topic", topic.kafka_topic}, {"rows", topic.at_kafka}, {"message", text}});
        rows_.set_stalled(topic, true);
        found = true;
    }
    return found;
}

// The two clocks miss one bad partition, because the acknowledgements of the others count for its
// topic. This only tells the operator.
void Publisher::watch_partitions() {
    const auto now = Clock::now();
    if (now < next_partition_look_) {
        return;
    }
    next_partition_look_ = now + brokers_.worrying_silence() / 5;
    std::string text;
    auto longest = brokers_.worrying_silence();
    for (const auto& [name, topic] : known_topics_) {
        const auto slowest = topic.at_kafka > 0 ? topic.partitions.slowest() : std::nullopt;
        if (slowest && brokers_.silence_since(slowest->since) >= longest) {
            longest = brokers_.silence_since(slowest->since);
            text = fmt::format("partition {} of {} has acknowledged nothing for {} s: {}",
                               slowest->partition, topic.kafka_topic,
                               std::chrono::duration_cast<std::chrono::seconds>(longest).count(),
                               brokers_.likely_cause());
        }
    }
    telemetry_.set_trouble(Telemetry::partition, text);
}

// A new producer has nothing on the way: the first row of each is to try it again.
void Publisher::retry_stalled_topics() {
    for (const auto& [name, topic] : known_topics_) {
        if (!topic.stalled) {
            continue;
        }
        if (const auto lowest = holds_.release_topic(name)) {
            rows_.note_dropped(*lowest);
        }
    }
}

void Publisher::end_stall(const std::string& name, Topic& topic) {
    rows_.set_stalled(topic, false);
    telemetry_.set_trouble("topic " + name, "");
    daemon::log_event(daemon::Severity::info, "topic_stall_over", {{"topic", topic.kafka_topic}});
    if (const auto lowest = holds_.release_topic(name)) {
        reader_.rewind(*lowest);
    }
}

// Everything there is was read, and nothing is on its way but rows that try a stalled topic: what
// was waited for beside them was taken away by hand, or belongs to another relay now.
void Publisher::forget_what_is_gone() {
    if (rows_.known().empty()) {
        brokers_.clear_silence();
    }
    for (auto& [name, topic] : known_topics_) {
        if (topic.stalled && topic.at_kafka == 0) {
            end_stall(name, topic);
        }
    }
}

// Their rows stay in the outbox for a reason that is known.
std::vector<std::string> Publisher::waiting_topics() const {
    std::vector<std::string> out = holds_.held_topics();
    for (const auto& [name, topic] : known_topics_) {
        if (topic.stalled) {
            out.push_back(name);
        }
    }
    return out;
}

// Topics may have grown, or have turned out to be unreplicated.
void Publisher::count_partitions() {
    for (auto& [name, topic] : known_topics_) {
        if (!topic.ready) {
            continue;
        }
        const TopicState state = topics_->look_up(topic.kafka_topic);
        topic.ready = state.kind != TopicState::Kind::refused;
        if (state.kind == TopicState::Kind::ready && state.partitions != topic.partitions.count()) {
            topic.partitions.set_count(state.partitions);
            daemon::log_event(
                daemon::Severity::warning, "topic_has_grown",
                {{"topic", topic.kafka_topic},
                 {"partitions", state.partitions},
                 {"message", "keys have moved to other partitions, so their new events can "
                             "overtake those that consumers have not read"}});
        }
    }
}

void Publisher::take_parked() {
    std::optional<std::pair<std::vector<ParkedKey>, std::uint64_t>> mail;
    {
        const std::lock_guard lock(mailbox_mutex_);
        mail.swap(parked_mail_);
    }
    // A list that was read before this relay parked a key itself does not know that key.
    if (!mail || mail->second != parked_generation_) {
        return;
    }
    if (const auto lowest = holds_.replace_parked(mail->first)) {
        daemon::log_event(daemon::Severity::info, "parked_key_released", {{"id", *lowest}});
        reader_.rewind(*lowest);
    }
}

void Publisher::release_topics() {
    if (!topics_changed_.exchange(false)) {
        return;
    }
    count_partitions();
    for (const std::string& topic : holds_.held_topics()) {
        const auto known = known_topics_.find(topic);
        if (known != known_topics_.end() && known->second.stalled) {
            continue; // its acknowledgements end this, not its metadata
        }
        const TopicState state = topics_->look_up(envelope_.topic(topic));
        if (state.kind != TopicState::Kind::ready) {
            show_refusal(topic, state.detail);
            continue;
        }
        telemetry_.set_trouble("topic " + topic, "");
        daemon::log_event(daemon::Severity::info, "topic_available", {{"topic", topic}});
        if (const auto lowest = holds_.release_topic(topic)) {
            reader_.rewind(*lowest);
        }
    }
}

void Publisher::set_parked(std::vector<ParkedKey> keys, std::uint64_t generation) {
    const std::lock_guard lock(mailbox_mutex_);
    parked_mail_.emplace(std::move(keys), generation);
}

// Nobody knows for how long they would be waited for.
void Publisher::end_trials() {
    if (producer_ != nullptr && rows_.on_trial() > 0 && awaited() == 0 && !trials_ended_) {
        trials_ended_ = true;
        producer_->purge_queued();
    }
}

} // namespace concordat::relay
