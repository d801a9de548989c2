// Media types and texts in the requests to plain services.

#include "coordinator/core/levels.hpp"
#include "coordinator/http/plain/requests.hpp"
#include "coordinator/http/registry/registry_requests.hpp"

#include <gtest/gtest.h>

namespace concordat::http::plain {
namespace {

auto registered_with(const std::string& members) {
    return decode_participant(R"({"base_url":"http://a.example","plain":{"do":{"path":"/do",)" +
                              members + "}}}");
}

core::Level level_with(const std::string& members) {
    return registered_with(members).value().plain->level;
}

/// The first complaint, after its place.
std::string complaint_with(const std::string& members) {
    const auto definition = registered_with(members);
    return definition ? ""
                      : definition.error().front().where + ' ' + definition.error().front().detail;
}

transport::OutboundRequest request_with(const std::string& members,
                                        const std::string& payload = "{}") {
    core::PlainInput input;
    input.service = registered_with(members).value().plain;
    core::ParticipantCall call;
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
    EXPECT_EQ(level_with(members), core::level_of_0_5);
    for (const std::string type : {"", "json", "a/", "a b/c", "a/b/c", "*/*", R"(a/b;\r\nX: 1)"}) {
        EXPECT_TRUE(complaint_with(R"("content_type":")" + type + '"').contains("media type"))
            << type;
    }
    EXPECT_TRUE(complaint_with(R"("method":"GET","content_type":"a/b")").contains("needs a"));
    EXPECT_TRUE(complaint_with(R"("headers":{"content-type":"a/b"})").contains("content_type"));
}

} // namespace
} // namespace concordat::http::plain
