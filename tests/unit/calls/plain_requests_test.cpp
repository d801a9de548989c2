// Media types and texts in the requests to plain services.

#include "coordinator/api/registry/registry_requests.hpp"
#include "coordinator/calls/plain/requests.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "coordinator/core/levels.hpp"

#include <gtest/gtest.h>

namespace concordat::calls::plain {
namespace {

auto registered_with(const std::string& members) {
    return api::decode_participant(
        R"({"base_url":"http://a.example","plain":{"do":{"path":"/do",)" + members + "}}}");
}

/// The first complaint, after its place.
std::string complaint_with(const std::string& members) {
    const auto definition = registered_with(members);
    return definition ? ""
                      : definition.error().front().where + ' ' + definition.error().front().detail;
}

transport::OutboundRequest request_with(const std::string& members,
                                        const std::string& payload = "{}") {
    core::ParticipantCall call;
    call.target =
        std::make_shared<const core::ParticipantDefinition>(registered_with(members).value());
    core::PlainInput input;
    input.service = call.target->plain;
    call.key = {core::Xid{"trip-17"}, core::BranchNumber{0}, core::Operation::commit_one_phase, 1};
    call.payload = std::make_shared<const std::string>(payload);
    call.plain = std::make_shared<const core::PlainInput>(input);
    return request_of(call, function_of(input.function()), "shop").value();
}

TEST(PlainRequests, have_the_media_types_of_their_function) {
    const std::string members =
        R"("content_type":"application/vnd.api+json; ext=a","headers":{"accept":"text/plain"})";
    const auto request = request_with(members);
    EXPECT_EQ(request.content_type, "application/vnd.api+json; ext=a");
    EXPECT_EQ(request.headers.find("Accept"), "text/plain");
    for (const std::string type : {"", "json", "a/", "a b/c", "a/b/c", "*/*", R"(a/b;\r\nX: 1)"}) {
        EXPECT_TRUE(complaint_with(R"("content_type":")" + type + '"').contains("media type"))
            << type;
    }
    EXPECT_TRUE(complaint_with(R"("method":"GET","content_type":"a/b")").contains("needs a"));
    EXPECT_TRUE(complaint_with(R"("headers":{"content-type":"a/b"})").contains("content_type"));
}

// With another key, a service would run a call again that a leader repeats after an upgrade.
TEST(PlainRequests, have_the_same_key_in_every_version) {
    const auto request = request_with(R"("repeats":"Idempotency-Key")");
    EXPECT_EQ(request.headers.find("Idempotency-Key"), "584399b0-5fc5-875f-8519-df430d0077de");
}

TEST(PlainRequests, follow_their_own_function_among_more_than_are_cached) {
    for (int number = 0; number < 300; ++number) {
        for (const std::string& body : {std::to_string(number), std::to_string(number / 2)}) {
            ASSERT_EQ(request_with(R"("body":)" + body).body, body);
        }
    }
}

TEST(PlainRequests, fill_values_into_texts) {
    const std::string body =
        R"("body":[{"$":{"text":"{Order} {/xid}: {/payload/a}{/payload/n}."}}])";
    EXPECT_EQ(request_with(body, R"({"a":"\"{/key}\n","n":1.50})").body,
              R"(["{Order} trip-17: \"{/key}\n1.50."])");
    for (const std::string wrong :
         {R"({"text":"{/xid"})", R"({"text":"{/order}"})", R"({"text":7})",
          R"({"text":"a","encoded":"b"})", R"({"txet":"a"})"}) {
        EXPECT_TRUE(complaint_with(R"("body":{"$":)" + wrong + '}').starts_with("/plain/do/body"))
            << wrong;
    }
}

TEST(PlainRequests, encoded_values_in_headers_are_unambiguous) {
    const auto sent = [](const std::string& name) {
        const auto request =
            request_with(R"("headers":{"A":{"$":{"encoded":"n={/payload}"}}})", name);
        return std::string(request.headers.find("A").value_or(""));
    };
    EXPECT_EQ(sent(R"("Zo\u00eb ")"), "n=Zo%C3%AB%20");
    EXPECT_EQ(sent(R"("Zo%C3%AB")"), "n=Zo%25C3%25AB");
}

TEST(PlainRequests, a_payload_that_does_not_fit_into_a_text_is_rejected_at_once) {
    const std::string text = R"({"A":{"$":{"text":"{/xid} {/payload/a}"}}})";
    for (const std::string& members : {R"("body":)" + text, R"("headers":)" + text}) {
        const auto service = registered_with(members).value().plain;
        EXPECT_EQ(objection_to_payload(service->action, R"({"a":""})", {}), "");
        EXPECT_EQ(objection_to_payload(service->action, "{}", {}), "finds nothing at /payload/a");
        EXPECT_TRUE(
            objection_to_payload(service->action, R"({"a":null})", {}).contains("into a text"));
    }
}

// A key must stay with one request, also if a node of 0.4.0 has sent it first.
TEST(PlainRequests, of_a_registration_of_0_4_stay_byte_for_byte) {
    const std::string body = R"({"a":"Order {/xid}","b":{"$text":"{/xid}"},"c":{"text":"{/xid}"}})";
    const std::string members =
        R"("headers":{"A":{"$":"/payload"},"B":"5% {/xid}"},"body":)" + body;
    const auto request = request_with(members, R"("\u00eb%C3")");
    EXPECT_EQ(request.body, body);
    EXPECT_EQ(request.content_type, "application/json");
    EXPECT_EQ(request.headers.find("A"), "%C3%AB%C3");
    EXPECT_EQ(request.headers.find("B"), "5% {/xid}");
}

// Purpose: a long name above many elements must not occupy the core thread until it loses an
// election.
TEST(PlainForms, stop_building_names_at_their_limit) {
    const auto form = [](int empty_elements) {
        std::string json = "{\"" + std::string(128UL << 10, 'n') + "\": [1";
        for (int i = 0; i < empty_elements; ++i) {
            json += ",[]";
        }
        return plain::as_form(json + "]}");
    };
    EXPECT_TRUE(form(3).has_value());
    EXPECT_FALSE(form(42'000).has_value());
}

} // namespace
} // namespace concordat::calls::plain
