// What a registration of a plain service may say about answers, and where polls and undos go.

#include "coordinator/api/registry/registry_requests.hpp"
#include "coordinator/calls/plain/requests.hpp"
#include "coordinator/core/levels.hpp"

#include <gtest/gtest.h>

namespace concordat::calls::plain {
namespace {

auto registration_of(const std::string& members) {
    return api::decode_participant(R"({"base_url":"http://api.example/v1","plain":{)" + members +
                                   "}}");
}

std::string action_with(const std::string& members) {
    return R"("do":{"path":"/do",)" + members + "}";
}

std::string undo_with(const std::string& members) {
    return action_with(R"("result":{"$":"/body"})") + R"(,"undo":{)" + members + "}";
}

std::string job_with(const std::string& members) {
    return action_with(R"("answers":{"202":"wait"},)" + members);
}

TEST(PlainFunctions, a_wrong_description_of_answers_is_rejected_at_its_place) {
    const std::vector<std::pair<std::string, std::string>> rows{
        {action_with(R"("answers":{"5xx":"later"})"), "/do/answers/5xx"},
        {action_with(R"("answers":{"200":{"at":"/a"}})"), "/do/answers/200"},
        {action_with(R"("answers":{"200":{"at":"a","done":[1]}})"), "/do/answers/200/at"},
        {action_with(R"("answers":{"200":{"done":[1],"refused":[1.0]}})"),
         "/do/answers/200/refused"},
        {action_with(R"("answers":{"200":{"wait":[1]}})"), "/hooks_url"},
        {action_with(R"("ask":{"path":"/{/xid}","absent":[404,429]})"), "/do/ask/absent/1"},
        {action_with(R"("ask":{"path":"/{/xid}","absent":200})"), "/do/ask/absent"},
        {action_with(R"("result":{"$":"/headers"})"), "/do/result"},
        {action_with(R"("poll":{"path":"/{/xid}","done":[1]})"), "/do/answers"},
        {job_with(R"("poll":{"done":[1]})") + R"(,"hooks_url":"http://nodes")", "/do/poll"},
        {job_with(R"("poll":{"path":"/{/body/id}"})"), "/do/poll"},
        {job_with(R"("poll":{"path":"/{/body/id}","at":"/a"})"), "/do/poll/done"},
        {job_with(R"("poll":{"path":"/jobs","done":[1]})"), "/do/poll/path"},
        {job_with(R"("poll":{"path":"/{/payload/a}","done":[1]})"), "/do/poll/path"},
        {job_with(R"("poll":{"path":"/{/xid}","done":[1]},"body":{"$":"/hook"})"), "/hooks_url"},
        {action_with(R"("repeats":true,"seals":true)"), "/do/seals"},
        {undo_with(R"("path":"/undo","seals":true)"), "/undo/seals"},
        {undo_with(R"("path":"/{/result/id}","repeats":true,"seals":true)"), "/undo/seals"},
        {undo_with(R"("path":"{/payload/url}")"), "/undo/path"},
        {undo_with(R"("path":"{/result/url}.")"), "/undo/path"},
        {undo_with(R"("path":"{/result/url}/../a")"), "/undo/path"}};
    for (const auto& [members, place] : rows) {
        const auto definition = registration_of(members);
        ASSERT_FALSE(definition) << members;
        ASSERT_EQ(definition.error().size(), 1U) << members;
        EXPECT_EQ(definition.error().front().where, "/plain" + place) << members;
    }
}

TEST(PlainFunctions, the_core_learns_what_polls_and_what_seals) {
    const auto service_of = [](const std::string& members) {
        return *registration_of(members).value().plain;
    };
    EXPECT_TRUE(service_of(job_with(R"("ask":{"path":"/{/xid}"})")).action.can_be_polled);
    EXPECT_TRUE(
        service_of(job_with(R"("poll":{"path":"/{/xid}","done":[1]})")).action.can_be_polled);
    EXPECT_FALSE(service_of(action_with(R"("ask":{"path":"/{/xid}"})")).action.can_be_polled);
    EXPECT_TRUE(
        service_of(undo_with(R"("path":"/a","repeats":true,"seals":true)")).function(true).seals);
    EXPECT_FALSE(service_of(undo_with(R"("path":"/a","repeats":true)")).function(true).seals);
}

/// "GET /jobs/7", with " and a hook" if it names one; or why there is no request.
std::string request_line(const std::string& members, core::Operation operation,
                         core::PlainInput input, const std::string& result = "null") {
    core::ParticipantCall call;
    call.key.xid = core::Xid{"trip"};
    call.key.operation = operation;
    call.target =
        std::make_shared<const core::ParticipantDefinition>(registration_of(members).value());
    call.payload = std::make_shared<const std::string>("{}");
    call.input = core::UndoInput{"pay", {}, std::make_shared<const std::string>(result)};
    input.service = call.target->plain;
    call.plain = std::make_shared<const core::PlainInput>(std::move(input));
    const auto request = request_of(call, function_of(call.plain->function()), "test");
    return request ? request->method + ' ' + request->target +
                         (request->headers.contains("Concordat-Hook") ? " and a hook" : "")
                   : request.error();
}

TEST(PlainFunctions, a_poll_goes_to_its_target_or_else_to_the_question) {
    const std::string job =
        job_with(R"("ask":{"path":"/find/{/xid}"},"poll":{"path":"/{/body/id}","done":[1]})");
    core::PlainInput input;
    EXPECT_EQ(request_line(job, core::Operation::commit_one_phase, input), "POST /do");
    EXPECT_EQ(request_line(job + R"(,"hooks_url":"http://nodes")",
                           core::Operation::commit_one_phase, input),
              "POST /do and a hook");
    input.polls = true;
    EXPECT_EQ(request_line(job, core::Operation::learn, input), "GET /find/trip");
    input.poll_target = std::make_shared<const std::string>("/jobs/7?of={/xid}");
    EXPECT_EQ(request_line(job, core::Operation::learn, input), "GET /jobs/7?of=trip");
}

TEST(PlainFunctions, an_undo_goes_to_the_address_that_its_step_was_given) {
    const auto undo = [](const std::string& path, const std::string& address) {
        core::PlainInput input;
        input.is_undo = true;
        return request_line(undo_with(R"("path":")" + path + '"'),
                            core::Operation::commit_one_phase, input, '"' + address + '"');
    };
    EXPECT_EQ(undo("{/result}", "http://api.example/v1/rooms/7?v=1"), "POST /rooms/7?v=1");
    EXPECT_EQ(undo("{/result}/cancel/{/xid}", "/v1/rooms/7/"), "POST /rooms/7/cancel/trip");
    EXPECT_TRUE(undo("{/result}/cancel", "/v1/rooms?id=7").contains("it has a query"));
    EXPECT_TRUE(undo("{/result}", "http://other.example/v1/rooms/7").contains("below base_url"));
}

} // namespace
} // namespace concordat::calls::plain
