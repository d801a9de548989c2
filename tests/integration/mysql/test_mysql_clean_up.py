"""The clean-up reads one batch however large the tables are, in the stored procedure and in the C++ SDK."""

import aged_mysql
import pytest
from mysql_branches import EVERY_STYLE
from stack import wait_until

TABLES = {"xa": ["concordat_outcome", "concordat_part"], "reservation": ["concordat_reservation"]}


def clean_in_cpp(database, **settings) -> str:
    return database.service(start=False, forget=True, **settings).run_to_its_end().removeprefix("forgot ")


@pytest.fixture(params=["procedure", "cpp"])
def clean(request, database, page):
    return lambda: int(clean_in_cpp(database) if request.param == "cpp" else page.call("forget", keep_days=30))


@pytest.mark.parametrize("style", EVERY_STYLE)
def test_a_clean_up_reads_one_batch_even_with_the_statistics_of_empty_tables(database, clean):
    def rows_read(deleted):
        with aged_mysql.counted(database.server) as reads:
            assert clean() == deleted
        return reads.rows

    when_empty = min(rows_read(0) for _ in range(2))  # the first call also reads the catalog
    tables = TABLES[database.style]
    for table in tables:
        database.execute(f"ALTER TABLE {table} STATS_AUTO_RECALC = 0")
        aged_mysql.live_through(database.server, database.name, table, 3000, days=40)
        database.execute(f"FLUSH TABLES {table}")  # reloads the stored statistics, as a restart does
    assert clean() == 0
    aged_mysql.expire(database.server, database.name, tables[0], 20)
    assert rows_read(20) - when_empty < 2200 * len(tables)  # a batch from the index, and again from its copy


def test_a_call_deletes_one_batch_and_a_second_replica_gives_way(database, clean, pool):
    table = TABLES[database.style][0]
    aged_mysql.live_through(database.server, database.name, table, 1800, days=30)
    aged_mysql.expire(database.server, database.name, table, 1010)
    with database.server.connect(database.name) as blocker:
        blocker.begin()
        blocker.query(f"SELECT COUNT(context) FROM {table} FOR UPDATE")
        replicas = [pool.submit(clean) for _ in range(2)]
        deleting = "SELECT 1 FROM information_schema.processlist WHERE db = DATABASE() AND info LIKE 'DELETE%'"
        wait_until(lambda: len(database.execute(deleting)) == 2, "both replicas have chosen their rows")
    assert (sorted(one.result() for one in replicas), clean()) == ([0, 1000], 10)


@pytest.mark.parametrize("style", ["xa_on_mysql"])
def test_cpp_keeps_all_with_zero_and_returns_errors_except_for_a_missing_table(database, page):
    database.execute(
        "INSERT INTO concordat_part VALUES ('old', '2020-01-01')",
        "CREATE TRIGGER fails BEFORE DELETE ON concordat_part FOR EACH ROW SIGNAL SQLSTATE '45000'",
    )
    assert clean_in_cpp(database, keep_days=0) == "0"
    assert "error 1644" in clean_in_cpp(database)
    database.execute("DROP TABLE concordat_part")
    assert clean_in_cpp(database, make_tables=False) == "0"


def test_a_step_of_the_inbox_costs_its_block_with_stale_statistics_and_beside_a_dump(database, page):
    database.execute(
        "ALTER TABLE concordat_inbox_id STATS_AUTO_RECALC = 0",
        "REPLACE INTO concordat_inbox_retention VALUES (1, 8)",
        "INSERT INTO concordat_inbox_id SELECT LEFT(SHA2(n, 256), 16), 32 * n, n, 0, "  # 64 ids in each block
        f"IF(n < 640, '2020-01-01', UTC_DATE()), 0, 'shipping', 'orders', n FROM {aged_mysql.numbers(0, 5000)}",
        "FLUSH TABLES concordat_inbox_id",
    )
    trim = f"CALL concordat_inbox_trim_{page.revisions['inbox_trim']}()"
    with aged_mysql.held_snapshot(database.server):
        database.execute(trim)  # also reads the catalog
        for has_more in [1] * 9 + [0]:
            with aged_mysql.counted(database.server) as reads:
                assert database.execute(trim) == [(has_more,)]
            assert reads.rows < 2000
