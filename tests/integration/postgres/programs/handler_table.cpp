// Handlers as people write them, for test_handler_table.py, which has the expected results.
//
// With the flags of a Service it serves them, and the payload is a handler's name. POST /query
// gives its body to Service::query(), and POST /local runs a handler in a local transaction.
// `handler_table test URL TIMES` runs each in a TemporaryDatabase instead, and prints what
// happened. `handler_table tenants URL` does so for a handler under row-level security.

#include <concordat/call_headers.hpp>
#include <concordat/log.hpp>
#include <concordat/outbox.hpp>
#include <concordat/service.hpp>
#include <concordat/testing.hpp>
#include <concordat/typed_rows.hpp>

#include <cstdlib>
#include <iostream>
#include <map>

namespace {

using Branch = concordat::PostgresBranch;
using concordat::sql;
using Json = nlohmann::json;
using Handlers = std::map<std::string, std::function<void(Branch&)>>;

constexpr const char* tables = R"(
    CREATE TABLE note (text text);
    CREATE TABLE stock (sku text PRIMARY KEY, quantity bigint CHECK (quantity >= 0));
    CREATE TABLE line (sku text REFERENCES stock DEFERRABLE INITIALLY DEFERRED);
    CREATE TABLE audited (sku text);
    CREATE RULE audit AS ON INSERT TO audited DO ALSO INSERT INTO note VALUES ('a');
    CREATE SEQUENCE numbers;
    CREATE PROCEDURE take() LANGUAGE sql AS 'UPDATE stock SET quantity = quantity';
    CREATE SCHEMA tenant;
    CREATE VIEW tenant.memo AS TABLE note;
    INSERT INTO stock VALUES ('lamp', 1000000), ('desk', 0))";
constexpr const char* note = "INSERT INTO note VALUES ($1)";
constexpr const char* duplicate = "INSERT INTO stock VALUES ('lamp', 1)";
constexpr const char* take =
    "UPDATE stock SET quantity = quantity - 1 WHERE sku = $1 AND quantity > 0";
constexpr const char* no_text = nullptr;

void run(const Branch& branch, const concordat::Statement& statement) {
    static_cast<void>(branch.run(statement));
}

template <class Error>
bool throws(const std::function<void()>& act) {
    try {
        act();
        return false;
    } catch (const Error&) {
        return true;
    }
}

// Each form takes a lamp, and under a second name a desk, which is sold out.
Handlers with_require() {
    const std::string update = take;
    const std::map<std::string, std::string> forms{
        {"plain", update},
        {"semicolon", update + ";\n"},
        {"comment", "/* stock */ " + update + " -- never below zero"},
        {"returning", update + " RETURNING quantity"},
        {"quoted words", update + " AND sku <> '; RETURNING'"},
        {"read in with", "WITH least AS (SELECT 0) " + update + " + (TABLE least)"},
        {"write in with", "WITH t AS (" + update + " RETURNING sku) INSERT INTO line TABLE t"},
        {"query of a write", "WITH t AS (" + update + " RETURNING sku) SELECT FROM t"},
        {"merge", "MERGE INTO stock USING (SELECT) one ON sku = $1 AND quantity > 0 "
                  "WHEN MATCHED THEN UPDATE SET quantity = quantity - 1"},
        {"upsert", "INSERT INTO stock VALUES ($1, 0) ON CONFLICT (sku) DO UPDATE "
                   "SET quantity = stock.quantity - 1 WHERE stock.quantity > 0"}};
    Handlers all;
    for (const auto& form : forms) {
        for (const std::string sku : {"lamp", "desk"}) {
            all["require " + form.first + " " + sku] = [text = form.second, sku](Branch& b) {
                b.require(sql(text, sku), "out of stock");
                b.add(sql(note, "a"));
            };
        }
        all["require " + form.first + " caught"] = [text = form.second](Branch& b) {
            b.add(sql("SAVEPOINT s"));
            b.require(sql(text, "desk"), "out of stock");
            if (throws<std::exception>([&] { run(b, sql("SELECT 1")); })) {
                b.add(sql("ROLLBACK TO s"));
            }
            b.add(sql(note, "a"));
        };
    }
    all["require with a rule"] = [](Branch& b) {
        b.require(sql("INSERT INTO audited VALUES ($1)", "lamp"), "none");
    };
    all["require a call"] = [](Branch& b) { b.require(sql("CALL take()"), "none"); };
    all["require without a reason"] = [](Branch& b) { b.require(sql(take, "desk"), ""); };
    all["require lacks a value"] = [](Branch& b) { b.require(sql(note), "out of stock"); };
    all["require has a value too many"] = [](Branch& b) { b.require(sql(note, "a", "b"), "no"); };
    return all;
}

Handlers with_statements() {
    Handlers all;
    all["nothing"] = [](Branch&) {};
    all["add"] = [](Branch& b) { b.add(sql(note, "a")); };
    all["read then write"] = [](Branch& b) {
        const auto found = b.run(sql("SELECT sku FROM stock WHERE sku = $1 FOR UPDATE", "lamp"));
        b.add(sql(note, concordat::row_as<std::string>(found)));
    };
    all["read then throw"] = [](Branch& b) {
        run(b, sql("SELECT quantity FROM stock WHERE sku = $1", "desk"));
        throw std::runtime_error("sold out");
    };
    all["column does not fit"] = [](Branch& b) {
        static_cast<void>(concordat::rows_as<long>(b.run(sql("SELECT sku FROM stock"))));
    };
    all["run lacks a value"] = [](Branch& b) { run(b, sql(note)); };
    all["null pointer"] = [](Branch& b) { b.add(sql(note, no_text)); };
    all["only a comment"] = [](Branch& b) { b.add(sql("-- nothing to do")); };
    all["violates a check"] = [](Branch& b) { b.add(sql("UPDATE stock SET quantity = -1")); };
    all["violates a deferred key"] = [](Branch& b) {
        b.add(sql("INSERT INTO line VALUES ($1)", "x"));
    };
    all["currval without nextval"] = [](Branch& b) { b.add(sql("SELECT currval('numbers')")); };
    all["value names the guard"] = [](Branch& b) {
        b.add(sql("SELECT $1::int", "concordat_guard"));
    };
    all["savepoint"] = [](Branch& b) {
        b.add(sql("SAVEPOINT s"));
        if (throws<pqxx::unique_violation>([&] { run(b, sql(duplicate)); })) {
            b.add(sql("ROLLBACK TO s"));
            b.add(sql(note, "a"));
        }
    };
    all["catches a deadlock"] = [](Branch& b) {
        if (throws<pqxx::sql_error>(
                [&] { run(b, sql("DO 'BEGIN RAISE deadlock_detected; END'")); })) {
            throw std::runtime_error("caught");
        }
    };
    all["swallows an error"] = [](Branch& b) {
        b.add(sql(note, "a"));
        throws<pqxx::sql_error>([&] { run(b, sql(duplicate)); });
    };
    all["commits"] = [](Branch& b) {
        b.add(sql(note, "a"));
        b.add(sql("COMMIT"));
    };
    all["tenant"] = [](Branch& b) {
        b.add(sql("SET LOCAL search_path = tenant"));
        b.add(sql("INSERT INTO memo VALUES ($1)", "a"));
    };
    all["event"] = [](Branch& b) { b.add(concordat::outbox::statement({.topic = "t"}).value()); };
    all["notify"] = [](Branch& b) { b.add(sql("NOTIFY orders")); };
    all["temporary table"] = [](Branch& b) { b.add(sql("CREATE TEMP TABLE cart (sku text)")); };
    return all;
}

// The first line of a cart can be sold, and the second violates the CHECK. Each has an optional
// insert, whose errors the handler ignores.
Handlers with_savepoints() {
    const auto cart = [](void (*optional_insert)(Branch&)) {
        return [optional_insert](Branch& b) {
            for (const char* sku : {"lamp", "desk"}) {
                b.require(sql("UPDATE stock SET quantity = quantity - 1 WHERE sku = $1", sku), "");
                optional_insert(b);
            }
        };
    };
    Handlers all;
    all["cart with savepoints by hand"] = cart([](Branch& b) {
        b.add(sql("SAVEPOINT s"));
        if (throws<pqxx::sql_error>([&] { run(b, sql(note, "a")); })) {
            b.add(sql("ROLLBACK TO s"));
        }
    });
    all["cart with savepoints in the try block"] = cart([](Branch& b) {
        if (throws<pqxx::sql_error>([&] { run(b, sql("SAVEPOINT s")); })) {
            b.add(sql("ROLLBACK TO s"));
        }
    });
    all["cart with savepoints through libpqxx"] = cart([](Branch& b) {
        if (throws<pqxx::sql_error>([&] { b.transaction().exec("SAVEPOINT s"); })) {
            b.transaction().exec("ROLLBACK TO s");
        }
        b.savepoint([] {}); // It must not count as a savepoint that the handler may return to.
    });
    all["cart with savepoint()"] = cart([](Branch& b) {
        while (throws<pqxx::sql_error>([&] { b.savepoint([&] { b.add(sql(note, "a")); }); })) {
        }
    });
    all["savepoint() takes back its writes"] = [](Branch& b) {
        pqxx::transaction_base& kept = b.transaction();
        b.savepoint([&] { b.add(sql(note, "a")); });
        throws<pqxx::unique_violation>([&] {
            b.savepoint([&] {
                kept.exec_params(note, "taken back");
                b.add(sql(duplicate));
            });
        });
    };
    all["hooks in savepoints"] = [](Branch& b) {
        throws<std::range_error>([&] {
            b.savepoint([&] {
                b.after_commit([] { std::abort(); });
                throw std::range_error("told to");
            });
        });
    };
    return all;
}

void queue_savepoint(const Branch& b, const char* statement) {
    b.add(sql("SAVEPOINT s"));
    b.add(sql(statement));
    b.add(sql("RELEASE s"));
}

void recover(Branch& b) {
    if (throws<pqxx::unique_violation>([&] { run(b, sql("SELECT 1")); })) {
        b.add(sql("ROLLBACK TO s"));
    }
}

// Each queues a savepoint with a failing statement, and its RELEASE.
Handlers with_queued_release() {
    Handlers all;
    all["release in a loop"] = [](Branch& b) {
        for (const char* insert : {duplicate, "INSERT INTO note VALUES ('a')", duplicate}) {
            queue_savepoint(b, insert);
            recover(b);
        }
    };
    all["release before a write"] = [](Branch& b) {
        queue_savepoint(b, duplicate);
        b.add(sql(note, "a"));
        recover(b);
    };
    all["release after two others of one name"] = [](Branch& b) {
        b.add(sql("SAVEPOINT t"));
        b.add(sql("SAVEPOINT t"));
        b.add(sql(note, "a"));
        queue_savepoint(b, duplicate);
        recover(b);
    };
    all["release of a name that a rollback has freed"] = [](Branch& b) {
        for (const char* statement : {"SAVEPOINT t", "SAVEPOINT s", "ROLLBACK TO t"}) {
            b.add(sql(statement));
        }
        b.add(sql(note, "a"));
        queue_savepoint(b, duplicate);
        recover(b);
    };
    // These four mean the outer savepoint, but the server would find the inner one.
    all["release that also ends a name set twice"] = [](Branch& b) {
        for (const char* statement : {"SAVEPOINT s", "SAVEPOINT t", "SAVEPOINT s", duplicate}) {
            b.add(sql(statement));
        }
        b.add(sql("RELEASE t"));
        recover(b);
    };
    all["release after one that was sent twice"] = [](Branch& b) {
        b.add(sql("SAVEPOINT s"));
        b.add(sql(note, "taken back"));
        b.add(sql("SAVEPOINT s"));
        b.add(sql(duplicate));
        if (throws<pqxx::unique_violation>([&] { run(b, sql("RELEASE s")); })) {
            b.add(sql("ROLLBACK TO s"));
            b.add(sql("RELEASE s"));
        }
        queue_savepoint(b, duplicate);
        recover(b);
    };
    all["release of a name that is set twice"] = [](Branch& b) {
        b.add(sql("savepoint S;"));
        b.add(sql(note, "taken back"));
        queue_savepoint(b, duplicate);
        recover(b);
    };
    all["release of a name that libpqxx has set"] = [](Branch& b) {
        b.transaction().exec("SAVEPOINT s");
        b.add(sql(note, "taken back"));
        queue_savepoint(b, duplicate);
        recover(b);
    };
    all["release of a name that libpqxx will set"] = [](Branch& b) {
        queue_savepoint(b, duplicate);
        if (throws<pqxx::sql_error>([&] { b.transaction().exec("SAVEPOINT s"); })) {
            b.transaction().exec("ROLLBACK TO s");
        }
    };
    return all;
}

void copy_in(pqxx::transaction_base& transaction, bool completes) {
#if PQXX_VERSION_MAJOR < 7
    pqxx::stream_to stream(transaction, "note");
#else
    auto stream = pqxx::stream_to::table(transaction, {"note"});
#endif
    stream << std::make_tuple(std::string("a"));
    if (!completes) {
        throw std::runtime_error("a bad line");
    }
    stream.complete();
}

Handlers with_libpqxx() {
    using Transaction = pqxx::transaction_base;
    Handlers all;
    const auto add = [&all](const std::string& name, void (*handler)(Transaction&)) {
        all["pqxx " + name] = [handler](Branch& b) { handler(b.transaction()); };
    };
    add("exec", [](Transaction& t) { t.exec_params(note, "a"); });
    add("null pointer", [](Transaction& t) { t.exec_params(note, no_text); });
    add("second work", [](Transaction& t) { pqxx::work(t.conn()).exec_params(note, "a"); });
    add("subtransaction", [](Transaction& t) {
        pqxx::subtransaction(dynamic_cast<pqxx::dbtransaction&>(t)).commit();
    });
    add("commits", [](Transaction& t) {
        t.exec_params(note, "a");
        t.commit();
    });
    add("aborts", [](Transaction& t) {
        t.exec_params(note, "a");
        t.abort();
    });
    add("savepoint", [](Transaction& t) {
        t.exec("SAVEPOINT s");
        if (throws<pqxx::unique_violation>([&] { t.exec(duplicate); })) {
            t.exec("ROLLBACK TO s");
            t.exec_params(note, "a");
        }
    });
    add("swallows an error",
        [](Transaction& t) { throws<pqxx::sql_error>([&] { t.exec(duplicate); }); });
    add("prepares", [](Transaction& t) {
        t.conn().prepare("memo", note);
        t.exec_prepared("memo", "a");
    });
    add("prepares only earlier", [](Transaction& t) { t.exec_prepared("memo", "a"); });
    add("copy", [](Transaction& t) { copy_in(t, true); });
    add("copy throws", [](Transaction& t) { copy_in(t, false); });
    add("pipeline", [](Transaction& t) {
        pqxx::pipeline pipeline(t);
        pipeline.insert("INSERT INTO note VALUES ('a')");
        pipeline.insert("SELECT 1");
        pipeline.complete();
    });
    add("cursor", [](Transaction& t) {
        pqxx::icursorstream rows(t, "SELECT 'a'", "rows");
        for (pqxx::result some; rows >> some;) {
            t.exec_params(note, some[0][0].c_str());
        }
    });
    all["pqxx copy then run"] = [](Branch& b) {
        copy_in(b.transaction(), true);
        run(b, sql("SELECT 1"));
    };
    return all;
}

const Handlers& handlers() {
    static const Handlers all = [] {
        Handlers joined = with_require();
        joined.merge(with_statements());
        joined.merge(with_savepoints());
        joined.merge(with_queued_release());
        joined.merge(with_libpqxx());
        return joined;
    }();
    return all;
}

concordat::VoteCast handle(Branch& branch, const std::string& name) {
    handlers().at(name)(branch);
    return concordat::vote_yes();
}

Json first_column(const concordat::StatementResult& result) {
    Json cells = Json::array();
    for (const auto& row : result.rows) {
        const auto& cell = row.at(0);
        cells.push_back(cell ? Json(*cell) : Json());
    }
    return cells;
}

Json test_all(const std::string& url, int times) {
    concordat::testing::TemporaryDatabase database({.url = url}, tables);
    const concordat::PostgresWork work = concordat::typed(handle);
    Json seen;
    for (const auto& handler : handlers()) {
        const std::string payload = Json(handler.first).dump();
        const auto keep = [&](const char* path, const concordat::VoteCast& cast) {
            seen[handler.first][path].push_back(
                Json::array({cast.vote == concordat::Vote::yes ? Json() : Json(cast.reason),
                             first_column(database.query({"DELETE FROM note RETURNING text"}))}));
        };
        for (int time = 0; time < times; ++time) {
            keep("test of a vote", database.vote(work, payload));
            keep("test of a step", database.step(work, payload));
            keep("test of an undo", database.undo(work, payload));
        }
    }
    return seen;
}

Json test_tenants(const std::string& url) {
    concordat::testing::TemporaryDatabase database(
        {.url = url, .settings = {{"app.tenant", "tenant"}}}, R"(
        CREATE TABLE sale (number serial, tenant text);
        CREATE TABLE stock (tenant text, quantity bigint);
        INSERT INTO stock VALUES ('acme', 3), ('other', 0);
        ALTER TABLE stock ENABLE ROW LEVEL SECURITY;
        CREATE POLICY own ON stock USING (tenant = current_setting('app.tenant')))",
        "the shop");
    const concordat::PostgresWork sell = [](Branch& branch) {
        branch.require({"UPDATE stock SET quantity = quantity - 1 WHERE quantity > 0"},
                       concordat::vote_no("sold out", "no_stock", Json{{"left", 0}}));
        branch.add(sql("INSERT INTO sale (tenant) VALUES ($1)", branch.metadata("tenant")));
        branch.add(concordat::outbox::statement({.topic = "sales", .payload = "{}"}).value());
        return concordat::vote_yes(Json(concordat::call_header("x-tenant").value_or("-")));
    };
    const concordat::testing::Call acme{{{"tenant", "acme"}}, {{"X-Tenant", "A"}}, true};
    Json seen = Json::array();
    for (const concordat::VoteCast& cast :
         {database.vote(sell, "{}", {.metadata = {{"tenant", "other"}}}), database.vote(sell, "{}"),
          database.vote(sell, "{}", acme), database.step(sell, "{}", acme),
          database.undo(sell, "{}", {}, acme)}) {
        seen.push_back({cast.reason, cast.code, cast.details, cast.result});
    }
    seen.push_back(first_column(database.query({"SELECT tenant FROM sale"})));
    return seen;
}

Json run_locally(concordat::Service& service, const Json& order) {
    Json seen{{"hooks", Json::array()}};
    const auto done = service.local_transaction([&](Branch& branch) {
        branch.after_commit([&seen] { seen["hooks"].push_back("committed"); });
        branch.after_abort([&seen] { seen["hooks"].push_back("aborted"); });
        handlers().at(order.at("name"))(branch);
        if (order.contains("nested")) {
            run_locally(service, order["nested"]);
        }
        if (order.contains("query")) {
            service.query({order["query"].get<std::string>()});
        }
        if (order.contains("then")) {
            branch.add({order["then"].get<std::string>()});
        }
        const std::string vote = order.value("vote", "yes");
        return vote == "yes"  ? concordat::vote_yes()
               : vote == "no" ? concordat::vote_no("told to")
                              : concordat::vote_read_only();
    });
    if (!done) {
        constexpr std::array kinds{"refused", "not_begun", "aborted", "stopped", "unknown"};
        seen["kind"] = kinds.at(static_cast<std::size_t>(done.error().kind));
        seen["detail"] = done.error().detail;
    }
    return seen;
}

} // namespace

int main(int argc, char** argv) {
    if (argc == 4 && argv[1] == std::string("test")) {
        std::cout << test_all(argv[2], std::stoi(argv[3]));
        return 0;
    }
    if (argc == 3 && argv[1] == std::string("tenants")) {
        std::cout << test_tenants(argv[2]);
        return 0;
    }
    concordat::log_to([](const concordat::LogLine& line) { std::cerr << line.detail << '\n'; });
    std::optional<concordat::Service> service;
    const auto route =
        [&service](const concordat::HttpRequest& request) -> concordat::HttpResponse {
        if (request.target == "/local" && service) {
            return {.body = run_locally(*service, Json::parse(request.body)).dump()};
        }
        if (request.target != "/query" || !service) {
            return {.status = 404};
        }
        const auto words = Json::parse(request.body).get<std::vector<std::string>>();
        const auto result = service->query({words.at(0), {words.begin() + 1, words.end()}});
        return {.status = 200, .body = Json{{"cells", first_column(result)}}.dump()};
    };
    // The names "query SQL" and "outside SQL" run a statement through the service's pool.
    const auto work = [&service](Branch& branch, const std::string& name) {
        const bool is_outside = name.starts_with("outside ");
        if (!service || (!is_outside && !name.starts_with("query "))) {
            return handle(branch, name);
        }
        std::optional<concordat::TransactionScope> scope;
        if (is_outside) {
            scope.emplace(concordat::TransactionContext::outside());
        }
        service->query({name.substr(name.find(' ') + 1)});
        return concordat::vote_no("it has run");
    };
    return service
        .emplace(concordat::ServiceOptions{
            .name = "table", .tables = tables, .server = {.service = route}})
        .work(concordat::typed(work), concordat::typed(handle))
        .run(argc, argv);
}
