"""Ordinary handlers, as lists of actions. test_comparing.py runs them alone and joined.

`{k}` is the key of one run. Its accounts `{k}` and `{k}-other` and its ledger begin with 100.
"""

from collections.abc import Callable
from dataclasses import dataclass

import manual

POSTGRES_TABLES = """
    CREATE ROLE customer;
    CREATE TABLE account (k text PRIMARY KEY, v integer NOT NULL);
    CREATE TABLE ledger (k text NOT NULL, v integer NOT NULL);
    CREATE TABLE fact (k text NOT NULL, v text NOT NULL);
    CREATE INDEX ON ledger (k);
    CREATE INDEX ON fact (k);
    CREATE TABLE child (k text REFERENCES account DEFERRABLE INITIALLY DEFERRED);
    CREATE TABLE seat (k text UNIQUE DEFERRABLE INITIALLY IMMEDIATE);
    CREATE TABLE audited (k text);
    CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN INSERT INTO fact VALUES (NEW.k, concat(current_setting('app.who', true))); RETURN NULL; END $$;
    CREATE CONSTRAINT TRIGGER audit AFTER INSERT ON audited INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION audit();
    CREATE FUNCTION pay(who text) RETURNS integer LANGUAGE sql AS
    $$ UPDATE account SET v = v - 10 WHERE k = who RETURNING 1 $$;
    CREATE FUNCTION lift() RETURNS text LANGUAGE sql AS $$ SELECT set_config('app.lifted', 'on', true) $$;
    CREATE FUNCTION switch_on(name text) RETURNS text LANGUAGE sql AS
    $$ SELECT set_config('app.' || name, 'on', true) $$"""
MYSQL_TABLES = (
    "CREATE TABLE account (k varchar(100) PRIMARY KEY, v int NOT NULL)",
    "CREATE TABLE ledger (k varchar(100) NOT NULL, v int NOT NULL, KEY (k))",
    "CREATE TABLE fact (k varchar(100) NOT NULL, v varchar(100) NOT NULL, KEY (k))",
    # A server with a binary log demands READS SQL DATA, and checks nothing.
    """CREATE FUNCTION pay(who varchar(100)) RETURNS int READS SQL DATA
       BEGIN UPDATE account SET v = v - 10 WHERE k = who; RETURN 1; END""",
)

BALANCE = "SELECT concat(v) FROM account WHERE k = '{k}'"
READ, LOCK = ["read", BALANCE], ["read", f"{BALANCE} FOR UPDATE"]
DEBIT = ["write", "UPDATE account SET v = v - 10 WHERE k = '{k}'"]
DEBIT_LAST = ["write", "UPDATE account SET v = $last - 10 WHERE k = '{k}'"]
PAY = ["read", "SELECT concat(pay('{k}'))"]
NOTE = ["write", "INSERT INTO fact VALUES ('{k}', 'note')"]
KEEP_LAST = ["write", "INSERT INTO fact VALUES ('{k}', '$last')"]
DUPLICATE = ["write", "INSERT INTO account VALUES ('{k}', 0)"]
SUM = ["read", "SELECT concat(sum(v)) FROM ledger WHERE k = '{k}'"]
WITHDRAW = ["write", "INSERT INTO ledger SELECT '{k}', -100 FROM (SELECT 1 AS a) AS one WHERE $last >= 100"]
ORPHAN = ["write", "INSERT INTO child VALUES ('{k}-parent')"]
CACHED, EVICT = ["cached", "{k}", BALANCE], ["evict", "{k}"]
WITH_CACHES = ("java/jpa", "java/spring")  # the store for MyBatis runs without a Spring context
FAIL = ["fail", "text", "no"]

POSTGRES, MYSQL, MYSQL_READ_COMMITTED = "postgresql", "mysql", "mysql-read-committed"
EVERYWHERE = (POSTGRES, MYSQL, MYSQL_READ_COMMITTED)
SAME, ABORTS, WRONG, ESCAPES = "same", "aborts", "wrong", "writes before the decision"

# Groups of stores, by the beginnings of their names.
ABORT_AFTER_AN_ERROR = (
    "go/",
    "java/",
    "python/asyncpg",
    "python/psycopg",
    "python/pymysql",
    "typescript/mysql2",
    "typescript/pg",
)
CANNOT_UNDO_A_WRITE = (*ABORT_AFTER_AN_ERROR, "python/sqlalchemy")
SPRING = ("java/jpa", "java/mybatis", "java/spring")
SAVE_IN_A_TRANSACTION = ("go/gorm", "typescript/typeorm")


@dataclass(frozen=True)
class Handler:
    """What may happen to a handler that joins. Anything else than the result that it has alone needs a member here."""

    actions: Callable
    on: tuple[str, ...] = EVERYWHERE
    stores: tuple[str, ...] = ("",)  # for an action that only a few stores have
    callers: int = 1
    route: str = "/handler"
    needs: str = ""  # an action that a store may lack
    doubt: str = ""  # it may abort with this kind of violation
    doubt_on: tuple[str, ...] = EVERYWHERE
    is_refused: bool = False  # the doubt must be raised, although one run shows no harm
    may_abort: str = ""  # the reason that the manual gives
    aborts_at: Callable[[str, str, str], bool] = lambda _store, _variant, _mode: True  # where that reason applies
    has_conflicts: bool = False  # also alone, only some of the callers commit
    limit: str = ""  # one of the three limits of the promise
    is_function: bool = False  # it also runs as a participant's function

    def applies_to(self, store) -> bool:
        return store.name.startswith(self.stores) and store.has("block", self.needs)


HANDLERS: dict[str, Handler] = {}


def handler(**members):
    return lambda actions: HANDLERS.setdefault(actions.__name__, Handler(actions, **members))


def on_postgres(**members):
    return handler(on=(POSTGRES,), **members)


def stores_of(group):
    return lambda store, _variant, _mode: store.startswith(group)


def keep_setting(name):
    return ["write", f"INSERT INTO fact VALUES ('{{k}}', concat('{name} ', current_setting('{name}', true)))"]


def set_local(name, value="on"):
    return ["write", f"SET LOCAL {name} = '{value}'"]


@handler(is_function=True)
def two_blocks(run):
    return run.block(LOCK, DEBIT_LAST), run.block(LOCK, DEBIT_LAST)


@handler(doubt="old-snapshot", doubt_on=(MYSQL,))
def commit_then_refresh(run):
    return run.block(READ, DEBIT), run.block(READ)


@handler(doubt="old-snapshot", doubt_on=(MYSQL,))
def bare_statements(_):
    return READ, NOTE, DEBIT, READ


@handler()
def write_in_a_stored_function(run):
    return run.block(PAY), run.block(NOTE)


@handler()
def bare_write_in_a_stored_function(run):
    return PAY, run.block(NOTE)


@handler(
    may_abort="the framework has seen the error",
    is_function=True,
    aborts_at=lambda store, _variant, mode: store.startswith(ABORT_AFTER_AN_ERROR if mode == "joined" else SPRING),
)
def second_block_fails(run):
    return run.block(DEBIT), ["try", run.block(DUPLICATE)], run.block(NOTE)


@handler(may_abort="the framework has seen the error", aborts_at=stores_of(ABORT_AFTER_AN_ERROR))
def first_block_fails(run):
    return ["try", run.block(DUPLICATE)], run.block(DEBIT)


@handler(may_abort="a successful write is rolled back", aborts_at=stores_of(CANNOT_UNDO_A_WRITE))
def block_raises_after_a_write(run):
    return run.block(NOTE), ["try", run.block(DEBIT, FAIL)]


@handler(
    may_abort="a statement has failed outside a savepoint",
    aborts_at=lambda store, variant, _mode: (
        variant == POSTGRES or store.startswith(("go/", "java/jdbc", "java/mybatis", "python/pymysql"))
    ),
)
def bare_statement_fails(_):
    return PAY, ["try", DUPLICATE]


@handler(needs="savepoint", is_function=True)
def savepoint_inside(run):
    return [run.block(DEBIT, ["try", ["savepoint", DEBIT, DUPLICATE]], NOTE)]


@handler(needs="second", doubt="overlap", doubt_on=(MYSQL,))
def reader_stays_open(run):
    return [run.block(READ, run.second(NOTE), READ, run.second(DEBIT))]


@handler(needs="second", doubt="overlap")
def second_session_inside_writer(run):
    return [run.block(DEBIT, run.second(NOTE))]


@handler(needs="second", doubt="overlap")
def second_session_reads_uncommitted(run):
    return [run.block(DEBIT, run.second(READ))]


@handler(needs="second", doubt="overlap", may_abort="a successful write is rolled back")
def outer_rollback_after_inner_commit(run):
    return [["try", run.block(DEBIT, run.second(NOTE), FAIL)]]


@handler(needs="second", doubt="overlap", on=(POSTGRES, MYSQL))
def open_reader_keeps_snapshot(run):
    other = ["read", "SELECT concat(v) FROM account WHERE k = '{k}-other'"]
    change = run.meanwhile("UPDATE account SET v = 1 WHERE k = '{k}-other'")
    return [["block", "repeatable read", other, change, ["second", "repeatable read", NOTE], other]]


@handler()
def second_reader_sees_a_change(run):
    other = ["read", "SELECT concat(v) FROM account WHERE k = '{k}-other'"]
    change = run.meanwhile("UPDATE account SET v = 1 WHERE k = '{k}-other'")
    return run.block(other), change, run.block(other, KEEP_LAST)


@handler(needs="parallel")
def parallel_debits(run):
    return ["parallel", *[run.block(LOCK, run.call(), DEBIT_LAST)] * 3], ["echo", 1]


@handler(needs="parallel", may_abort="a successful write is rolled back", aborts_at=stores_of(CANNOT_UNDO_A_WRITE))
def parallel_with_rollback(run):
    return [["parallel", ["try", run.block(NOTE, run.call(), FAIL)], run.block(DEBIT)]]


@handler(callers=4)
def hot_row(run):
    return run.meet(), run.block(LOCK, DEBIT_LAST)


@handler(callers=4)
def read_then_lock_and_sum(run):
    return run.block(READ), run.meet(), run.block(LOCK, SUM, WITHDRAW)


@handler(callers=4, doubt="old-snapshot", doubt_on=(MYSQL,))
def write_then_lock_and_sum(run):
    return run.block(READ, NOTE), run.meet(), run.block(LOCK, SUM, WITHDRAW)


@handler(callers=4, has_conflicts=True, on=(POSTGRES, MYSQL))
def read_then_serializable(run):
    return run.block(READ), ["block", "serializable", SUM, run.meet(), WITHDRAW]


@handler(callers=4, has_conflicts=True, doubt="stronger-level", on=(POSTGRES, MYSQL))
def write_then_serializable(run):
    return run.block(NOTE), ["block", "serializable", SUM, run.meet(), WITHDRAW]


@handler(doubt="stronger-level", is_refused=True, is_function=True, on=(POSTGRES, MYSQL))
def stronger_level_without_a_rival(run):
    return run.block(NOTE), ["block", "serializable", DEBIT]


@handler(callers=4, has_conflicts=True, route="/serializable", on=(POSTGRES, MYSQL))
def declared_serializable(run):
    return run.block(NOTE), run.block(SUM, run.meet(), WITHDRAW)


@handler(callers=4, has_conflicts=True, on=(MYSQL,))
def gap_lock(run):
    count = ["read", "SELECT concat(100 - count(*)) FROM fact WHERE k = '{k}' FOR UPDATE"]
    first = ["write", "INSERT INTO fact SELECT '{k}', 'first' FROM (SELECT 1 AS a) AS one WHERE $last = 100"]
    return [["block", "repeatable read", count, run.meet(), first]]


@on_postgres(is_function=True)
def setting_in_reader(run):
    return run.block(set_local("app.system"), READ), run.block(keep_setting("app.system"))


@on_postgres(is_function=True)
def setting_in_writer(run):
    lift = ["read", "SELECT set_config('app.system', 'on', true)"]
    return run.block(lift, keep_setting("app.system")), run.block(keep_setting("app.system"))


@on_postgres(is_function=True)
def setting_in_dynamic_sql(run):
    lift = ["write", "DO $$ BEGIN EXECUTE 'SET LOCAL app.system = ' || quote_literal('on'); END $$"]
    return run.block(lift, keep_setting("app.system")), run.block(keep_setting("app.system"))


@on_postgres(is_function=True)
def setting_in_function(run):
    return run.block(["read", "SELECT lift()"], NOTE), run.block(keep_setting("app.lifted"))


@on_postgres()
def setting_before_a_bare_statement(run):
    return run.block(set_local("app.system"), NOTE), keep_setting("app.system")


@on_postgres(needs="second")
def setting_of_open_reader(run):
    reader = run.block(
        set_local("app.system"),
        run.second(keep_setting("app.system")),
        ["read", "SELECT current_setting('app.system')"],
    )
    return run.block(NOTE), reader


@on_postgres(is_function=True)
def role_in_writer(run):
    who = ["read", "SELECT concat(current_user = 'customer')"]
    return run.block(NOTE, ["write", "SET LOCAL ROLE customer"]), run.block(who, KEEP_LAST)


@on_postgres(may_abort="the framework has seen the error", is_function=True)
def deferred_violation_is_caught(run):
    return run.block(DEBIT), ["try", run.block(ORPHAN)]


@on_postgres(is_function=True)
def still_deferred_in_second_block(run):
    return run.block(DEBIT), run.block(ORPHAN, ["write", "INSERT INTO account VALUES ('{k}-parent', 0)"])


@on_postgres(needs="savepoint")
def still_immediate_in_second_block(run):
    seat = ["write", "INSERT INTO seat VALUES ('{k}')"]
    return run.block(seat), run.block(["try", ["savepoint", seat]], NOTE)


@on_postgres(is_function=True)
def deferred_trigger_reads_setting(run):
    return [run.block(set_local("app.who", who), ["write", "INSERT INTO audited VALUES ('{k}')"]) for who in "ab"]


@on_postgres()
def clock_before_the_first_write(run):
    now, is_later = "SELECT concat(now())", "SELECT concat(now() > '$last')"
    return run.block(["read", now]), run.block(["read", is_later], KEEP_LAST)


@on_postgres(limit="now() stands still once a transaction is held")
def clock(run):
    return run.block(NOTE, ["read", "SELECT concat(now())"]), run.block(["read", "SELECT concat(now() > '$last')"])


@on_postgres(limit="a local setting whose name a stored function computes")
def setting_with_computed_name(run):
    return run.block(["read", "SELECT switch_on('other')"], NOTE), run.block(keep_setting("app.other"))


@handler(callers=4, limit="a foreign lock ends before the commit", on=(POSTGRES, MYSQL))
def foreign_lock(run):
    return run.meet(), *run.under_mutex(run.block(READ, DEBIT_LAST))


@handler(callers=4, on=(POSTGRES, MYSQL))
def foreign_lock_for_update(run):
    cure = manual.block("docs/guides/joining.md", "FOR UPDATE").replace("name = 'ada'", "k = '{k}'")
    cure = cure.replace(":balance", "$last").replace("SELECT balance", "SELECT concat(v)").replace("balance", "v")
    read, write, _ = cure.split(";")
    return run.meet(), *run.under_mutex(run.block(["read", read], ["write", write.strip()]))


@handler(doubt="early-unlock", is_refused=True, on=(POSTGRES, MYSQL))
def session_lock_ends_after_a_write(run):
    unlock = "pg_advisory_unlock(1)" if run.variant == POSTGRES else "coalesce(RELEASE_LOCK('a'), 0)"
    return run.block(DEBIT), run.block(["read", f"SELECT concat({unlock})"])


@on_postgres(needs="bypass", doubt="early-unlock", is_refused=True)
def session_lock_of_another_connection_ends_after_a_write(run):
    """The remedy of `unseen-write`, an outside block, would bring the lost update back."""
    return run.block(DEBIT), ["bypass", "SELECT concat(pg_advisory_unlock(1))"]


@handler(doubt="early-unlock", is_refused=True, on=(POSTGRES, MYSQL))
def write_under_a_lock(run):
    return [["locked", "{k}", run.block(DEBIT)]]


@handler(on=(POSTGRES, MYSQL))
def read_under_a_lock(run):
    return ["locked", "{k}", run.block(READ)], run.block(DEBIT)


@handler(callers=4, on=(POSTGRES, MYSQL_READ_COMMITTED))
def fenced_write_under_a_lock(run):
    return run.meet(), ["fenced", "{k}", READ, DEBIT_LAST]


@handler(doubt="once", is_refused=True, on=(POSTGRES, MYSQL))
def write_in_once(run):
    return [["once", "{k}", "today", run.block(DEBIT)]]


@handler(needs="bypass", doubt="bypass", is_refused=True, is_function=True, on=(POSTGRES, MYSQL))
def write_beside_the_part(run):
    return run.block(NOTE), ["try", ["bypass", DEBIT[1]]]


@handler(needs="bypass", doubt="bypass", on=(POSTGRES, MYSQL))
def stored_function_beside_the_part(run):
    return run.block(NOTE), ["try", ["bypass", PAY[1]]]


@handler(needs="bypass", doubt="bypass", on=(POSTGRES, MYSQL))
def stored_function_before_the_part(run):
    return ["try", ["bypass", PAY[1]]], run.block(NOTE)


@handler(needs="bypass", on=(POSTGRES, MYSQL))
def read_beside_the_part(run):
    return run.block(NOTE), ["bypass", BALANCE]


@handler(needs="bypass", on=(POSTGRES, MYSQL))
def write_in_an_outside_block(run):
    log = ["outside", ["bypass", "UPDATE account SET v = 1 WHERE k = '{k}-other'"]]
    return log, run.block(["read", BALANCE.replace("{k}", "{k}-other")], KEEP_LAST)


@handler(needs="bypass", on=(POSTGRES, MYSQL))
def read_beside_the_part_then_write_outside(run):
    return ["bypass", BALANCE], *write_in_an_outside_block.actions(run)


@handler(stores=WITH_CACHES, on=(POSTGRES, MYSQL_READ_COMMITTED))
def debits_through_a_cache(run):
    return CACHED, *[run.block(CACHED, DEBIT_LAST, EVICT)] * 3, CACHED


@handler(
    stores=SAVE_IN_A_TRANSACTION, may_abort="a successful write is rolled back", on=(POSTGRES, MYSQL_READ_COMMITTED)
)
def implicit_transaction_fails(run):
    count = ["read", "SELECT concat(count(*)) FROM item WHERE id IN ('{k}', '{k}-bad')"]
    return ["save", "{k}"], ["try", ["save", "{k}-bad"]], run.block(count, KEEP_LAST)


# Chains of requests in one transaction. test_open_parts.py compares each with the same requests alone.
CHAINS: dict[str, Handler] = {}


def chain(**members):
    return lambda actions: CHAINS.setdefault(actions.__name__, Handler(actions, **members))


@chain()
def check_then_write_twice(run):
    return [READ], [run.block(LOCK, DEBIT_LAST)], [READ, KEEP_LAST], [run.block(LOCK, DEBIT_LAST), run.block(READ)]


@chain()
def write_of_somebody_else_in_between(run):
    return [run.block(NOTE), READ], [run.meanwhile(DEBIT[1]), run.block(READ, KEEP_LAST)]


@chain(needs="savepoint")
def savepoint_in_a_later_request(run):
    return [run.block(DEBIT)], [run.block(NOTE, ["try", ["savepoint", DEBIT, DUPLICATE]]), READ]


@chain(on=(POSTGRES,))
def setting_and_role_end_with_their_request(run):
    who = ["read", "SELECT concat(current_user = 'customer')"]
    first = run.block(NOTE, set_local("app.tenant"), ["write", "SET LOCAL ROLE customer"])
    return [first], [run.block(keep_setting("app.tenant"), who)]


@chain(on=(POSTGRES,))
def constraint_is_deferred_in_each_request(run):
    return [run.block(NOTE)], [run.block(ORPHAN, ["write", "INSERT INTO account VALUES ('{k}-parent', 0)"])]


@chain(doubt="stronger-level", is_refused=True)
def stronger_level_in_a_later_request(run):
    return [run.block(NOTE)], [["block", "serializable", READ, DEBIT_LAST]]


@chain(doubt="old-snapshot", is_refused=True)
def snapshot_of_an_earlier_request(run):
    level = "repeatable read"
    return [["block", level, READ, NOTE]], [run.meanwhile(DEBIT[1]), ["block", level, READ, KEEP_LAST]]


@chain(needs="bypass", doubt="bypass", is_refused=True)
def requires_new_in_a_later_request(run):
    return [run.block(DEBIT)], [["bypass", NOTE[1]]]


@chain(stores=WITH_CACHES)
def warm_cache_in_later_requests(run):
    return [CACHED], *[[run.block(CACHED, DEBIT_LAST, EVICT)]] * 3, [CACHED]
