#include "participant-sdk/base/wire/branch_transaction.hpp"
#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/src/outbox/message_checks.hpp"

#include <concordat/outbox.hpp>
#include <concordat/pqxx.hpp>

#include <atomic>
#include <chrono>

namespace concordat::outbox {
namespace {

constexpr std::chrono::milliseconds wake_interval{20};
constexpr const char* commits_alone =
    "publish() got a connection in autocommit mode, so the event would commit alone: begin a "
    "transaction";

// The result may refer to `bytes`.
auto as_binary(std::string_view bytes) {
#if PQXX_VERSION_MAJOR < 7
    return pqxx::binarystring(bytes.data(), bytes.size());
#else
    return pqxx::binary_cast(bytes);
#endif
}

// A null pointer would mean NULL to libpq, so a missing value becomes a literal.
std::string_view or_empty(const std::optional<std::string>& bytes) {
    return bytes ? std::string_view(*bytes) : std::string_view("");
}

// As PostgreSQL reads a bytea.
std::optional<std::string> as_text(const std::optional<std::string>& bytes) {
    if (!bytes) {
        return std::nullopt;
    }
    return "\\x" + wire::to_hex(*bytes);
}

// The application may have sent BEGIN through a nontransaction, so only the server knows.
bool may_have_autocommit(const pqxx::transaction_base& transaction) {
    return dynamic_cast<const pqxx::nontransaction*>(&transaction) != nullptr &&
           transaction.name() != wire::branch_transaction_name;
}

// The two times are equal only in the first statement of a transaction.
bool has_autocommit(pqxx::transaction_base& transaction) {
    return !transaction.exec("SELECT 1 WHERE statement_timestamp() = transaction_timestamp()")
                .empty();
}

} // namespace

std::expected<std::string, PublishError> publish(pqxx::transaction_base& transaction,
                                                 const Message& message) {
    if (auto checked = check(message); !checked) {
        return std::unexpected(checked.error());
    }
    const auto headers = headers_json(message);
    if (!headers) {
        return std::unexpected(headers.error());
    }
    try {
        if (may_have_autocommit(transaction) && has_autocommit(transaction)) {
            return invalid(wire::raise_doubt(wire::Doubt::autocommit, {}, commits_alone));
        }
        // A missing bytea is told by a flag: libpqxx 6 has no optional binary parameter. Text that
        // may hold any character goes as bytes too: its meaning must not depend on client_encoding.
        const pqxx::result result = transaction.exec_params(
            "INSERT INTO concordat_outbox (event_id, topic, key, type, headers, payload) VALUES "
            "(coalesce(nullif($1, '')::uuid, gen_random_uuid()), $2, CASE WHEN $4 THEN $3::bytea "
            "END, convert_from($5::bytea, 'UTF8'), nullif(convert_from($6::bytea, 'UTF8'), "
            "'')::jsonb, "
            "CASE WHEN $8 THEN $7::bytea END) RETURNING event_id",
            message.event_id, message.topic, as_binary(or_empty(message.key)),
            message.key.has_value(), as_binary(message.type), as_binary(or_empty(*headers)),
            as_binary(or_empty(message.payload)), message.payload.has_value());
        return result.at(0).at(0).as<std::string>();
    } catch (const std::exception& error) {
        return std::unexpected(
            PublishError{.kind = PublishError::Kind::database_error, .detail = error.what()});
    }
}

std::expected<Statement, PublishError> statement(const Message& message) {
    return statements({&message, 1}).transform([](auto&& all) { return std::move(all.front()); });
}

std::expected<std::vector<Statement>, PublishError> statements(std::span<const Message> messages) {
    return inserts_for<Statement>(
        messages,
        "INSERT INTO concordat_outbox (event_id, topic, key, type, headers, payload) VALUES ",
        [](Statement& insert, const Message& message, std::optional<std::string> headers) {
            const std::size_t n = insert.values.size();
            insert.sql += fmt::format("(coalesce(${}, gen_random_uuid()), ${}, ${}, ${}, ${}, ${})",
                                      n + 1, n + 2, n + 3, n + 4, n + 5, n + 6);
            auto id = message.event_id.empty() ? std::nullopt : std::optional(message.event_id);
            insert.values.insert(insert.values.end(),
                                 {std::move(id), message.topic, as_text(message.key), message.type,
                                  std::move(headers), as_text(message.payload)});
        });
}

bool wake(PqxxConnection& connection) noexcept {
    static std::atomic<std::chrono::steady_clock::rep> last_wake{0};
    try {
        const auto now = std::chrono::steady_clock::now().time_since_epoch();
        auto last = last_wake.load(std::memory_order_relaxed);
        const auto since = now - std::chrono::steady_clock::duration(last);
        if (since < wake_interval || !last_wake.compare_exchange_strong(last, now.count())) {
            return false;
        }
        pqxx::nontransaction statement(connection);
        statement.exec("NOTIFY concordat_outbox");
        return true;
    } catch (const std::exception&) {
        return false;
    }
}

} // namespace concordat::outbox
