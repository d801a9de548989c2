// Bodies of the REST API: every refusal has a reason, and a payload is cut out exactly as it was
// sent.

#include "coordinator/api/cluster/cluster_requests.hpp"
#include "coordinator/api/registry/registry_requests.hpp"
#include "coordinator/api/transactions/saga_requests.hpp"
#include "coordinator/api/transactions/transaction_requests.hpp"
#include "coordinator/calls/plain/answers.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "tests/fuzz/fuzz_target.hpp"

#include <algorithm>
#include <array>

namespace concordat::fuzz {

std::vector<std::string> seeds() {
    return {
        R"({"protocol":"2pc","branches":[{"participant":"order","payload":{"a":[1,-2.5e+3,"\u00e4\n"]}},)"
        R"({"participant":"inventory","payload":null,"timeout":"2s"}],"timeout":"30s","metadata":{"k":"v"}})",
        R"({"protocol":"3pc","mode":"interactive","branches":[],"wait_for":"completion"})",
        R"({"participant":"order","payload":null})",
        R"({"wait_for":"decision","reason":"x","by_operator":true})",
        R"({"base_url":"http://order:8080","call_timeout":"10s","max_concurrent_calls":64})",
        R"({"base_url":"http://pay","metadata":{"a":"B"},"plain":{"hooks_url":"http://c","do":{"path":"/a/{/payload/base_url}","form":true,)"
        R"("body":{"a":[{"$":"/payload/plain/do"}]},"headers":{"H":{"$":"/key"}},"ask":{"path":"/b?c={/xid}","found":"/0"},"result":{"$":"/body/plain"},)"
        R"("answers":{"202":"wait"},"hook":{"at":"/base_url","done":["http://pay"]}},"undo":{"path":"/{/result/a~1b}","repeats":"K"}}})",
        R"({"base_url":"http://pay","plain":{"do":{"path":"/a","ask":{"path":"/{/xid}","absent":[404]},"result":{"$":"/headers/location"},)"
        R"("answers":{"2xx":{"at":"/a","done":[1],"wait":["b"]}},"poll":{"path":"{/body/url}/a","done":[1]}},"undo":{"path":"/b","repeats":true,"seals":true}}})",
        R"({"step":"pay","undo":false,"done":true,"result":{"id":1},"reason":"books"})",
        R"({"to":3,"reason":"maintenance"})",
        R"({"ballot":{"round":1,"proposer":2},"value":"aborted","capability":"4f2a"})",
        R"({"ballot":{"round":1,"proposer":2},"capability":"4f2a"})",
    };
}

/// A registration that is taken serves any payload and any answer; here it is its own.
bool use_participant(std::string_view input) {
    const auto definition = api::decode_participant(input);
    if (!definition || !definition->plain) {
        return definition.has_value();
    }
    const core::PlainFunction& registered = definition->plain->action;
    const calls::plain::Function function = calls::plain::function_of(registered);
    const std::string json(input);
    const calls::plain::Values values{{"payload", json}};
    if (const auto body = calls::plain::fill_json(function.body.value_or("0"), values)) {
        require(wire::JsonReader(*body).next() != '\0', "a body is a value");
        static_cast<void>(calls::plain::as_form(*body));
    }
    if (const auto path = calls::plain::fill_path(function.path, values)) {
        const std::string segments = path->substr(0, path->find('?')) + '/';
        require(segments.starts_with('/') && !segments.starts_with("//") &&
                    !segments.contains("/../"),
                "a path stays below its base");
    }
    static_cast<void>(calls::plain::reading.validation_error(registered, json, {}));
    static_cast<void>(calls::plain::reading.hook(registered, json));
    return true;
}

bool run_one(std::string_view input) {
    const auto begin = api::decode_begin(input);
    if (begin) {
        require(begin->branches.size() <= api::max_branches_read, "branches are bounded");
        for (const core::BranchSpec& branch : begin->branches) {
            require(!branch.payload || input.find(*branch.payload) != std::string_view::npos,
                    "a payload is a piece of the body");
        }
        require(api::digest_of(*begin) == api::digest_of(*begin), "a digest is a function");
    } else {
        require(!begin.error().empty(), "a refusal names at least one thing");
        require(begin.error().size() <= wire::JsonReader::max_complaints + 1,
                "complaints are bounded");
    }
    // No short circuit: every decoder sees every input.
    const std::array accepted{
        begin.has_value(),
        api::decode_branch(input).has_value(),
        api::decode_commit(input).has_value(),
        api::decode_abort(input).has_value(),
        use_participant(input),
        api::decode_answer(input).has_value(),
        api::decode_transfer(input).has_value(),
        api::decode_member(input).has_value(),
        api::decode_promise(input).has_value(),
        api::decode_accept(input).has_value(),
    };
    return std::ranges::find(accepted, true) != accepted.end();
}

} // namespace concordat::fuzz
