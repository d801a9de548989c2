"""Runs the participant and the submission of docs/sdk/cpp.md, under the role that the manual gives a service."""

import os
import re
import subprocess

import manual
import psycopg
import pytest
from fake_participant import FakeParticipant
from postgres import UNSYNCED, PostgresCluster
from rights import printed_grants
from stack import SOURCE, Cluster, Program, free_ports, program, register_participant, wait_until

PAGE = "docs/sdk/cpp.md"
PARTICIPANT = manual.blocks(PAGE, "cpp")[0]
AROUND_SUBMISSION = """#include <concordat/client.hpp>
#include <iostream>
int main(int, char** argv) try {
    const std::string order_json = "{}", goods_json = argv[3];
    %s
} catch (const std::invalid_argument& error) {
    std::cout << error.what();
}
"""


def run(*command, check=True, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=500, check=False, **options)
    assert done.returncode == 0 or not check, done.stdout + done.stderr
    return done


@pytest.fixture(scope="module")
def built(installed, tmp_path_factory):
    folder = tmp_path_factory.mktemp("first-program")
    submission = manual.block(PAGE, '"order-17"')
    submission = submission.replace('"http://127.0.0.1:8700"', "argv[1]").replace('"order-17"', "argv[2]")
    (folder / "main.cpp").write_text(PARTICIPANT)
    (folder / "submit.cpp").write_text(AROUND_SUBMISSION % submission)
    (folder / "CMakeLists.txt").write_text(
        manual.blocks(PAGE, "cmake")[0]
        + "add_executable(submit submit.cpp)\ntarget_link_libraries(submit PRIVATE concordat::service)\n"
    )
    run("cmake", "-GNinja", f"-DCMAKE_PREFIX_PATH={installed}", "-DCMAKE_CXX_COMPILER_LAUNCHER=ccache", ".", cwd=folder)
    run("ninja", cwd=folder, env=os.environ | {"CCACHE_BASEDIR": str(folder.parent)})
    return folder


@pytest.fixture(scope="module")
def server():
    with PostgresCluster(settings=UNSYNCED) as started:
        started.execute("postgres", "CREATE ROLE shop LOGIN; CREATE ROLE relay")
        yield started


def install_schema(server, database):
    run(program("concordat"), "schema", "apply", "--database", server.url(database))
    server.execute(database, printed_grants())


def as_shop(server, database):
    return server.url(database).replace("concordat@", "shop@")


@pytest.fixture(scope="module")
def order(built, server, tmp_path_factory):
    """order(xid, quantity) returns what the submission prints, and how many lamps it took."""
    server.create_database("inventory")
    install_schema(server, "inventory")
    server.execute("inventory", re.search(r'\.tables = "(.*)"', PARTICIPANT)[1])
    server.execute("inventory", "INSERT INTO stock VALUES ('lamp', 10); GRANT SELECT, UPDATE ON stock TO shop")
    folder, address = tmp_path_factory.mktemp("first-order"), f"127.0.0.1:{free_ports(1)[0]}"

    def lamps():
        wait_until(lambda: not server.execute("inventory", "SELECT 1 FROM pg_prepared_xacts"), "the branches end")
        return server.execute("inventory", "SELECT quantity FROM stock")[0][0]

    def submit(xid, quantity):
        before = lamps()
        done = run(built / "submit", nodes.urls[0], xid, f'{{"sku": "lamp", "quantity": {quantity}}}')
        return done.stdout.strip(), before - lamps()

    with Cluster(1, folder) as nodes, FakeParticipant() as orders:
        nodes.start()
        register_participant(nodes, "orders", orders.url)
        flags = ["--listen", address, "--coordinator", nodes.urls[0], "--database", as_shop(server, "inventory")]
        service = Program("inventory", [built / "inventory", *flags], folder / "inventory.log")
        try:
            service.start()
            service.wait_for_url(f"http://{address}/readyz")
            assert "may not run ServiceOptions::tables" in service.log_text()
            wait_until(lambda: f"inventory is ready at http://{address}" in service.log_text(), service.log_text)
            yield submit
        finally:
            service.kill()


def test_a_retry_takes_the_stock_once(order):
    assert [order("order-17", 2) for _ in range(2)] == [("committed", 2), ("committed", 0)]


@pytest.mark.parametrize("xid", ["order:17", "ORD/2026/18", ""])
def test_an_invalid_id_takes_nothing(order, xid):
    printed, taken = order(xid, 2)
    assert printed.startswith(f"'{xid}' is not a valid transaction id")
    assert taken == 0


@pytest.mark.parametrize("quantity", ["1.9", "0.5", "-5", "true", "18446744073709551611", "1e30"])
def test_a_quantity_that_does_not_fit_takes_nothing(order, quantity):
    printed, taken = order(f"order-of-{quantity}-lamps", quantity)
    assert re.match("aborted: .*quantity.* must be", printed)
    assert taken == 0


def test_the_service_names_the_tables_that_its_role_cannot_create(built, server):
    def complaint():
        flags = ["--coordinator", f"http://127.0.0.1:{free_ports(1)[0]}", "--database", as_shop(server, "empty")]
        done = run(built / "inventory", *flags, check=False)
        assert done.returncode == 1
        return done.stderr

    server.create_database("empty")
    assert "run `concordat schema apply --database URL`" in complaint()
    install_schema(server, "empty")
    assert "let the tables' owner create stock" in complaint()


def test_a_missing_index_is_found_among_strings_comments_and_other_schemas(server):
    source = (SOURCE / "participant-sdk/src/service/own_tables.cpp").read_text(encoding="utf-8")
    query = re.search(r'R"sql\((.*)\)sql"', source, re.DOTALL)[1].replace("$1", "%s")
    table = "CREATE TABLE IF NOT EXISTS item (sku text DEFAULT '--'); /* CREATE TABLE IF NOT EXISTS old () */ "
    tables = table + 'create unique index if not exists "One" on only item(sku) -- CREATE TABLE IF NOT EXISTS older'
    with psycopg.connect(server.url("postgres")) as session:
        session.execute(f"CREATE SCHEMA tenant; SET search_path = tenant; {tables}\n; RESET search_path; {table}")
        assert session.execute(query, [tables]).fetchone() == ('"One"',)
        session.execute(tables)
        assert session.execute(query, [tables]).fetchone() == (None,)
