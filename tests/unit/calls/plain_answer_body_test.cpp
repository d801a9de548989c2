// Compressed answers of plain services.

#include "coordinator/calls/plain/answer_body.hpp"
#include "coordinator/calls/plain/bodies.hpp"

#include <gtest/gtest.h>

namespace concordat::calls::plain {
namespace {

using namespace std::string_literals;

/// {"id":7}
std::string in_gzip() {
    return "\x1f\x8b\x08\x00\x00\x00\x00\x00\x02\x03\xab\x56\xca\x4c\x51\xb2\x32\xaf\x05\x00\x43\x5f\x07\x12\x08\x00\x00\x00"s;
}
std::string in_zlib() {
    return "\x78\x9c\xab\x56\xca\x4c\x51\xb2\x32\xaf\x05\x00\x0b\x59\x02\x7b"s;
}

/// The body, or why it cannot be read.
std::string body_read(const std::string& coding, std::string body, std::size_t limit = 100) {
    transport::Client::Result result;
    result->headers.add("content-encoding", coding);
    result->body = std::move(body);
    const std::string cause = unpack_body(result, limit);
    EXPECT_TRUE(cause.empty() || result->body.empty());
    return cause + result->body;
}

TEST(PlainAnswerBody, is_decoded) {
    const std::string json = R"({"id":7})";
    EXPECT_EQ(body_read("gzip", in_gzip(), json.size()), json);
    EXPECT_EQ(body_read("identity, X-GZIP", in_gzip()), json);
    EXPECT_EQ(body_read("gzip", in_gzip() + in_gzip()), json + json);
    EXPECT_EQ(body_read("deflate", in_zlib()), json);
    EXPECT_EQ(body_read("deflate", in_zlib().substr(2, in_zlib().size() - 6)), json);
    EXPECT_EQ(
        body_read(
            "deflate,gzip",
            "\x1f\x8b\x08\x00\x00\x00\x00\x00\x02\x03\xab\x98\xb3\x3a\xec\x94\x4f\xe0\x26\xa3\xf5\xac\x0c\xdc\x91\x4c\xd5\x00\x60\x65\x50\x96\x10\x00\x00\x00"s),
        json);
    EXPECT_EQ(body_read("", json), json);
    EXPECT_EQ(body_read("br", ""), "");
}

TEST(PlainAnswerBody, names_why_it_cannot_be_read) {
    EXPECT_TRUE(body_read("br", "x").contains(R"(Content-Encoding "br")"));
    EXPECT_TRUE(body_read("gzip, gzip, gzip", "x").contains("more than two"));
    EXPECT_TRUE(body_read("gzip", in_gzip(), 7)
                    .contains("28 compressed bytes hold more than the limit of 7"));
    for (std::size_t size = 1; size < in_gzip().size(); ++size) {
        EXPECT_TRUE(body_read("gzip", in_gzip().substr(0, size)).contains("damaged")) << size;
    }
    std::string wrong_checksum = in_gzip();
    wrong_checksum[wrong_checksum.size() - 5] = 'x';
    EXPECT_TRUE(body_read("gzip", wrong_checksum).contains("damaged"));
    EXPECT_TRUE(body_read("gzip", R"({"id":7})").contains("not compressed"));
}

// A gateway's page must not pass for an empty answer of the service.
TEST(PlainAnswerBody, of_type_html_counts_as_a_page_if_it_cannot_be_read) {
    transport::Response page;
    page.headers.add("Content-Type", "text/html");
    page.headers.add("Content-Encoding", "br");
    EXPECT_FALSE(is_html_page(page));
    const transport::Client::Result too_large = std::unexpected(transport::TransportError{
        transport::TransportError::Kind::response_too_large, Effect::unknown, "too large",
        std::make_shared<const transport::Response>(page)});
    page.body = "x";
    for (transport::Client::Result result : {transport::Client::Result(page), too_large}) {
        EXPECT_NE(unpack_body(result, 100), "");
        EXPECT_TRUE(is_html_page(result.value()));
    }
}

} // namespace
} // namespace concordat::calls::plain
