// What the consumer needs of a database: a session, the inbox's SQL functions, and the handler.
//
// Threading: one thread. Errors: std::exception, after which the caller closes the store unless
// the record was at fault. All functions after close() in this class need an open store.
#pragma once

#include "participant-sdk/src/inbox/checkpoint.hpp"
#include "participant-sdk/src/inbox/kafka_source.hpp"

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <variant>
#include <vector>

namespace concordat::inbox {

// The answers of concordat_receive().
enum class Verdict : std::uint8_t { fresh, repeat, unknown };

// The offsets of one partition in one transaction.
struct Stretch {
    std::int64_t first = 0;
    std::int64_t last = 0;
    std::string checkpoint;
};
using Stretches = std::map<Partition, Stretch>;

struct Bytes {
    std::string_view value;
};
// An argument of an SQL function: NULL, a number, text or bytes.
using Argument = std::variant<std::monostate, std::int64_t, std::string_view, Bytes>;

struct Maintenance {
    bool has_more = false; // call again after the next poll
    std::string complaint{};
};

class Store {
public:
    Store() = default;
    virtual ~Store() = default;
    Store(const Store&) = delete;
    Store& operator=(const Store&) = delete;

    virtual void open() = 0;
    [[nodiscard]] virtual bool is_open() const = 0;
    virtual void close() noexcept = 0;

    // Throws unless the schema and the privileges are at least those of version 0.9.0.
    virtual void examine() = 0;
    // Takes one short step to expire ids that are older than both Options::keep and `retention`.
    [[nodiscard]] virtual Maintenance maintain(std::optional<std::chrono::days> retention) = 0;
    [[nodiscard]] virtual std::optional<Progress> position(const Partition& partition) = 0;
    // Returns the function's answer, or an empty text for NULL. Outside transact(), the call is a
    // transaction of its own.
    virtual std::string call(const std::string& function,
                             const std::vector<Argument>& arguments) = 0;
    // How many bytes of a record fit into one call.
    [[nodiscard]] virtual std::size_t largest_call() const = 0;

    // Commits unless `work` throws. Only `work` may call the next two functions.
    virtual void transact(const std::function<void()>& work) = 0;
    // Advances the cursors and replaces their checkpoints. Returns a verdict for each arrival.
    [[nodiscard]] virtual std::vector<Verdict> receive(Stretches& stretches,
                                                       std::span<const Arrival> arrivals) = 0;
    [[nodiscard]] virtual std::expected<void, HandlerError> handle(const Record& record) = 0;
    // Whether the last transaction failed for a reason that is not the handler's.
    [[nodiscard]] virtual bool is_to_blame() const noexcept = 0;
};

struct ConsumerFactory {
    // Its argument outlives the store.
    using MakeStore = std::function<std::unique_ptr<Store>(const Options&)>;
    [[nodiscard]] static std::expected<std::unique_ptr<Consumer>, Error>
    create(Options options, const MakeStore& make_store);
};

} // namespace concordat::inbox
