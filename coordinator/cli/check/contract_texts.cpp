#include "coordinator/cli/check/contract_texts.hpp"

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <fmt/format.h>

#include <cstdio>
#include <memory>

namespace concordat::cli::contract {

std::string replaced(std::string text, std::string_view what, const std::string& by) {
    for (std::size_t at = 0; (at = text.find(what, at)) != std::string::npos; at += by.size()) {
        text.replace(at, what.size(), by);
    }
    return text;
}

std::expected<std::string, std::string> output_of(const std::string& command,
                                                  const std::string& name) {
    // The name has nothing that a shell would read.
    const std::string line = "set -- " + name + "; " + command;
    // NOLINTNEXTLINE(bugprone-command-processor): who types the command wants a shell to run it.
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> pipe(::popen(line.c_str(), "r"),
                                                               &::pclose);
    std::string text;
    for (int c = 0; pipe != nullptr && (c = std::fgetc(pipe.get())) != EOF;) {
        text += static_cast<char>(c);
    }
    if (pipe == nullptr) {
        return std::unexpected("the command cannot be run: " + command);
    }
    return text;
}

std::string reordered(const std::string& text) {
    using OrderedJson = nlohmann::ordered_json;
    const OrderedJson payload = OrderedJson::parse(text, nullptr, false);
    if (!payload.is_object()) {
        return text;
    }
    OrderedJson turned = OrderedJson::object();
    for (auto member = payload.rbegin(); member != payload.rend(); ++member) {
        turned[member.key()] = member.value();
    }
    return turned.dump();
}

std::string words_of(const Json& step) {
    std::string words = step.contains("ballot") ? cell(step, "ballot") : cell(step, "send");
    for (const char* member : {"at", "epoch", "payload", "branch", "capability", "secret"}) {
        if (step.contains(member)) {
            words += fmt::format(" {} {}", member, step.at(member).dump());
        }
    }
    return words;
}

std::string breach_in(int status, const std::string& body) {
    if (status != 200 && status != 409) {
        return {};
    }
    const auto read = wire::decode_answer(static_cast<std::uint16_t>(status), body);
    if (!read) {
        return "a coordinator cannot read it: " + read.error().pointer + " " + read.error().detail;
    }
    return read->refused_result_bytes == 0
               ? std::string()
               : fmt::format("the result has {} bytes; at most {} are allowed",
                             read->refused_result_bytes, wire::max_result_bytes);
}

std::string ballot_of(const Json& step, const char* capability) {
    Json body{{"ballot", {{"round", step.at("at").at(0)}, {"proposer", step.at("at").at(1)}}},
              {"capability", step.value("capability", capability)}};
    if (step.contains("value")) {
        body["value"] = step.at("value");
    }
    return body.dump();
}

} // namespace concordat::cli::contract
