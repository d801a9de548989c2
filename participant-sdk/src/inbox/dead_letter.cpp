#include "participant-sdk/src/inbox/dead_letter.hpp"

#include "participant-sdk/src/inbox/client_properties.hpp"
#include "participant-sdk/src/inbox/record.hpp"
#include "participant-sdk/src/kafka/client.hpp"
#include "participant-sdk/src/outbox/record_headers.hpp"

#include <fmt/format.h>

#include <array>
#include <map>
#include <optional>

namespace concordat::inbox {
namespace {

constexpr int send_timeout_ms = 10'000;

void take_report(rd_kafka_t*, const rd_kafka_message_t* message, void*) {
    *static_cast<std::optional<rd_kafka_resp_err_t>*>(message->_private) = message->err;
}

} // namespace

std::map<std::string, std::string> dead_letter_settings(const Options& options) {
    std::map<std::string, std::string> values;
    for (const auto& [name, value] : options.kafka_properties) {
        if (concerns_connection(name)) {
            values[name] = value;
        }
    }
    values["bootstrap.servers"] = options.bootstrap_servers;
    values["enable.idempotence"] = "true";
    values["message.timeout.ms"] = std::to_string(send_timeout_ms);
    values["linger.ms"] = "0";
    values["message.max.bytes"] = "1000000000"; // the topic says what it takes
    values["partitioner"] = "murmur2_random";
    values["log_level"] = "0";
    return values;
}

void DeadLetter::note_trouble(rd_kafka_t* handle, int code, const char* reason, void* self) {
    if (code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
        static_cast<DeadLetter*>(self)->trouble_ = kafka::handle_error(handle, code, reason);
    }
}

std::expected<void, std::string> DeadLetter::open() {
    auto conf = kafka::make_configuration(dead_letter_settings(options_));
    if (!conf) {
        return std::unexpected(conf.error());
    }
    rd_kafka_conf_set_opaque(conf->get(), this);
    rd_kafka_conf_set_dr_msg_cb(conf->get(), take_report);
    rd_kafka_conf_set_error_cb(conf->get(), note_trouble);
    const auto handle = kafka::make_client(RD_KAFKA_PRODUCER, std::move(*conf));
    if (!handle) {
        return std::unexpected(handle.error());
    }
    handle_.reset(*handle);
    return {};
}

std::unexpected<std::string> DeadLetter::failure(rd_kafka_resp_err_t code) const {
    return std::unexpected(trouble_.empty()
                               ? std::string(rd_kafka_err2str(code))
                               : fmt::format("{} ({})", rd_kafka_err2str(code), trouble_));
}

std::expected<DeadLetter::Metadata, std::string> DeadLetter::ask_about(const char* name) {
    const std::unique_ptr<rd_kafka_topic_t, void (*)(rd_kafka_topic_t*)> topic(
        rd_kafka_topic_new(handle_.get(), name, nullptr), rd_kafka_topic_destroy);
    if (topic == nullptr) {
        return failure(RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION);
    }
    const rd_kafka_metadata_t* metadata = nullptr;
    const auto code = rd_kafka_metadata(handle_.get(), 0, topic.get(), &metadata, send_timeout_ms);
    rd_kafka_poll(handle_.get(), 0); // for note_trouble()
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return failure(code);
    }
    replication_.note(*metadata);
    return Metadata(metadata, rd_kafka_metadata_destroy);
}

// A topic that the brokers are just creating is an error too, because its replicas are unknown.
std::expected<void, std::string> DeadLetter::check_topic() {
    if (!replication_.has_several_brokers()) {
        // This topic usually names all brokers, also absent ones.
        if (const auto offsets = ask_about("__consumer_offsets"); !offsets) {
            return std::unexpected(offsets.error());
        }
    }
    const auto answer = ask_about(options_.dead_letter_topic.c_str());
    if (!answer) {
        return std::unexpected(answer.error());
    }
    const rd_kafka_metadata_t& metadata = **answer;
    const auto code =
        metadata.topic_cnt == 1 ? metadata.topics->err : RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC;
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return failure(code);
    }
    if (replication_.is_unreplicated(*metadata.topics)) {
        return std::unexpected(
            fmt::format("{}inbox::Options::accept_unreplicated", kafka::Replication::refusal));
    }
    return {};
}

std::expected<void, std::string> DeadLetter::send(const rd_kafka_message_t& message,
                                                  const std::string& reason) {
    // A fatal error ends an idempotent producer; the record comes again, and needs a new one.
    if (handle_ != nullptr &&
        rd_kafka_fatal_error(handle_.get(), nullptr, 0) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        handle_.reset();
    }
    if (handle_ == nullptr) {
        if (const auto opened = open(); !opened) {
            return opened;
        }
    }
    if (!options_.accept_unreplicated) {
        if (auto checked = check_topic(); !checked) {
            return checked;
        }
    }
    rd_kafka_headers_t* original = nullptr;
    rd_kafka_headers_t* headers =
        rd_kafka_message_headers(&message, &original) == RD_KAFKA_RESP_ERR_NO_ERROR
            ? rd_kafka_headers_copy(original)
            : rd_kafka_headers_new(2);
    const std::string source = fmt::format("{}/{}/{}", rd_kafka_topic_name(message.rkt),
                                           message.partition, message.offset);
    rd_kafka_header_add(headers, "dead-letter-reason", -1, reason.data(),
                        static_cast<ssize_t>(reason.size()));
    rd_kafka_header_add(headers, "dead-letter-source", -1, source.data(),
                        static_cast<ssize_t>(source.size()));
    // Kafka deletes by time stamp, and may refuse old ones: the copy bears that of its sending.
    const void* value = nullptr;
    std::size_t size = 0;
    if (const std::int64_t time = stamp_of(message);
        time > 0 && rd_kafka_header_get_last(headers, outbox::created_at_header, &value, &size) !=
                        RD_KAFKA_RESP_ERR_NO_ERROR) {
        const std::string text = std::to_string(time);
        rd_kafka_header_add(headers, outbox::created_at_header, -1, text.data(),
                            static_cast<ssize_t>(text.size()));
    }
    std::optional<rd_kafka_resp_err_t> report;
    const rd_kafka_resp_err_t queued = rd_kafka_producev(
        handle_.get(), RD_KAFKA_V_TOPIC(options_.dead_letter_topic.c_str()),
        RD_KAFKA_V_VALUE(message.payload, message.len),
        RD_KAFKA_V_KEY(message.key, message.key_len), RD_KAFKA_V_HEADERS(headers),
        RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_OPAQUE(&report), RD_KAFKA_V_END);
    if (queued != RD_KAFKA_RESP_ERR_NO_ERROR) {
        rd_kafka_headers_destroy(headers);
        return std::unexpected(std::string(rd_kafka_err2str(queued)));
    }
    // message.timeout.ms bounds this: every record gets its report.
    while (!report) {
        rd_kafka_poll(handle_.get(), 100);
    }
    if (*report != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return failure(*report);
    }
    trouble_.clear();
    return {};
}

} // namespace concordat::inbox
