"""The program of docs/sdk/cpp.md as two banks: a `Service` that has only endpoints that join."""

from pathlib import Path

import manual
import pytest
from guide_snippets import results, transfer
from stack import Cluster, Program, call, free_ports, metric, program, wait_until


@pytest.fixture
def banks(databases, tmp_path):
    ports, started = free_ports(2), []
    with Cluster(1, tmp_path) as group:
        group.start()
        try:
            for name, port, other, database in zip("ab", ports, ports[::-1], databases, strict=False):
                command = [program("joined_bank"), "--name", name, "--database", database.url]
                command += ["--coordinator", group.urls[0], "--listen", f"127.0.0.1:{port}"]
                bank = Program(name, [*command, "--partner", f"http://127.0.0.1:{other}"], tmp_path / f"{name}.log")
                bank.url, bank.database = f"http://127.0.0.1:{port}", database
                started.append(bank)
                bank.start()
                bank.wait_for_url(f"{group.urls[0]}/v1/participants/{name}")
                bank.wait_for_url(f"{bank.url}/readyz")
                database.execute("INSERT INTO account VALUES ('ada', 100)")
            yield started
        finally:
            for bank in started:
                bank.kill()


def test_the_page_shows_the_program():
    source = (Path(__file__).parent / "programs/joined_bank.cpp").read_text(encoding="utf-8")
    assert source in manual.blocks("docs/sdk/joining-cpp.md", "cpp")


def test_a_transfer_is_in_both_books_or_in_none(banks):
    def balances():
        wait_until(lambda: not any(bank.database.prepared() for bank in banks), "the branches end")
        return [bank.database.execute("SELECT balance FROM account")[0][0] for bank in banks]

    def send(amount, path="/transfer"):
        return call("POST", banks[0].url + path, {"from": "ada", "to": "ada", "amount": amount}, 90).status, *balances()

    for to, amount, *printed in results("joining"):
        assert [transfer(banks[0].url, to, amount), *map(str, balances())] == printed
    assert send(5, path="/credit") == (400, 70, 130)
    # A handler cannot run twice, so neither a changed table nor a closed connection may fail it.
    banks[1].database.execute("ALTER TABLE account ALTER balance TYPE numeric")
    banks[0].database.execute(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
        "WHERE datname = current_database() AND pid <> pg_backend_pid() AND query LIKE '%DEALLOCATE%'"
    )
    assert send(5) == (200, 65, 135)
    assert metric(banks[1].url, "concordat_branch_votes_total") >= 3
    assert [bank.terminate() for bank in banks] == [0, 0]
