#include "participant-sdk/src/inbox/options.hpp"

#include "participant-sdk/base/wire/log_lines.hpp"

namespace concordat::inbox {
namespace {

void log_event(const std::string& consumer, const Event& event) {
    const auto [level, name] = [&event]() -> std::pair<LogLevel, std::string_view> {
        switch (event.kind) {
        case Event::Kind::assigned:
            return {LogLevel::info, "inbox_assigned"};
        case Event::Kind::revoked:
            return {LogLevel::info, "inbox_revoked"};
        case Event::Kind::retrying:
            return {LogLevel::warning, "inbox_retrying"};
        case Event::Kind::dead_lettered:
            return {LogLevel::warning, "inbox_dead_lettered"};
        case Event::Kind::trouble:
            break;
        }
        return {LogLevel::warning, "inbox_trouble"};
    }();
    wire::log({level, name, consumer + ": " + event.detail});
}

} // namespace

std::expected<void, Error> complete(Options& options) {
    const auto refuse = [](std::string detail) {
        return std::unexpected(Error{.detail = std::move(detail)});
    };
    if (options.consumer.empty() || options.consumer.size() > 200) {
        return refuse("consumer must have 1 to 200 bytes");
    }
    if (options.bootstrap_servers.empty() || options.topics.empty()) {
        return refuse("bootstrap_servers and topics are needed");
    }
    if (!options.strict) {
        return refuse(
            "strict cannot be turned off: settle unknown records with `concordat inbox settle "
            "--database URL --consumer NAME --topic TOPIC --processed-from OFFSET`");
    }
    if (options.batch_records < 1 || options.batch_records > 10'000) {
        return refuse("batch_records must be 1 to 10000");
    }
    if (options.first_retry.count() < 1 || options.longest_retry < options.first_retry) {
        return refuse("first_retry must be at least 1 ms and at most longest_retry");
    }
    if (options.keep < std::chrono::hours(24)) {
        return refuse("keep must be at least a day");
    }
    if (options.on_failure == OnFailure::dead_letter &&
        (options.dead_letter_topic.empty() || options.max_attempts < 1)) {
        return refuse("dead_letter needs dead_letter_topic and max_attempts");
    }
    if (options.on_failure == OnFailure::park && options.max_attempts < 1) {
        return refuse("park needs max_attempts");
    }
    if (!options.on_event) {
        options.on_event = [consumer = options.consumer](const Event& event) {
            log_event(consumer, event);
        };
    }
    return {};
}

} // namespace concordat::inbox
