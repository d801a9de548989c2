// Sends a record that cannot be handled to the dead-letter topic.
//
// What: one producer, made on first use; send() returns when the broker has the copy. It refuses an
// unreplicated topic, because the consumer forgets the record afterwards.
// Threading: one thread. Errors: in words; effect unknown, so send() may leave a second copy.
#pragma once

#include "participant-sdk/src/kafka/replication.hpp"

#include <concordat/inbox.hpp>

#include <librdkafka/rdkafka.h>

#include <expected>
#include <map>
#include <memory>
#include <string>

namespace concordat::inbox {

// Of the producer, which reaches the brokers as the consumer does.
[[nodiscard]] std::map<std::string, std::string> dead_letter_settings(const Options& options);

class DeadLetter {
public:
    explicit DeadLetter(const Options& options) noexcept : options_(options) {}

    // Key, value and headers as they were, and "dead-letter-reason", "dead-letter-source". The
    // record's time stamp becomes the header "outbox-created-at", unless there is one.
    [[nodiscard]] std::expected<void, std::string> send(const rd_kafka_message_t& message,
                                                        const std::string& reason);

private:
    struct Destroy {
        void operator()(rd_kafka_t* handle) const noexcept { rd_kafka_destroy(handle); }
    };
    using Metadata =
        std::unique_ptr<const rd_kafka_metadata_t, void (*)(const rd_kafka_metadata_t*)>;
    static void note_trouble(rd_kafka_t* handle, int code, const char* reason, void* self);
    [[nodiscard]] std::expected<void, std::string> open();
    [[nodiscard]] std::expected<Metadata, std::string> ask_about(const char* name);
    [[nodiscard]] std::expected<void, std::string> check_topic();
    [[nodiscard]] std::unexpected<std::string> failure(rd_kafka_resp_err_t code) const;

    const Options& options_;
    std::string trouble_; // the latest of the way to the brokers, with their address
    kafka::Replication replication_;
    std::unique_ptr<rd_kafka_t, Destroy> handle_;
};

} // namespace concordat::inbox
