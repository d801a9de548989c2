// Runs generated handlers through the SDK, in every kind of transaction, and statement by statement
// on a bare connection. Both must commit the same rows, or both nothing. The SDK may refuse more
// only if a queued statement fails, and the handler meanwhile sets a savepoint or throws. A handler
// that catches its own exception queues a ROLLBACK TO, which the server then skips.
//
//   differential URL SEED ROUNDS [POOLER]
//
// A round has new tables and sessions, one isolation level, and 200 handlers with schema changes in
// between. Its seed is SEED plus its number. The program prints the first difference and exits with
// 1, or prints its counts as JSON. With the URL of a pooler, the SDK's work goes through that.
//
// Without a pooler, as many rounds then run steps in batches, while obstacles to shared commits
// come and go. The bare connection commits each step alone, in the order in which the SDK has.

#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/postgres/local_database.hpp"
#include "participant-sdk/src/store/joined_work.hpp"
#include "participant-sdk/src/store/shared_commits.hpp"
#include "tests/integration/postgres/programs/generated_handlers.hpp"
#include "tests/integration/postgres/programs/obstacles.hpp"

#include <concordat/log.hpp>

#include <libpq-fe.h>

#include <iostream>
#include <map>
#include <ranges>

namespace {

using namespace concordat;
using generated::Step;
using generated::Steps;

struct OwnError : std::runtime_error {
    using std::runtime_error::runtime_error;
};

/// What a branch offers, on libpq alone. Each statement runs at once, and throws its own error.
class PlainBranch {
public:
    explicit PlainBranch(const std::string& url) : connection_(PQconnectdb(url.c_str()), PQfinish) {
        script("SET client_min_messages = error; SET extra_float_digits = 1");
    }

    StatementResult run(const Statement& statement) {
        std::vector<const char*> values;
        values.reserve(statement.values.size());
        for (const auto& value : statement.values) {
            values.push_back(value ? value->c_str() : nullptr);
        }
        return checked(PQexecParams(connection_.get(), statement.sql.c_str(),
                                    static_cast<int>(values.size()), nullptr, values.data(),
                                    nullptr, nullptr, 0));
    }
    StatementResult script(const std::string& text) {
        return checked(PQexec(connection_.get(), text.c_str()));
    }
    std::string cell(const std::string& text) { return script(text).rows.at(0).at(0).value_or(""); }
    void add(const Statement& statement) { run(statement); }
    void require(const Statement& statement, const std::string& reason) {
        if (run(statement).affected_rows == 0) {
            is_refused = true;
            throw std::runtime_error(reason);
        }
    }
    void savepoint(const std::function<void()>& work) {
        script("SAVEPOINT scope");
        try {
            work();
            script("RELEASE scope");
        } catch (...) {
            script("ROLLBACK TO scope; RELEASE scope");
            throw;
        }
    }

    bool is_refused = false;      ///< by require(), which no savepoint takes back
    bool skips_savepoint = false; ///< the SDK would have had its command in the queue

private:
    static StatementResult checked(PGresult* raw) {
        const postgres::Rows rows(raw);
        if (PQresultStatus(raw) == PGRES_FATAL_ERROR) {
            throw pqxx::sql_error(PQresultErrorMessage(raw), "",
                                  PQresultErrorField(raw, PG_DIAG_SQLSTATE));
        }
        StatementResult result{.affected_rows = rows.affected()};
        if (rows.size() > 0 && rows.columns() > 0) {
            result.rows = {{std::string(rows.text(0, 0))}};
        }
        return result;
    }

    std::unique_ptr<PGconn, decltype(&PQfinish)> connection_;
};

// ------------------------------------------------------------------------------------- the handler

void through_libpqxx(PlainBranch& branch, const Statement& statement) {
    branch.run(statement);
}

void through_libpqxx(const PostgresBranch& branch, const Statement& statement) {
    pqxx::transaction_base& transaction = branch.transaction();
    std::string text = statement.sql;
    for (std::size_t at = 0; at < statement.values.size(); ++at) {
        text.replace(text.find(fmt::format("${}", at + 1)), 2,
                     transaction.quote(statement.values[at].value_or("")));
    }
    transaction.exec(text);
}

template <class Branch>
void play(Branch& branch, const Steps& steps, bool queues = true);

// Returns whether the step has caught an exception.
bool catches(const Step& step, const std::function<void()>& body) {
    try {
        body();
        return false;
    } catch (const pqxx::sql_error& error) {
        if (step.catches == Step::Catches::duplicates && error.sqlstate() != "23505") {
            throw;
        }
    } catch (const std::exception&) {
        if (step.catches != Step::Catches::everything) {
            throw;
        }
    }
    return true;
}

template <class Branch>
void play_by_hand(Branch& branch, const Step& step, bool queues) {
    if (!step.is_set_in_the_body) {
        branch.add({"SAVEPOINT " + step.name});
    }
    const bool has_failed = catches(step, [&] {
        if (step.is_set_in_the_body) {
            static_cast<void>(branch.run({"SAVEPOINT " + step.name}));
        }
        play(branch, step.body, queues);
        if (step.release == Step::Release::in_the_body) {
            static_cast<void>(branch.run({"RELEASE " + step.name}));
        }
    });
    if (has_failed) {
        branch.add({"ROLLBACK TO " + step.name});
    }
    if (step.release == Step::Release::afterwards) {
        branch.add({"RELEASE " + step.name});
    }
}

template <class Branch>
void play(Branch& branch, const Step& step, bool queues) {
    const auto& [statement, then] = std::same_as<Branch, PlainBranch> ? step.plain : step.sdk;
    switch (step.kind) {
    case Step::Kind::add:
        return branch.add(statement);
    case Step::Kind::require:
        return branch.require(statement, "no row");
    case Step::Kind::run:
        if (const StatementResult result = branch.run(statement); then) {
            static_cast<void>(branch.run(then(result)));
        }
        return;
    case Step::Kind::libpqxx:
        return through_libpqxx(branch, statement);
    case Step::Kind::swallow:
        static_cast<void>(branch.run({"SELECT"})); // so that it swallows no error of the queue
        catches({.catches = Step::Catches::sql_errors},
                [&, &one = statement] { static_cast<void>(branch.run(one)); });
        return static_cast<void>(branch.run({"SELECT"}));
    case Step::Kind::raise:
        throw OwnError("told to");
    case Step::Kind::by_hand:
        return play_by_hand(branch, step, queues);
    case Step::Kind::savepoint:
        catches(step, [&] { branch.savepoint([&] { play(branch, step.body, false); }); });
        return;
    }
}

// `queues` is false inside savepoint(), where the SDK sends each statement at once.
template <class Branch>
void play(Branch& branch, const Steps& steps, bool queues) {
    for (auto step = steps.begin(); step != steps.end(); ++step) {
        try {
            play(branch, *step, queues);
        } catch (const pqxx::sql_error&) {
            if constexpr (std::same_as<Branch, PlainBranch>) {
                const auto next =
                    std::find_if_not(step, steps.end(), std::mem_fn(&Step::is_queued));
                branch.skips_savepoint |= queues && next != step && next != steps.end() &&
                                          (next->kind == Step::Kind::raise || !next->body.empty());
            }
            throw;
        }
    }
}

// Returns the rows that the handler would commit. With `commits`, it does so if the SDK would.
std::optional<std::string> play_plainly(PlainBranch& branch, const Steps& steps,
                                        Isolation isolation, bool commits = false) {
    constexpr std::array levels{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"};
    branch.is_refused = branch.skips_savepoint = false;
    branch.script(std::string("BEGIN ISOLATION LEVEL ") + levels.at(std::to_underlying(isolation)));
    std::optional<std::string> rows;
    catches({.catches = Step::Catches::everything}, [&] {
        play(branch, steps);
        rows = branch.cell("SET CONSTRAINTS ALL IMMEDIATE; SELECT all_rows()");
    });
    commits = commits && rows && !branch.is_refused && !branch.skips_savepoint;
    branch.script(commits ? "COMMIT" : "ROLLBACK");
    branch.script("DISCARD SEQUENCES; DISCARD TEMP; SELECT pg_advisory_unlock_all()");
    return branch.is_refused ? std::nullopt : rows;
}

// ------------------------------------------------------------------------ the kinds of transaction

template <class Result>
auto opened(Result result) {
    return result ? *std::move(result) : throw std::runtime_error(result.error().detail);
}

/// Each kind runs `steps`, and returns whether it has committed them.
class Sdk {
public:
    Sdk(const PostgresOptions& options, const Steps& steps)
        : work_([&steps](PostgresBranch& branch) {
              play(branch, steps);
              return vote_yes();
          }),
          prepared_(opened(PostgresResource::open(options, work_, work_))),
          reserving_(opened(ReservationResource::open(
              options, {.reserve = work_, .confirm = nothing, .release = nothing}))),
          confirming_(opened(ReservationResource::open(
              options, {.reserve = [](PostgresBranch&) { return vote_yes(); },
                        .confirm = work_,
                        .release = nothing}))),
          joined_(dynamic_cast<store::Joinable&>(*prepared_).open_for_joining("test", 2)),
          local_(options, 2) {}

    std::map<std::string, std::function<bool()>> kinds() {
        const std::string undo = R"({"compensates":"step","branch":0,"payload":1,"result":null})";
        return {{"two phases", [this] { return in_two_phases(*prepared_); }},
                {"reservation", [this] { return in_two_phases(*reserving_); }},
                {"confirmation", [this] { return in_two_phases(*confirming_); }},
                {"single branch", [this] { return at_once({.key = {Xid::random(), 0}}); }},
                {"step", [this] { return at_once({.key = {Xid::random(), 0}, .is_step = true}); }},
                {"undo",
                 [this, undo] {
                     return at_once({.key = {Xid::random(), wire::first_undo_branch},
                                     .payload = undo,
                                     .is_step = true});
                 }},
                {"joined", [this] { return joined(); }},
                {"local", [this] { return local_.transaction(work_).has_value(); }}};
    }

private:
    static void nothing(PostgresBranch& /*branch*/) {}

    static bool in_two_phases(Resource& resource) {
        const PrepareOrder order{.key = {Xid::random(), 0}};
        const auto voted = resource.prepare(order);
        return voted && voted->vote == Vote::yes && resource.commit(order.key);
    }

    bool at_once(const PrepareOrder& order) {
        const auto done = prepared_->commit_one_phase(order);
        return done && done->outcome == Outcome::committed;
    }

    bool joined() {
        const BranchKey key{Xid::random(), 0};
        const auto part = opened(joined_->begin(key.xid, store::JoinAccess::write));
        bool has_worked = false;
        catches({.catches = Step::Catches::everything}, [&] {
            has_worked = part->run([this](store::AnyBranch branch) {
                                 work_(*std::get<PostgresBranch*>(branch));
                                 return store::PartResult();
                             })
                             .has_value();
        });
        return has_worked && part->finish() && part->prepare(key.branch) && prepared_->commit(key);
    }

    const PostgresWork work_;
    const std::shared_ptr<Resource> prepared_;
    const std::shared_ptr<Resource> reserving_;
    const std::shared_ptr<Resource> confirming_;
    const std::unique_ptr<store::JoinedDatabase> joined_;
    postgres::LocalDatabase local_;
};

using Counts = std::map<std::string, int>;

void play_round(PostgresOptions options, std::uint64_t seed, PlainBranch& plain, Counts& counts) {
    generated::Generator generator(seed);
    const auto isolation = static_cast<Isolation>(generator.below(3));
    plain.script(generated::tables);
    plain.script("TRUNCATE concordat_branch, concordat_outcome");
    const std::string untouched = plain.cell("SELECT all_rows()");
    Steps steps;
    options.isolation = isolation;
    Sdk sdk(options, steps);
    for (int number = 0; number < 200; ++number) {
        if (generator.below(40) == 0) {
            const auto& changes = generated::schema_changes;
            plain.script(changes.at(static_cast<std::size_t>(generator.below(changes.size()))));
        }
        steps = generator.handler();
        const auto rows = play_plainly(plain, steps, isolation);
        const bool commits = rows && !plain.skips_savepoint;
        ++counts[commits ? "committed" : rows ? "refused by the SDK alone" : "refused"];
        const std::string expected = commits ? rows.value_or("") : untouched;
        for (const auto& [kind, run] : sdk.kinds()) {
            const bool has_committed = run();
            const std::string found =
                plain.cell(has_committed ? "SELECT take_tables()" : "SELECT all_rows()");
            if (has_committed != commits || found != expected) {
                throw std::runtime_error(fmt::format(
                    "handler {} of seed {}, as {}:\n{}expected: {}, {}\nfound:    {}, {}", number,
                    seed, kind, describe(steps), commits ? "committed" : "refused", expected,
                    has_committed ? "committed" : "refused", found));
            }
        }
    }
}

// ------------------------------------------------------------------------------- steps in batches

/// The payload of a step is the index of its handler.
class Batches {
public:
    Batches(const PostgresOptions& options, PlainBranch& plain)
        : plain_(plain),
          resource_(opened(PostgresResource::open(options, [this](PostgresBranch& branch) {
              const std::size_t index = std::stoul(std::string(branch.payload()));
              ++runs_.at(index);
              play(branch, handlers_.at(index));
              return vote_yes();
          }))) {}

    /// Returns for each handler whether it has shared a commit. Throws at a difference.
    std::vector<bool> compare(std::vector<Steps> handlers) {
        handlers_ = std::move(handlers);
        runs_.assign(handlers_.size(), 0);
        const auto ended = play_through_sdk();
        const std::string found = plain_.cell("SELECT take_tables() || take_visits()");
        std::vector<bool> has_shared(handlers_.size());
        std::string story;
        bool differs = false;
        for (const auto& step : ended) {
            const std::size_t index = std::stoul(step->order.payload);
            const bool has_committed =
                step->end && *step->end && (*step->end)->outcome == Outcome::committed;
            const bool commits =
                play_plainly(plain_, handlers_[index], Isolation::read_committed, true) &&
                !plain_.skips_savepoint;
            differs |= has_committed != commits || (step->has_shared && runs_[index] != 1);
            has_shared[index] = step->has_shared;
            story +=
                fmt::format("committed {}, expected {}, shared {}, runs {}:\n{}", has_committed,
                            commits, step->has_shared, runs_[index], describe(handlers_[index]));
        }
        if (const std::string expected = plain_.cell("SELECT take_tables() || take_visits()");
            differs || found != expected) {
            throw std::runtime_error(
                fmt::format("{}expected: {}\nfound:    {}", story, expected, found));
        }
        return has_shared;
    }

private:
    using Begun = std::vector<std::unique_ptr<store::BegunStep>>;

    // Returns the steps in the order of their ends.
    Begun play_through_sdk() {
        store::SharedCommits& sharing =
            *dynamic_cast<store::HasSharedCommits&>(*resource_).shared_commits();
        Begun steps;
        for (std::size_t index = 0; index < handlers_.size(); ++index) {
            steps.push_back(sharing.begin_step(
                {.key = {Xid::random(), 0}, .payload = std::to_string(index), .is_step = true}));
        }
        const auto has_ended = [](const auto& step) { return step->end.has_value(); };
        std::vector<store::BegunStep*> waiting;
        for (const auto& step : std::ranges::stable_partition(steps, has_ended)) {
            waiting.push_back(step.get());
        }
        static_cast<void>(sharing.commit_together(waiting));
        for (const auto& step : std::ranges::stable_partition(steps, has_ended)) {
            sharing.commit_alone(*step);
        }
        return steps;
    }

    PlainBranch& plain_;
    std::vector<Steps> handlers_;
    std::vector<int> runs_;
    const std::shared_ptr<Resource> resource_;
};

Steps adding(const Statement& statement) {
    return {{.kind = Step::Kind::add, .sdk = {statement}, .plain = {statement}}};
}

void play_batches(const PostgresOptions& options, std::uint64_t seed, PlainBranch& plain,
                  Counts& counts) {
    generated::Generator generator(seed);
    plain.script(generated::tables);
    plain.script(generated::tables_for_groups);
    Batches batches(options, plain);
    for (int number = 0; const generated::Obstacle& obstacle : generated::obstacles()) {
        // A session remembers an obstacle for a while, by the statement's text.
        const Statement statement{fmt::format("{} -- {}", obstacle.statement, ++number),
                                  obstacle.values};
        const auto is_shared = [&] {
            std::vector<Steps> handlers{adding({"SELECT nextval('number')"})};
            handlers.resize(4, adding(statement));
            while (handlers.size() < 9) {
                handlers.push_back(generator.below(5) == 0 ? generator.handler()
                                                           : generator.queueing_handler());
            }
            const std::vector<bool> has_shared = batches.compare(std::move(handlers));
            counts["steps in batches"] += static_cast<int>(has_shared.size());
            counts["steps that shared a commit"] +=
                static_cast<int>(std::ranges::count(has_shared, true));
            return has_shared[1] || has_shared[2] || has_shared[3];
        };
        for (int left = 100; obstacle.is_shared_before && !is_shared();) {
            if (--left == 0) {
                throw std::runtime_error("never shared: " + statement.sql);
            }
        }
        plain.script(obstacle.comes);
        // Only currval() and lastval() are meant to fail.
        if (!play_plainly(plain, adding(statement), Isolation::read_committed) &&
            !statement.sql.contains("val(")) {
            throw std::runtime_error("it fails by itself: " + statement.sql);
        }
        if (std::ranges::any_of(std::views::iota(0, 3), [&](int) { return is_shared(); })) {
            throw std::runtime_error(
                fmt::format("shared: {}\nafter: {}", statement.sql, obstacle.comes));
        }
        plain.script(obstacle.goes);
        if (const auto& changes = generated::schema_changes; generator.below(4) == 0) {
            plain.script(changes.at(static_cast<std::size_t>(generator.below(changes.size()))));
        }
    }
}

} // namespace

int main(int argc, char** argv) try {
    const std::vector<std::string> arguments(argv + 1, argv + argc);
    const std::string& url = arguments.at(0);
    log_to([](const LogLine&) {});
    if (const auto made = complete_participant_schema(url); !made) {
        throw std::runtime_error(made.error().detail);
    }
    PlainBranch plain(url);
    Counts counts;
    for (std::uint64_t round = 0; round < std::stoull(arguments.at(2)); ++round) {
        play_round({.url = arguments.size() > 3 ? arguments[3] : url},
                   std::stoull(arguments.at(1)) + round, plain, counts);
    }
    for (std::uint64_t round = 0; arguments.size() == 3 && round < std::stoull(arguments[2]);
         ++round) {
        play_batches({.url = url}, std::stoull(arguments[1]) + round, plain, counts);
    }
    std::cout << nlohmann::json(counts) << '\n';
    return 0;
} catch (const std::exception& error) {
    std::cout << error.what() << '\n';
    return 1;
}
