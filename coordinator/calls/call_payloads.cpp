#include "coordinator/calls/call_payloads.hpp"

#include "participant-sdk/base/wire/json_text.hpp"

namespace concordat::calls {
namespace {

/// Raw JSON text.
const std::string& text_of(const core::SharedBytes& json) {
    static const std::string null = "null";
    return json && !json->empty() ? *json : null;
}

std::string envelope(const core::SharedBytes& payload, const core::StepInput& input) {
    std::string out = R"({"payload":)" + text_of(payload) + R"(,"results":{)";
    for (const auto& [step, result] : input.results) {
        out += out.back() == '{' ? "" : ",";
        wire::append_json_string(out, step);
        out += ':' + text_of(result);
    }
    return out + "}}";
}

std::string envelope(const core::SharedBytes& payload, const core::UndoInput& input) {
    std::string out = R"({"compensates":)";
    wire::append_json_string(out, input.step);
    out += R"(,"branch":)" + std::to_string(input.branch.value());
    out += R"(,"payload":)" + text_of(payload) + R"(,"result":)" + text_of(input.result);
    return out + "}";
}

} // namespace

std::string payload_of(const core::ParticipantCall& call) {
    if (const auto* step = std::get_if<core::StepInput>(&call.input)) {
        return envelope(call.payload, *step);
    }
    if (const auto* undo = std::get_if<core::UndoInput>(&call.input)) {
        return envelope(call.payload, *undo);
    }
    return *call.payload;
}

} // namespace concordat::calls
