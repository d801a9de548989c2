#include "participant-sdk/relay/engine/publisher.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/relay/engine/misread_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <set>
#include <span>
#include <utility>

namespace concordat::relay {
namespace {

constexpr std::size_t condemned_limit = 1000;

} // namespace

Publisher::Publisher(const Options& options, const Grant& grant, RowTable& rows,
                     OutboxSource& source, Telemetry& telemetry, int wake_descriptor)
    : options_(options),
      grant_(grant),
      rows_(rows),
      source_(source),
      reader_(source.reader()),
      telemetry_(telemetry),
      wake_descriptor_(wake_descriptor),
      envelope_(options.envelope),
      batch_bytes_(options.kafka.batch_bytes) {}

void Publisher::look() {
    timespec now{};
    ::clock_gettime(CLOCK_REALTIME, &now);
    wall_clock_seconds_ = static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) / 1e9 -
                          static_cast<double>(reader_.clock_ahead().count());

    take_parked();
    release_topics();
    brokers_.look();
    watch_partitions();
    if (producer_ != nullptr) {
        producer_->poll();
        watch_producer();
    }
}

void Publisher::feed() {
    if (producer_ == nullptr || !feed_set_aside()) {
        return;
    }
    while (Batch* const batch = rows_.next_batch()) {
        while (batch->next < batch->rows.size()) {
            if (!feed_row(*batch, batch->rows[batch->next])) {
                return;
            }
            if (rows_.next_batch() != batch) {
                break; // its last row was dropped, and the batch with it
            }
        }
        if (rows_.next_batch() == batch) {
            rows_.pop_batch();
        }
    }
}

// False: nothing more can be sent now.
bool Publisher::feed_row(Batch& batch, Row& row) {
    if (!may_publish(row.bucket)) {
        if (!grant_.leaving.test(row.bucket)) {
            rows_.note_dropped(row.id);
        }
        rows_.drop(row);
        return true;
    }
    Topic& topic = topic_of(batch, row);
    if (holds_.holds(batch.topic(row), batch.key(row), row.id)) {
        rows_.drop(row);
        return true;
    }
    if (const auto stopped = stop_at_topic(batch, row, topic)) {
        return *stopped;
    }
    if (topic.stalled && topic.at_kafka > 0) {
        holds_.hold_topic(std::string(batch.topic(row)), row.id);
        rows_.drop(row);
        return true;
    }
    if (awaited() >= options_.pipeline.window_rows) {
        return false;
    }
    if (isolation_.active()) {
        if (!isolation_.is_beyond(row.id)) {
            if (!isolation_.has_room(awaited())) {
                return false;
            }
        } else if (awaited() > 0) {
            return false;
        } else if (!isolation_.finish()) {
            // Each was accepted in small company: the broker's limit is on batches.
            batch_bytes_ = std::max<std::size_t>(16'384, batch_bytes_ / 2);
            begin_reset("batches are too large for the broker");
            return false;
        }
    }
    if (const auto key = batch.key(row); key && row.state == Row::State::waiting) {
        row.partition = topic.partitions.of(*key);
        if (topic.partitions.must_wait(row.partition)) {
            rows_.set_aside(row, topic);
            return true;
        }
    }
    // In its turn, as if it had been sent: the search for refused rows counts on that.
    if (batch.exceeds(row, options_.kafka.max_message_bytes)) {
        refuse(batch, row, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE);
        return false;
    }
    if (topic.stalled && batch.stored.size() > 1) {
        rows_.put_alone(batch, row);
        return true;
    }
    return send_row(batch, row, topic);
}

std::optional<bool> Publisher::stop_at_topic(Batch& batch, Row& row, Topic& topic) {
    if (topic.ready) {
        return std::nullopt;
    }
    if (!topic.can_exist) {
        return condemn_row(batch, row, topic);
    }
    const TopicState state = topics_->look_up(topic.kafka_topic);
    if (state.kind == TopicState::Kind::unknown) {
        expect_topics(batch);
        return false;
    }
    if (state.kind == TopicState::Kind::refused) {
        hold_refused_topic(batch, row, topic, state.detail);
        return true;
    }
    make_ready(topic, state);
    return std::nullopt;
}

void Publisher::make_ready(Topic& topic, const TopicState& state) {
    topic.ready = true;
    topic.partitions.set_count(state.partitions);
    topic.time_limit = std::min(topic.time_limit, state.time_limit);
}

// Rows wait for the first answer about their topic, and others wait behind them: so the next topics
// are asked about meanwhile.
void Publisher::expect_topics(Batch& batch) {
    if (std::exchange(batch.topics_expected, true)) {
        return;
    }
    std::set<std::string_view> names;
    for (const Row& row : std::span(batch.rows).subspan(batch.next)) {
        names.insert(batch.topic(row));
    }
    std::vector<std::string> topics;
    topics.reserve(names.size());
    for (const std::string_view name : names) {
        if (std::string topic = envelope_.topic(name); is_topic_name(topic)) {
            topics.push_back(std::move(topic));
        }
    }
    topics_->expect(topics);
}

// Of a topic that no cluster can have. Another topic_rule might name one that exists, so the row is
// kept as a dead one.
bool Publisher::condemn_row(const Batch& batch, Row& row, const Topic& topic) {
    if (condemned_.size() >= condemned_limit) {
        return false;
    }
    Refusal refusal = refusal_of(batch, row, RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION);
    refusal.detail = fmt::format("no topic can be called '{}': a name has 1 to 249 letters, "
                                 "digits, '.', '_' and '-'",
                                 topic.kafka_topic);
    refusal.is_hopeless = true;
    condemned_.push_back(std::move(refusal));
    rows_.drop(row);
    return true;
}

// The rows name another topic than Kafka does, and a wrong rule shows only in Kafka's name.
void Publisher::show_refusal(const std::string& name, const std::string& detail) {
    const std::string topic = envelope_.topic(name);
    if (telemetry_.set_trouble("topic " + name,
                               fmt::format("{} (envelope.topic_rule gives {})", detail, topic))) {
        daemon::log_event(daemon::Severity::warning, "topic_refused",
                          {{"topic", topic}, {"message", detail}});
    }
}

void Publisher::hold_refused_topic(const Batch& batch, Row& row, Topic& topic,
                                   const std::string& detail) {
    const std::string name(batch.topic(row));
    show_refusal(name, detail);
    rows_.set_stalled(topic, false); // it is the cluster's answer that ends this
    holds_.hold_topic(name, row.id);
    rows_.drop(row);
}

bool Publisher::send_row(Batch& batch, Row& row, Topic& topic) {
    const RowView& view = batch.view(row);
    const auto now_ms = static_cast<std::int64_t>(wall_clock_seconds_ * 1000);
    const std::int64_t timestamp_ms = envelope_.describe(view, now_ms, headers_, topic.time_limit);
    spans_.begin(row.id, topic.kafka_topic, headers_);
    const rd_kafka_resp_err_t code = producer_->produce({.topic = &topic.kafka_topic,
                                                         .key = view.key,
                                                         .payload = batch.payload(row),
                                                         .timestamp_ms = timestamp_ms,
                                                         .headers = &headers_,
                                                         .tag = &row});
    if (code == RD_KAFKA_RESP_ERR__QUEUE_FULL) {
        return false;
    }
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
        spans_.end(row.id, rd_kafka_err2str(code));
        if (classify(code) == Fault::topic) {
            topics_->distrust(topic.kafka_topic, rd_kafka_err2str(code));
        }
        refuse(batch, row, code);
        return false;
    }
    tell_of_misreading(batch, row, topic);
    rows_.mark_sent(row, topic);
    if (topic.at_kafka == 1) {
        // The watchdogs count from the first record on the way.
        topic.last_progress = Clock::now();
        if (awaited() == 1) {
            brokers_.on_progress(topic.last_progress);
        }
    }
    return true;
}

// The payload goes out as it is stored: it may be meant. Once for a topic, however many there are.
void Publisher::tell_of_misreading(const Batch& batch, const Row& row, Topic& topic) {
    if (topic.misreading_told || !is_misread_text(batch.payload(row).value_or(""))) {
        return;
    }
    topic.misreading_told = true;
    daemon::log_event(daemon::Severity::warning, "payload_misread",
                      {{"id", row.id},
                       {"topic", batch.topic(row)},
                       {"event_id", format_uuid(batch.view(row).event_id)},
                       {"message", "the payload is JSON only with its backslashes doubled: the "
                                   "service has written text to a column of bytes. Let it call "
                                   "concordat_publish() on PostgreSQL, or bind it on MySQL"}});
}

// The record was not taken at all; what went before it is waited for.
void Publisher::refuse(const Batch& batch, const Row& row, rd_kafka_resp_err_t code) {
    if (classify(code) == Fault::record) {
        suspects_.push_back(refusal_of(batch, row, code));
    }
    begin_reset(rd_kafka_err2str(code), classify(code) == Fault::producer);
}

Topic& Publisher::topic_of(const Batch& batch, const Row& row) {
    const std::string_view name = batch.topic(row);
    const auto found = known_topics_.find(name);
    if (found != known_topics_.end()) {
        return found->second;
    }
    if (known_topics_.size() >= TopicProber::topic_limit) {
        std::erase_if(known_topics_, [](const auto& entry) {
            return entry.second.at_kafka == 0 && entry.second.set_aside == 0 &&
                   !entry.second.stalled;
        });
    }
    Topic& added = known_topics_[std::string(name)];
    added.kafka_topic = envelope_.topic(name);
    added.can_exist = is_topic_name(added.kafka_topic);
    return added;
}

void Publisher::on_report(void* tag, rd_kafka_resp_err_t code, std::int32_t partition) {
    Row& row = *static_cast<Row*>(tag);
    const Batch& batch = *row.batch;
    Topic& topic = *row.topic;
    const auto now = Clock::now();
    brokers_.on_progress(now);
    spans_.end(row.id, code == RD_KAFKA_RESP_ERR_NO_ERROR ? "" : rd_kafka_err2str(code));
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) {
        topic.last_progress = now;
        note_partition(topic, row, partition);
        fruitless_resets_ = 0;
        brokers_.on_acknowledgement(now);
        telemetry_.rows_published.fetch_add(1, std::memory_order_relaxed);
        telemetry_.age_at_acknowledgement.record(wall_clock_seconds_ -
                                                 static_cast<double>(row.created_at_us) / 1e6);
        const std::string name(topic.stalled ? batch.topic(row) : "");
        rows_.acknowledge(row);
        if (topic.stalled) {
            end_stall(name, topic);
        }
        if (isolation_.active() && phase_ == Phase::running && awaited() == 0) {
            isolation_.round_succeeded();
        }
        return;
    }
    const Fault fault = classify(code);
    if (code == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP) {
        // The topic's records get the time of sending from now on, so only a wrong clock can cause
        // another rejection. This machine's time is no substitute for the database's: if it were
        // behind, Kafka would delete the record as expired.
        topic.time_limit = {};
        topics_->distrust(topic.kafka_topic, "Kafka rejects the time stamps. If this lasts, "
                                             "correct the database's clock or Kafka's");
        topic.ready = false;
    } else if (fault == Fault::record) {
        suspects_.push_back(refusal_of(batch, row, code));
    } else if (fault == Fault::topic) {
        topics_->distrust(topic.kafka_topic, rd_kafka_err2str(code));
        topic.ready = false;
    }
    if (!failure_ && phase_ == Phase::running && !trials_ended_) {
        failure_ = rd_kafka_err2str(code);
    }
    rows_.give_up(row);
}

void Publisher::on_trouble(rd_kafka_resp_err_t code, const std::string& text) {
    const bool is_idle = producer_ != nullptr && producer_->outstanding() == 0;
    if (brokers_.on_error(code, text, is_idle) && code == RD_KAFKA_RESP_ERR__AUTHENTICATION &&
        !failure_ && phase_ == Phase::running) {
        failure_ = text; // a new producer reads the password file again
    }
}

void Publisher::on_throttle(const std::string& broker, std::chrono::milliseconds time) {
    brokers_.on_throttle(broker, time);
}

// Before the rows that were read later. False: nothing more can be sent now.
bool Publisher::feed_set_aside() {
    if (!look_at_set_aside_) {
        return true;
    }
    std::list<Row*>& rows = rows_.rows_set_aside();
    for (auto at = rows.begin(); at != rows.end();) {
        Row& row = **at;
        if (row.topic->partitions.opening(row.partition) && may_publish(row.bucket)) {
            ++at;
        } else if (feed_row(*row.batch, row)) {
            at = rows.erase(at);
        } else {
            return false; // the list is as it was, or a reset has emptied it
        }
    }
    look_at_set_aside_ = false;
    return true;
}

// Where an acknowledged row lies.
void Publisher::note_partition(Topic& topic, const Row& row, std::int32_t partition) {
    if (topic.partitions.acknowledged(partition, topic.last_progress)) {
        look_at_set_aside_ = true;
    }
    if (row.partition >= 0 && row.partition != partition) {
        look_at_set_aside_ = true; // it opens nothing where it was expected
        topics_->count_again(topic.kafka_topic);
    }
}

bool Publisher::may_publish(std::size_t bucket) const {
    return grant_.covers(bucket, Clock::now()) && !grant_.leaving.test(bucket);
}

std::size_t Publisher::awaited() const {
    return producer_->outstanding() - rows_.on_trial();
}

} // namespace concordat::relay
