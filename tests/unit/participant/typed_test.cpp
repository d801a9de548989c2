// Handlers with structs, and without a database.

#include <concordat/testing.hpp>
#include <concordat/typed.hpp>

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace concordat {
namespace {

struct Charge {
    std::string account;
    std::int64_t amount = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Charge, account, amount)

VoteCast charge(const PostgresBranch& branch, const Charge& order) {
    branch.require(sql("UPDATE wallet SET balance = balance - $2 WHERE account = $1", order.account,
                       order.amount),
                   "out of money");
    return vote_yes(order);
}

VoteCast refund(const PostgresBranch& branch, const Charge& /*order*/, const Charge& done) {
    branch.add(sql("UPDATE wallet SET balance = balance + $2 WHERE account = $1", done.account,
                   done.amount));
    return vote_yes();
}

class Handlers : public ::testing::Test {
protected:
    VoteCast vote(const PostgresWork& work, std::string_view payload,
                  std::string_view result = {}) {
        return testing::vote(
            work, payload,
            [this](const Statement& statement) {
                statements_.push_back(statement);
                return StatementResult{.affected_rows = rows_};
            },
            result);
    }

    std::uint64_t rows_ = 1; ///< that each statement changes
    std::vector<Statement> statements_;
};

TEST_F(Handlers, get_structs_and_give_them) {
    const VoteCast vote = this->vote(typed(charge), R"({"account": "ada", "amount": 20})");
    EXPECT_EQ(vote.vote, Vote::yes);
    EXPECT_EQ(vote.result, R"({"account":"ada","amount":20})");
    EXPECT_EQ(vote_yes("[1]").result, "[1]");
    ASSERT_EQ(statements_.size(), 1U);
    EXPECT_EQ(statements_[0].values, (std::vector<std::optional<std::string>>{"ada", "20"}));
    EXPECT_EQ(this->vote(typed(refund), R"({"account": "ada", "amount": 20})", vote.result).vote,
              Vote::yes);
    EXPECT_EQ(statements_.back().values, statements_.front().values);
    const auto lambda = [](PostgresBranch&, const Charge& order) { return vote_no(order.account); };
    EXPECT_EQ(this->vote(typed(lambda), R"({"account": "ada", "amount": 20})").reason, "ada");
}

TEST_F(Handlers, refuse_by_require) {
    rows_ = 0;
    EXPECT_EQ(vote(typed(charge), R"({"account": "ada", "amount": 20})").reason, "out of money");
}

// Whoever sends it reads the reason, and must find the place.
TEST_F(Handlers, name_the_member_that_does_not_fit) {
    const std::map<std::string, std::string> reasons{
        {R"({"account": "ada"})", "the payload has no member amount"},
        {R"({"amount": 20})", "the payload has no member account"},
        {R"({"account": 5, "amount": 20})",
         "the payload, account: type must be string, but is number"},
        {R"({"account": "ada", "amount": "20"})",
         "the payload, amount: type must be number, but is string"},
        {R"({"more": [1], "account": "ada", "amount": {}})",
         "the payload, amount: type must be number, but is object"}};
    for (const auto& [payload, reason] : reasons) {
        const VoteCast refused = vote(typed(charge), payload);
        EXPECT_EQ(refused.vote, Vote::no);
        EXPECT_EQ(refused.reason, reason) << payload;
    }
    EXPECT_TRUE(vote(typed(charge), "[1]").reason.starts_with("the payload does not fit: "));
    EXPECT_TRUE(statements_.empty());
}

// Purpose: a number must not become another one on its way into an integer field.
TEST_F(Handlers, refuse_a_number_that_their_field_cannot_hold) {
    for (const std::string amount : {"1.9", "0.5", "-0.5", "18446744073709551611"}) {
        EXPECT_EQ(vote(typed(charge), R"({"account": "ada", "amount": )" + amount + "}").reason,
                  "the payload, amount: must be a whole number within the range of its type")
            << amount;
    }
    EXPECT_TRUE(statements_.empty());
    for (const std::string amount : {"2.0", "1e3", "-5", "9223372036854775807"}) {
        EXPECT_EQ(
            vote(typed(charge), R"({"account": "ada", "tax": 0.5, "amount": )" + amount + "}").vote,
            Vote::yes)
            << amount;
    }
}

// Purpose: work that an earlier version has accepted must still be confirmed or undone.
TEST_F(Handlers, finish_accepted_work_whatever_its_numbers) {
    const char* const payload = R"({"account": "ada", "amount": 1.9})";
    EXPECT_EQ(vote(typed(refund), payload, payload).vote, Vote::yes);
    EXPECT_EQ(vote(typed(charge), payload, "null").vote, Vote::yes);
    std::int64_t confirmed = 0;
    const auto confirm = [&](PostgresBranch& branch) {
        typed([&](PostgresBranch&, const Charge& order) { confirmed = order.amount; })(branch);
        return vote_yes();
    };
    EXPECT_EQ(vote(confirm, payload).vote, Vote::yes);
    EXPECT_EQ(confirmed, 1);
}

TEST(ParseAs, checks_nested_and_narrow_integers) {
    const auto refuses = []<class Value>(const Value& /*type*/, const char* text) {
        EXPECT_THROW(static_cast<void>(parse_as<Value>(text)), std::invalid_argument) << text;
    };
    refuses(std::vector<Charge>{},
            R"([{"account": "a", "amount": 1}, {"account": "b", "amount": 1.5}])");
    refuses(std::map<std::string, int>{}, R"({"lamp": 4294967297})");
    refuses(std::uint8_t{}, "256");
    refuses(unsigned{}, "-1");
    refuses(std::uint64_t{}, "-1");
}

struct Cents {
    long value = 0;
};
void from_json(const nlohmann::json& euros, Cents& cents) {
    cents.value = std::lround(euros.get<double>() * 100);
}
void to_json(nlohmann::json& json, const Cents& cents) {
    json = cents.value;
}

struct Rounded {
    long amount = 0;
};
void from_json(const nlohmann::json& json, Rounded& rounded) {
    rounded.amount = std::lround(json.at("amount").get<double>());
}
void to_json(nlohmann::json& json, const Rounded& rounded) {
    json = {{"amount", rounded.amount}, {"ignored", 0}};
}

// Purpose: correct programs whose types write other JSON than they read keep working.
TEST(ParseAs, allows_conversions_and_reordering) {
    EXPECT_EQ(parse_as<Cents>("1.9").value, 190);
    EXPECT_EQ(parse_as<Rounded>(R"({"amount": 1.2, "ignored": 256})").amount, 1);
    EXPECT_EQ(parse_as<std::vector<Rounded>>(R"([{"amount": 1.2}, {"amount": 7}])").size(), 2U);
    EXPECT_EQ(parse_as<Cents>("256").value, 25600);
    EXPECT_EQ(parse_as<std::set<int>>("[257, 1, 1]"), (std::set{1, 257}));
    EXPECT_EQ((parse_as<std::pair<int, float>>("[1, 1.9]")), std::pair(1, 1.9F));
    EXPECT_EQ(parse_as<std::vector<nlohmann::json>>("[1, 1.9]").size(), 2U);
}

TEST(Statements, take_values_of_any_type) {
    const std::optional<int> none;
    const Statement made = sql("…", "text", std::string("more"), 17, true, 2.5, none, nullptr,
                               nlohmann::json{{"a", 1}});
    EXPECT_EQ(made.values,
              (std::vector<std::optional<std::string>>{"text", "more", "17", "true", "2.5",
                                                       std::nullopt, std::nullopt, R"({"a":1})"}));
}

TEST(BranchOrders, have_the_payload_as_json) {
    EXPECT_EQ(branch("wallet", Charge{"ada", 20}).payload, R"({"account":"ada","amount":20})");
}

} // namespace
} // namespace concordat
