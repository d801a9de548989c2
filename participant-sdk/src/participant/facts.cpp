#include "participant-sdk/src/participant/facts.hpp"

#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/src/store/answers.hpp"

#include <concordat/strict.hpp>

#include <utility>

namespace concordat::participant {

Facts::Facts(Resource& resource, const ParticipantOptions& options)
    : resource_(resource),
      options_(options),
      reader_("facts-read", 1, 1),
      requests_("facts", 1, options.max_queued) {}

bool Facts::ask(std::function<void(std::string)> answer) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(3);
    return requests_.submit(
        [this, deadline, answer = std::move(answer)] { answer(body_of(read_until(deadline))); });
}

void Facts::stop() {
    requests_.stop();
    reader_.stop();
}

Facts::OfDatabase Facts::read_until(std::chrono::steady_clock::time_point deadline) {
    if (!read_.valid() || read_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
        std::packaged_task<OfDatabase()> read([this] { return resource_.database_facts(); });
        auto result = read.get_future();
        if (!reader_.submit(std::move(read))) {
            return std::unexpected(store::later("the service is stopping"));
        }
        read_ = std::move(result);
    }
    if (read_.wait_until(deadline) != std::future_status::ready) {
        return std::unexpected(store::later(
            "the database has not answered within 3 s: check the server and its connections"));
    }
    return read_.get();
}

std::string Facts::body_of(const OfDatabase& database) const {
    std::string body;
    wire::ObjectWriter answer(body);
    answer.number("status", 200);
    answer.key("service");
    wire::ObjectWriter service(body);
    service.text("library", "cpp");
    service.boolean("strict", is_strict());
    service.boolean("has_secret", !options_.secret_file.empty());
    service.number("groups", options_.groups);
    service.end();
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
