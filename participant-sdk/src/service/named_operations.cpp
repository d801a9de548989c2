#include "participant-sdk/src/service/named_operations.hpp"

#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/src/store/service_work.hpp"

#include <fmt/format.h>

#include <optional>
#include <string_view>

namespace concordat {
namespace {

struct Envelope {
    std::optional<std::string> operation;
    std::string payload = "null";
};

// The coordinator wraps the payload of a step that uses others: {"payload": …, "results": …}. Its
// handler gets that wrapper around the operation's own payload.
Envelope open_envelope(std::string_view text, bool may_use_results) {
    Envelope envelope;
    std::string_view results;
    wire::JsonReader reader(text);
    reader.lenient_object([&](std::string_view name) {
        if (name == "operation") {
            envelope.operation = reader.string();
        } else if (name == "payload") {
            envelope.payload = reader.raw().value_or("null");
        } else if (name == "results") {
            results = reader.raw().value_or("");
        } else {
            reader.raw();
        }
    });
    if (!envelope.operation && !results.empty() && may_use_results) {
        envelope = open_envelope(envelope.payload, false);
        envelope.payload =
            fmt::format(R"({{"payload":{},"results":{}}})", envelope.payload, results);
    }
    return envelope;
}

} // namespace

VoteCast NamedOperations::run(PostgresWork Handlers::* which, PostgresBranch& branch) const {
    const Envelope envelope = open_envelope(branch.payload(), true);
    if (!envelope.operation && unnamed.work) {
        return unnamed.*which ? (unnamed.*which)(branch) : vote_no(store::undo_is_missing);
    }
    const auto found = envelope.operation ? named.find(*envelope.operation) : named.end();
    if (found == named.end()) {
        std::string known;
        for (const auto& operation : named) {
            known += (known.empty() ? "" : ", ") + operation.first;
        }
        return vote_no(fmt::format("the payload names {} operation; this service has: {}",
                                   envelope.operation ? "an unknown" : "no", known));
    }
    const PostgresWork& handler = found->second.*which;
    PostgresBranch inner = branch;
    inner.payload_ = envelope.payload;
    return handler ? handler(inner) : vote_no("the operation " + found->first + " has no undo");
}

} // namespace concordat
