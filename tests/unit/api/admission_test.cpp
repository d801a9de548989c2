// Who is let in by the head of a request.
#include "participant-sdk/base/transport/peer_certificate.hpp"
#include "tests/unit/api/api_fixture.hpp"

#include <gtest/gtest.h>

namespace concordat::api {
namespace {

class AdmissionTest : public ApiTest {
protected:
    /// "METHOD TARGET" with the fields, answered by its head alone: a status, or 0 for "go on".
    int verdict(const std::string& line, const transport::Headers& headers = {}) {
        transport::Request head;
        head.method = line.substr(0, line.find(' '));
        head.target = line.substr(line.find(' ') + 1);
        head.headers = headers;
        return verdict(std::move(head));
    }
    int verdict(transport::Request head) {
        const auto refusal = node_->api->refusal_of(head);
        identity_ = head.peer_identity;
        return refusal ? refusal->status : 0;
    }
    static transport::Headers with(std::string_view name, std::string_view value) {
        transport::Headers headers;
        headers.add(name, value);
        return headers;
    }
    static ApiOptions guarded(const std::string& access) {
        ApiOptions options;
        options.access = AccessTable::parse(access);
        return options;
    }
    std::string identity_; ///< after the last verdict
};

// SHA-256 of "secret".
constexpr const char* shop_token =
    "token client shop 2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b\n";

// Strangers are refused before their body is read.
TEST_F(AdmissionTest, needs_no_body_to_refuse_strangers) {
    make_node(guarded(shop_token));
    EXPECT_EQ(verdict("POST /v1/transactions"), 401);
    EXPECT_EQ(verdict("POST /v1/transactions", with("Authorization", "Bearer secret")), 0);
    EXPECT_EQ(verdict("POST /v1/node/drain", with("Authorization", "Bearer secret")), 403);
    EXPECT_EQ(verdict("POST /v1/nowhere"), 404);
    EXPECT_EQ(verdict("PATCH /v1/transactions"), 405);
    EXPECT_NE(node_->api->metrics.text().find("code=\"401\"} 1"), std::string::npos);
}

// What a page of another site makes a browser send changes nothing, an image that asks for an
// inquiry included. Reading is free: the page never sees the answer.
TEST_F(AdmissionTest, takes_no_changes_from_other_sites) {
    make_node();
    const auto cross_site = with("Sec-Fetch-Site", "cross-site");
    EXPECT_EQ(verdict("POST /v1/node/drain", cross_site), 403);
    EXPECT_EQ(verdict("POST /v1/transactions", cross_site), 403);
    EXPECT_EQ(verdict("GET /v1/inquiry/x", cross_site), 403);
    EXPECT_EQ(verdict("GET /v1/transactions/x", cross_site), 0);
    EXPECT_EQ(verdict("POST /v1/node/drain"), 0);
    EXPECT_EQ(verdict("GET /v1/inquiry/x"), 0);
    const auto refused = exchange("POST", "/v1/node/drain", "", cross_site);
    ASSERT_TRUE(refused);
    EXPECT_EQ(refused->status, 403);
    EXPECT_NE(refused->body.find("a page of another site"), std::string::npos) << refused->body;
    EXPECT_FALSE(node_->gateway.drained);
}

// A page that has a token was given it; a certificate is shown by the browser itself.
TEST_F(AdmissionTest, takes_changes_with_a_token_from_any_site) {
    make_node(guarded(std::string(shop_token) + "certificate client me\n"));
    auto headers = with("Sec-Fetch-Site", "cross-site");
    transport::Request certified;
    certified.method = "POST";
    certified.target = "/v1/transactions";
    certified.headers = headers;
    certified.peer_identity = "me";
    EXPECT_EQ(verdict(certified), 403);
    headers.add("Authorization", "Bearer secret");
    EXPECT_EQ(verdict("POST /v1/transactions", headers), 0);
}

// A name of somebody's own that leads to this machine makes a page the node's own site.
TEST_F(AdmissionTest, serves_local_names_only_when_told) {
    ApiOptions options;
    options.serves_only_local_names = true;
    make_node(options);
    for (const char* const host : {"localhost:8700", "127.0.0.1", "[::1]:8700", "concordat:8700",
                                   "node1.localhost", "host.docker.internal:8700", "10.0.0.1."}) {
        EXPECT_EQ(verdict("GET /v1/cluster", with("Host", host)), 0) << host;
    }
    for (const char* const host :
         {"evil.example", "evil.example.:8700", "127.0.0.1.evil.example"}) {
        EXPECT_EQ(verdict("GET /v1/cluster", with("Host", host)), 403) << host;
    }
    make_node(options).view.nodes = {
        {core::NodeId{2}, "http://node2.example:8700", "", false, false, std::nullopt}};
    EXPECT_EQ(verdict("GET /v1/cluster", with("Host", "node2.example:8700")), 0);
    make_node();
    EXPECT_EQ(verdict("GET /v1/cluster", with("Host", "evil.example")), 0);
    options.access = AccessTable::parse(shop_token);
    make_node(options);
    EXPECT_EQ(verdict("GET /v1/cluster", with("Host", "evil.example")), 401);
}

class CertificateFor final : public transport::PeerCertificate {
public:
    explicit CertificateFor(std::string host) : host_(std::move(host)) {}
    [[nodiscard]] bool is_for(const std::string& host) const override { return host == host_; }

private:
    const std::string host_;
};

// Whoever passes a request on speaks for its caller if it is a member, and for itself if not.
TEST_F(AdmissionTest, believes_members_whose_request_it_is) {
    make_node(guarded("certificate operator ops\ncertificate client shop\n"
                      "certificate client node2.example\n"))
        .view.nodes = {
        {core::NodeId{2}, "https://node2.example:8700", "", false, false, std::nullopt}};
    const auto passed_on_by = [this](const std::string& host, std::string_view field) {
        transport::Request head;
        head.method = "POST";
        head.target = "/v1/node/drain";
        head.headers = with(forwarded_header, field);
        head.peer_identity = host == "shop.example" ? "shop" : host;
        head.peer_certificate = std::make_shared<CertificateFor>(host);
        return verdict(std::move(head));
    };
    EXPECT_EQ(passed_on_by("node2.example", "member; caller=ops"), 0);
    EXPECT_EQ(identity_, "ops");
    EXPECT_EQ(passed_on_by("node2.example", "member; caller="), 401);
    EXPECT_EQ(passed_on_by("node2.example", "member"), 403); // of version 0.2.0
    EXPECT_EQ(passed_on_by("shop.example", "member; caller=ops"), 403);
    EXPECT_EQ(identity_, "shop");
}

// The next node hears who asked, whatever the client wrote into that field.
TEST_F(AdmissionTest, names_the_caller_to_the_leader) {
    std::promise<std::string> told;
    transport::Server leader(threads_, {},
                             [&told](transport::Request&& request, transport::Responder respond) {
                                 told.set_value(caller_named_in(request).value_or("nobody"));
                                 respond({});
                             });
    ASSERT_TRUE(leader.start());
    Forwarder forwarder(threads_, {});
    transport::Request request;
    request.method = "POST";
    request.target = "/v1/node/drain";
    request.peer_identity = "Jo; caller=ops";
    request.headers = with(forwarded_header, "member; caller=ops");
    std::promise<int> status;
    forwarder.send(
        request, {"http://127.0.0.1:" + std::to_string(leader.port())},
        {.timeout = std::chrono::seconds{10}},
        [&status](const Forwarder::Answer& answer) { status.set_value(answer.response.status); });
    EXPECT_EQ(told.get_future().get(), "Jo; caller=ops");
    EXPECT_EQ(status.get_future().get(), 200);
    forwarder.stop();
    leader.stop();
}

} // namespace
} // namespace concordat::api
