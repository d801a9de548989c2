// The SDK's view of the modelled server: a Connection that takes time, breaks, and dies with its
// process.

#include "tests/simulation/modelled_postgres.hpp"

#include <charconv>
#include <utility>

namespace concordat::simulation {
namespace {

using postgres::Commands;
using postgres::SqlDone;
using postgres::SqlError;
using postgres::SqlResult;

SqlError lost(std::string message) {
    return {{}, std::move(message), true};
}

// The commands as text, with literals in place of the values.
std::string sql_of(const Commands& commands) {
    std::string text;
    for (const postgres::Command& command : commands) {
        std::string_view rest = command.sql;
        while (!command.values.empty()) {
            const std::size_t sign = rest.find('$');
            if (sign == std::string_view::npos) {
                break;
            }
            text += rest.substr(0, sign);
            rest.remove_prefix(sign + 1);
            std::size_t number = 0;
            const auto digits = std::from_chars(rest.data(), rest.data() + rest.size(), number);
            rest.remove_prefix(static_cast<std::size_t>(digits.ptr - rest.data()));
            const auto& value = command.values.at(number - 1);
            text += value ? postgres::quoted_literal(*value) : "NULL";
        }
        text += rest;
        text += "; ";
    }
    return text;
}

class ModelledSession final : public postgres::Connection {
public:
    ModelledSession(ModelledPostgres& database, Fibers& fibers, Timeline& timeline,
                    DatabaseObserver& observer, ModelledPostgres::BackendPtr backend)
        : database_(database),
          fibers_(fibers),
          timeline_(timeline),
          observer_(observer),
          backend_(std::move(backend)) {}

    ~ModelledSession() override { database_.hang_up(backend_); }

    SqlResult run(const std::string& statements) override {
        if (!is_usable()) {
            return broken("the connection is lost");
        }
        fibers_.sleep(timeline_.pick(2));
        if (observer_.goes_wrong(Fault::database_connection_lost, 2)) {
            return broken("connection reset by peer");
        }
        const bool is_cut = observer_.goes_wrong(Fault::database_answer_lost, 3);
        if (is_cut) {
            backend_->has_client = false; // it carries on, and nobody will hear of it
        }
        auto answer = send_opening();
        for (const postgres::Queued& one : std::exchange(queue_, {})) {
            answer = answer && *answer ? send(one) : std::move(answer);
        }
        if (answer && *answer) {
            answer = database_.round_trip(*backend_, statements);
        }
        is_in_transaction_ = backend_->transaction != nullptr;
        stand_still();
        if (!answer || is_cut || !is_usable()) {
            return broken("server closed the connection unexpectedly");
        }
        return std::move(*answer);
    }

    SqlDone execute(Commands commands) override {
        auto answer = run(sql_of(commands));
        if (!answer) {
            if (!has_opened_) {
                answer.error().source = SqlError::Source::opening;
            }
            return std::unexpected(std::move(answer.error()));
        }
        for (std::size_t at = 0; at < commands.size(); ++at) {
            if (commands[at].result != nullptr) {
                *commands[at].result = std::move(answer->at(at));
            }
        }
        return {};
    }

    void begin(Commands opening) override {
        opening_ = std::move(opening);
        has_opened_ = false;
    }

    SqlDone begin_and_read(Commands opening) override {
        // The model has no planner.
        std::erase_if(opening,
                      [](const auto& one) { return one.sql.starts_with("SET LOCAL enable_"); });
        SqlDone done = execute(std::move(opening));
        if (!done) {
            done.error().source = SqlError::Source::opening;
        }
        return done;
    }

    void queue(postgres::Command statement, std::optional<std::string> refusal) override {
        queue_.push_back({std::move(statement), std::move(refusal)});
    }

    std::optional<postgres::Queue> take_queue(std::size_t /*most*/) override {
        if (opening_.empty()) {
            return std::nullopt;
        }
        opening_.clear();
        has_opened_ = true;
        return std::exchange(queue_, {});
    }

    std::optional<postgres::Command> examine(const postgres::Command& /*statement*/) override {
        return timeline_.chance(20)
                   ? std::nullopt
                   : std::optional(postgres::Command{"SELECT 'no table has changed'"});
    }

    void forget_examinations() override {}

    // The statements that renew the session change nothing here, but time passes between them.
    SqlDone end(postgres::Ending ending) override {
        Commands commands = std::move(ending.undo);
        append(commands, Commands(ending.prepares() ? 3 : 5, {"RESET ALL"}));
        append(commands, std::move(ending.records));
        commands.push_back(std::move(ending.last));
        SqlDone done = execute(std::move(commands));
        if (!done && done.error().source != SqlError::Source::refusal) {
            done.error().source =
                has_opened_ ? SqlError::Source::ending : SqlError::Source::opening;
        }
        return done;
    }

    SqlDone roll_back() override {
        queue_.clear();
        if (!opening_.empty()) {
            static_cast<void>(run({}));
        }
        if (!has_opened_) {
            return std::unexpected(SqlError{{}, "not opened", false, SqlError::Source::opening});
        }
        return reset() ? SqlDone() : std::unexpected(lost("the connection to the database broke"));
    }

    bool reset() override {
        if (!is_usable()) {
            return false;
        }
        opening_.clear();
        queue_.clear();
        has_opened_ = true;
        return !is_in_transaction_ || run("ROLLBACK").has_value();
    }

    bool is_usable() const override {
        return !is_broken_ && !backend_->client->is_dead && !fibers_.is_draining();
    }

    bool is_in_transaction() const override {
        return is_usable() &&
               (!opening_.empty() || (backend_->transaction && !backend_->transaction->has_failed));
    }

private:
    // In the same round trip as what follows.
    std::optional<SqlResult> send_opening() {
        if (opening_.empty()) {
            return has_opened_ ? SqlResult{}
                               : std::unexpected(SqlError{{}, "what had to come first has failed"});
        }
        auto answer = database_.round_trip(*backend_, sql_of(std::exchange(opening_, {})));
        has_opened_ = answer && *answer;
        return answer;
    }

    // In the same round trip too.
    std::optional<SqlResult> send(const postgres::Queued& one) {
        auto answer = database_.round_trip(*backend_, one.command.sql);
        if (answer && *answer && one.refusal && (*answer)->front().affected() == 0) {
            return std::unexpected(SqlError{{}, *one.refusal, false, SqlError::Source::refusal});
        }
        if (answer && *answer && one.command.result != nullptr) {
            *one.command.result = std::move((*answer)->front());
        }
        return answer;
    }

    SqlResult broken(std::string message) {
        if (!std::exchange(is_broken_, true)) {
            database_.hang_up(backend_);
        }
        return std::unexpected(lost(std::move(message)));
    }

    // A process that is stopped hears nothing, however long ago the server has answered.
    void stand_still() {
        while (timeline_.now() < backend_->client->paused_until && !fibers_.is_draining()) {
            fibers_.sleep(backend_->client->paused_until - timeline_.now());
        }
    }

    ModelledPostgres& database_;
    Fibers& fibers_;
    Timeline& timeline_;
    DatabaseObserver& observer_;
    const ModelledPostgres::BackendPtr backend_;
    bool is_in_transaction_ = false; ///< as the server's last answer said
    bool is_broken_ = false;
    Commands opening_;
    postgres::Queue queue_;
    bool has_opened_ = true;
};

} // namespace

postgres::SessionFactory modelled_sessions(ModelledPostgres& database, Fibers& fibers,
                                           Timeline& timeline, DatabaseObserver& observer,
                                           std::shared_ptr<ClientProcess> process) {
    return [&, process = std::move(
                   process)]() -> std::expected<std::unique_ptr<postgres::Connection>, SqlError> {
        fibers.sleep(timeline.pick(3));
        if (process->is_dead || fibers.is_draining()) {
            return std::unexpected(lost("the process is gone"));
        }
        auto backend = database.connect(process);
        if (!backend) {
            return std::unexpected(lost("connection refused"));
        }
        return std::make_unique<ModelledSession>(database, fibers, timeline, observer,
                                                 std::move(backend));
    };
}

} // namespace concordat::simulation
