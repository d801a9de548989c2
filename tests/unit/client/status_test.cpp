#include "tests/unit/client/scripted_node.hpp"

#include <concordat/error.hpp>
#include <concordat/inbox.hpp>
#include <concordat/status.hpp>

#include <nlohmann/json.hpp>

#include <fstream>

namespace concordat {
namespace {

using namespace scripted;

// Purpose: the texts of an answer become enumerators, and those of later versions `other`.
TEST(Status, has_enumerators_for_its_texts) {
    const Node node({{200, R"({"xid":"x","state":"aborting","reason":"deadline_passed",)"
                           R"("branches":[{"phase":"read_only"},{"phase":"dreaming"}]})"},
                     {200, R"({"xid":"x","state":"new","reason":"new"})"},
                     {200, active}});
    Client client(patient_options_for(node));
    const TransactionStatus known = client.get(Xid::random()).value();
    EXPECT_EQ(state_of(known), TransactionState::aborting);
    EXPECT_EQ(reason_of(known), OutcomeReason::deadline_passed);
    EXPECT_EQ(phase_of(known.branches.at(0)), BranchPhase::read_only);
    EXPECT_EQ(phase_of(known.branches.at(1)), BranchPhase::other);
    const TransactionStatus later = client.get(Xid::random()).value();
    EXPECT_EQ(state_of(later), TransactionState::other);
    EXPECT_EQ(reason_of(later), OutcomeReason::other);
    EXPECT_EQ(reason_of(client.get(Xid::random()).value()), std::nullopt);
}

// Purpose: errors of the API are classified, also those with a code of a later version.
TEST(ErrorOfClient, has_a_code_and_a_kind) {
    struct Case {
        int status;
        std::string code;
        ErrorCode known;
        ErrorKind kind;
    };
    const std::vector<Case> cases{
        {422, "xid-reused", ErrorCode::xid_reused, ErrorKind::invalid},
        {401, "unauthenticated", ErrorCode::unauthenticated, ErrorKind::forbidden},
        {410, "xid-closed", ErrorCode::xid_closed, ErrorKind::not_found},
        {409, "lock-lost", ErrorCode::lock_lost, ErrorKind::conflict},
        {409, "of-a-later-version", ErrorCode::other, ErrorKind::conflict},
        {500, "internal-error", ErrorCode::internal_error, ErrorKind::other}};
    for (const Case& one : cases) {
        const Node node(
            {{one.status,
              R"({"effect":"none","retryable":false,"detail":"d","code":")" + one.code + "\"}"}});
        const auto done = Client(patient_options_for(node)).submit(submission());
        ASSERT_FALSE(done);
        EXPECT_EQ(code_of(done.error()), one.known);
        const Error error = done.error();
        EXPECT_EQ(error.kind, one.kind) << one.code;
        EXPECT_EQ(error.code + error.detail + error.xid, one.code + "dx");
        EXPECT_EQ(error.effect, Effect::none);
    }
}

// Purpose: errors that the client makes itself have no status, and still a kind.
TEST(ErrorOfClient, has_a_kind_without_an_answer) {
    EXPECT_EQ(Error(Client({}).submit(submission()).error()).kind, ErrorKind::invalid);
    const Node node({{silence, ""}});
    Client client(options_for({node.url()}, 10ms));
    const Error away = client.submit(submission()).error();
    EXPECT_EQ(away.kind, ErrorKind::unavailable);
    EXPECT_TRUE(away.retryable);
    client.stop();
    EXPECT_EQ(Error(client.submit(submission()).error()).kind, ErrorKind::stopped);
}

// Purpose: a consumer's record waits after the same answers as in the other languages.
TEST(MustWait, follows_the_table_of_answers) {
    const auto vectors = nlohmann::json::parse(std::ifstream(CONCORDAT_EVENT_VECTORS));
    for (const auto& row : vectors.at("answers")) {
        ClientError error;
        error.code = row.value("code", "bad-answer");
        error.http_status = row.at("status").get<int>();
        EXPECT_TRUE(inbox::must_wait(error)) << "the effect is unknown: " << row;
        error.effect = Effect::none;
        EXPECT_EQ(inbox::must_wait(error), row.at("waits").get<bool>()) << row;
        if (row.contains("code")) { // an Error has no status
            error.retryable = error.http_status == 503;
            EXPECT_EQ(inbox::must_wait(Error(error)), inbox::must_wait(error)) << row;
        }
    }
    EXPECT_FALSE(inbox::must_wait(Error()));
}

} // namespace
} // namespace concordat
