// The inbox on MySQL and MariaDB.

#include "participant-sdk/src/inbox/store.hpp"
#include "participant-sdk/src/inbox/waiting.hpp"
#include "participant-sdk/src/mysql/address.hpp"
#include "participant-sdk/src/mysql/branch_work.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"
#include "participant-sdk/src/store/outdated_schema.hpp"

#include <concordat/mysql_inbox.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <stdexcept>

namespace concordat::inbox {
namespace {

constexpr std::array procedures{
    "concordat_receive",          "concordat_inbox_advance", "concordat_inbox_maintain",
    "concordat_inbox_locate",     "concordat_inbox_fail",    "concordat_inbox_park_record",
    "concordat_inbox_next_retry", "concordat_inbox_health",  "concordat_inbox_trim"};

// Beyond those of MysqlError::may_pass.
constexpr auto faults_of_the_server = std::to_array<unsigned>({
    1021, 1026, 1030, 1114, 1598,       // a disk is full or fails
    1037, 1038, 1041, 1206, 1226, 1637, // no memory, or another limit
    1180, 1412, 3100, 3101,             // a conflict with another transaction or with replication
    1927,                               // ended by an operator
    1036, 1047, 1792, 1836, 1874,       // read-only, or not ready
});

template <class Value>
Value or_throw(std::expected<Value, mysql::SqlError> result) {
    if (!result) {
        throw std::runtime_error(result.error().message);
    }
    return std::move(*result);
}

mysql::Query query_of(const MysqlStatement& statement) {
    auto text = mysql::text_of(statement);
    if (!text) {
        throw std::runtime_error(text.error());
    }
    return {.sql = std::move(text->sql), .is_call = text->verb == "CALL"};
}

MysqlValue bytes_of(std::optional<std::string_view> bytes) {
    return bytes ? MysqlValue(MysqlBytes{std::string(*bytes)}) : MysqlValue(nullptr);
}

MysqlValue unless_empty(std::string_view bytes) {
    return bytes.empty() ? MysqlValue(nullptr) : bytes_of(bytes);
}

MysqlValue value_of(const Argument& argument) {
    if (const auto* const text = std::get_if<std::string_view>(&argument)) {
        return bytes_of(*text);
    }
    if (const auto* const bytes = std::get_if<Bytes>(&argument)) {
        return bytes_of(bytes->value);
    }
    const auto* const number = std::get_if<std::int64_t>(&argument);
    return number != nullptr ? MysqlValue(*number) : MysqlValue(nullptr);
}

std::string answer_in(const MysqlResult& result) {
    return result.rows.at(0).at(0).value_or("");
}

class MysqlStore final : public Store {
public:
    MysqlStore(const Options& options, MysqlOptions database, MysqlHandler handler)
        : options_(options), database_(std::move(database)), handler_(std::move(handler)) {}

    void open() override { session_ = or_throw(mysql::Session::open(database_)); }
    [[nodiscard]] bool is_open() const override { return session_ && !session_->was_closed(); }
    void close() noexcept override { session_.reset(); }

    void examine() override {
        if (!read_revisions()) {
            const auto made = database_.make_tables ? complete_mysql_schema(database_)
                                                    : std::expected<void, MysqlError>();
            if (!read_revisions()) {
                const bool has_none =
                    or_throw(session_->revision_of("concordat_inbox_maintain")) == 0;
                throw std::runtime_error(
                    (has_none ? "the procedures of the inbox are missing, or the user lacks "
                                "EXECUTE: run `concordat schema apply --database URL`"
                              : store::outdated_schema()) +
                    (made ? "" : " (" + made.error().detail + ")"));
            }
        }
        if (!may_use_state()) {
            throw std::runtime_error(store::outdated_schema());
        }
    }

    // The procedure has no slices, so it runs on a second connection, for one replica at a time.
    Maintenance maintain(std::optional<std::chrono::days> retention) override {
        const std::int64_t stored = retention ? retention->count() : 0;
        const mysql::Query expire =
            call_of("concordat_inbox_maintain", {std::max(keep_days(), stored)});
        const auto now = std::chrono::steady_clock::now();
        if (!maintainer_) {
            auto session = or_throw(mysql::Session::open(database_));
            const auto turn = or_throw(session->ask(
                {{"SELECT GET_LOCK(SHA2(CONCAT('concordat inbox ', DATABASE()), 224), 0)"}}));
            if (answer_in(turn.front()) != "1") {
                return {};
            }
            session->post(expire);
            maintainer_ = std::move(session);
            maintenance_deadline_ = now + std::chrono::hours(1);
        }
        const auto answer = maintainer_->collect(expire);
        if (!answer && now < maintenance_deadline_) {
            return {.has_more = true};
        }
        maintainer_.reset();
        if (!answer) {
            return {.complaint = "the server has not answered for an hour"};
        }
        if (answer->has_value() || answer->error().code == mysql::code::table_denied) {
            return {};
        }
        return {.complaint = answer->error().message};
    }

    std::optional<Progress> position(const Partition& partition) override {
        const auto found =
            send({query_of({"SELECT newest_ms, next_offset FROM concordat_inbox_position WHERE "
                            "consumer = ? AND topic = ? AND part = ?",
                            {consumer(), partition.first, partition.second}})});
        if (found.front().rows.empty()) {
            return std::nullopt;
        }
        const auto& row = found.front().rows.front();
        return Progress{.newest_ms = static_cast<std::int64_t>(mysql::number_in(row[0])),
                        .next_offset = static_cast<std::int64_t>(mysql::number_in(row[1]))};
    }

    std::string call(const std::string& function, const std::vector<Argument>& arguments) override {
        std::vector<MysqlValue> values;
        std::ranges::transform(arguments, std::back_inserter(values), value_of);
        const mysql::Query query = call_of(function, std::move(values));
        return answer_in(transaction_ != nullptr
                             ? send({query}).at(0)
                             : send({{"START TRANSACTION"}, query, {"COMMIT"}}).at(1));
    }

    // Bytes travel as two hexadecimal digits each.
    [[nodiscard]] std::size_t largest_call() const override {
        constexpr std::size_t other_arguments = 2048;
        return (std::max<std::size_t>(session_->largest_query(), other_arguments) -
                other_arguments) /
               2;
    }

    void transact(const std::function<void()>& work) override {
        send({{"START TRANSACTION"}});
        bool is_put_off = false; // run_transaction() keeps only the text of an exception
        const auto lend = [&](MysqlTransaction& transaction) {
            transaction_ = &transaction;
            try {
                work();
            } catch (const std::exception& thrown) {
                is_put_off = asks_to_wait(thrown);
                throw;
            }
        };
        const auto done = mysql::run_transaction(*session_, lend, {});
        transaction_ = nullptr;
        if (!done) {
            is_to_blame_ = is_put_off || mysql::public_error(done.error()).may_pass ||
                           std::ranges::count(faults_of_the_server, done.error().code) > 0;
            throw std::runtime_error(done.error().message);
        }
    }

    std::vector<Verdict> receive(Stretches& stretches, std::span<const Arrival> arrivals) override {
        mysql::Queries queries;
        for (const auto& [partition, stretch] : stretches) {
            queries.push_back(call_of("concordat_inbox_advance",
                                      {consumer(), partition.first, partition.second, stretch.first,
                                       stretch.last, stretch.checkpoint}));
        }
        for (const Arrival& one : arrivals) {
            queries.push_back(
                call_of("concordat_receive",
                        {consumer(), one.partition.first, one.partition.second, one.offset,
                         one.time_ms, unless_empty(one.id), unless_empty(one.source),
                         one.created_ms > 0 ? one.created_ms : one.time_ms, keep_days(),
                         unless_empty(one.origin.topic), one.origin.partition, one.origin.offset,
                         one.origin.time_ms, unless_empty(one.legacy_id), nullptr}));
        }
        const std::vector<MysqlResult> answers = send(queries);
        auto answer = answers.begin();
        for (auto& [partition, stretch] : stretches) {
            stretch.checkpoint = answer_in(*answer++);
        }
        std::vector<Verdict> verdicts;
        for (; answer != answers.end(); ++answer) {
            verdicts.push_back(static_cast<Verdict>(std::stoi(answer_in(*answer))));
        }
        return verdicts;
    }

    std::expected<void, HandlerError> handle(const Record& record) override {
        return handler_(*transaction_, record);
    }

    [[nodiscard]] bool is_to_blame() const noexcept override { return is_to_blame_; }

private:
    [[nodiscard]] MysqlValue consumer() const { return bytes_of(options_.consumer); }
    [[nodiscard]] std::int64_t keep_days() const {
        return std::chrono::ceil<std::chrono::days>(options_.keep).count();
    }

    std::vector<MysqlResult> send(const mysql::Queries& queries) {
        return or_throw(session_->send(queries));
    }

    // The statements change nothing, but need the privileges.
    bool may_use_state() {
        const auto tried = session_->ask({{"DELETE FROM concordat_inbox_state WHERE FALSE"},
                                          {"DELETE FROM concordat_inbox_retry WHERE FALSE"},
                                          {"SELECT 1 FROM concordat_inbox_retention"}});
        if (!tried && !mysql::lacks_table(tried.error())) {
            throw std::runtime_error(tried.error().message);
        }
        return tried.has_value();
    }

    // Returns whether the database has migration 000025, whose last procedure is concordat_facts.
    // The name of each procedure ends with its revision.
    bool read_revisions() {
        const auto exists = [this](const char* name) {
            revisions_[name] = or_throw(session_->revision_of(name));
            return revisions_[name] > 0;
        };
        constexpr std::uint64_t needed = 25;
        return or_throw(session_->revision_of("concordat_facts", needed)) >= needed &&
               std::ranges::all_of(procedures, exists);
    }

    [[nodiscard]] mysql::Query call_of(const std::string& name,
                                       std::vector<MysqlValue> values) const {
        std::string sql = fmt::format("CALL {}_{}(", name, revisions_.at(name));
        for (std::size_t i = 0; i < values.size(); ++i) {
            sql += i == 0 ? "?" : ", ?";
        }
        return query_of({sql + ")", std::move(values)});
    }

    const Options& options_;
    const MysqlOptions database_;
    const MysqlHandler handler_;
    std::unique_ptr<mysql::Session> session_;
    std::unique_ptr<mysql::Session> maintainer_; // while maintenance runs
    std::chrono::steady_clock::time_point maintenance_deadline_;
    std::map<std::string, std::uint64_t> revisions_;
    MysqlTransaction* transaction_ = nullptr; // during transact()
    bool is_to_blame_ = false;
};

} // namespace

std::expected<std::unique_ptr<Consumer>, Error>
create_on_mysql(Options options, MysqlOptions database, MysqlHandler handler) {
    if (const auto address = mysql::parse_addresses(database.url); !address) {
        return std::unexpected(Error{.detail = address.error()});
    }
    if (!handler) {
        return std::unexpected(Error{.detail = "a handler is needed"});
    }
    return ConsumerFactory::create(std::move(options), [&](const Options& kept) {
        return std::make_unique<MysqlStore>(kept, std::move(database), std::move(handler));
    });
}

} // namespace concordat::inbox
