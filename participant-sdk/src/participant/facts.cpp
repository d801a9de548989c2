#include "participant-sdk/src/participant/facts.hpp"

#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/src/store/answers.hpp"

#include <sstream>
#include <utility>

namespace concordat::participant {

namespace {

constexpr std::chrono::seconds time_for_probes{2};

void append_failures(std::string& body,
                     const std::vector<ParticipantOptions::FailedRegistration>& failures) {
    body += '[';
    for (const auto& failure : failures) {
        body += &failure == &failures.front() ? "" : ",";
        wire::ObjectWriter one(body);
        one.number("status", static_cast<std::uint64_t>(failure.status));
        one.text("error", failure.error);
        one.end();
    }
    body += ']';
}

void append_errors(std::string& body, const std::map<std::string, std::string>& errors) {
    body += '{';
    for (const auto& [url, error] : errors) {
        body += url == errors.begin()->first ? "" : ",";
        wire::append_json_string(body, url);
        body += ':';
        wire::append_json_string(body, error);
    }
    body += '}';
}

} // namespace

Facts::Facts(Resource& resource, Outbound& outbound, const CleanUp& clean_up,
             const Counters& counters, const ParticipantOptions& options)
    : resource_(resource),
      outbound_(outbound),
      clean_up_(clean_up),
      counters_(counters),
      options_(options),
      reader_("facts-read", 1, 1),
      requests_("facts", 1, options.max_queued) {}

bool Facts::ask(std::string probes, std::function<void(std::string)> answer) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(3);
    return requests_.submit(
        [this, deadline, probes = std::move(probes), answer = std::move(answer)] {
            start_read();
            // A request that has waited behind another has no time left for probes.
            const bool has_time = std::chrono::steady_clock::now() + time_for_probes <= deadline;
            const Errors unreachable = has_time ? probe(probes) : Errors{};
            answer(body_of(read_until(deadline), unreachable));
        });
}

void Facts::stop() {
    requests_.stop();
    reader_.stop();
}

Facts::Errors Facts::probe(const std::string& urls) {
    std::vector<OutboundCall> calls;
    std::istringstream list(urls);
    for (std::string url; list >> url;) {
        calls.push_back(
            {.base_url = url, .method = "GET", .target = {}, .headers = {}, .body = {}});
    }
    const auto replies = outbound_.exchange(calls, time_for_probes);
    Errors errors;
    for (std::size_t index = 0; index < replies.size(); ++index) {
        if (const OutboundResult& reply = replies[index]; !reply || reply->status >= 500) {
            errors[calls[index].base_url] =
                reply ? "it answered " + std::to_string(reply->status) : reply.error();
        }
    }
    return errors;
}

void Facts::start_read() {
    if (!read_.valid() || read_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
        std::packaged_task<OfDatabase()> read([this] { return resource_.database_facts(); });
        auto result = read.get_future();
        read_ = reader_.submit(std::move(read)) ? result.share() : std::shared_future<OfDatabase>();
    }
}

Facts::OfDatabase Facts::read_until(std::chrono::steady_clock::time_point deadline) {
    if (!read_.valid()) {
        return std::unexpected(store::later("the service is stopping"));
    }
    if (read_.wait_until(deadline) != std::future_status::ready) {
        return std::unexpected(store::later(
            "the database has not answered within 3 s: check the server and its connections"));
    }
    return read_.get();
}

std::string Facts::body_of(const OfDatabase& database, const Errors& unreachable) const {
    std::string body;
    wire::ObjectWriter answer(body);
    answer.number("status", 200);
    answer.key("service");
    wire::ObjectWriter service(body);
    service.text("library", "cpp");
    service.boolean("strict", true);
    service.boolean("has_secret", true);
    service.number("groups", options_.groups);
    service.end();
    if (counters_.needs_route_for_decisions) {
        answer.boolean("shares_pooler", true);
    }
    answer.boolean("registers", static_cast<bool>(options_.failed_registrations));
    if (options_.failed_registrations) {
        answer.key("failed_registrations");
        append_failures(body, options_.failed_registrations());
    }
    const CleanUp::Status status = clean_up_.status();
    answer.key("clean_up");
    wire::ObjectWriter clean_up(body);
    clean_up.number("behind_seconds", static_cast<std::uint64_t>(status.behind.count()));
    clean_up.text("error", status.error);
    clean_up.end();
    answer.key("unreachable");
    append_errors(body, unreachable);
    if (!database) {
        answer.text("problem", database.error().reason);
    } else if (!database->empty()) {
        answer.key("database");
        body += *database;
    }
    answer.end();
    return body;
}

} // namespace concordat::participant
