"""The examples with which the guides begin give the printed results, in Python and in TypeScript."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import manual
import pytest
from guide_snippets import order_lamps_twice, results, run, snippets, transfer
from language import Language
from postgres import PostgresCluster
from stack import Cluster, Program, call, free_ports, wait_until

pytestmark = pytest.mark.timeout(func_only=True)  # the builds have their own limit

PATIENCE = 180
FUNCTIONS = {"commits": "confirm", "aborts": "release"}


class Examples:
    """Runs programs of one language's examples, each with a new database."""

    def __init__(self, language: Language, postgres: PostgresCluster, node: str, folder: Path) -> None:
        self.language, self.postgres, self.node, self.folder = language, postgres, node, folder
        self.running = ExitStack()

    def start(self, example: str, name: str, database: str, port: int, **more: str) -> None:
        settings = {"PORT": str(port), "DATABASE_URL": self.postgres.url(database), "SERVICE_NAME": name}
        settings = self.language.environment(CONCORDAT_COORDINATORS=self.node, **settings, **more)
        *runner, inventory = self.language.command("inventory")
        command = ["env", *map("=".join, settings.items()), *runner, Path(inventory).with_stem(example)]
        service = Program(name, command, self.folder / f"{name}.log")
        service.start()
        self.running.callback(service.kill)
        service.wait_for_url(f"{self.node}/v1/participants/{name}", PATIENCE)
        wait_until(lambda: call("GET", f"http://127.0.0.1:{port}/").status, "it listens", PATIENCE, service.log_tail)

    def row(self, database: str, query: str) -> list[str]:
        """Reads after the database's prepared branches have ended."""
        wait_until(lambda: not self.postgres.prepared_transactions(database), "the branches end", PATIENCE)
        [row] = self.postgres.execute(database, query)
        return list(map(str, row))


@pytest.fixture(params=["python", "typescript"])
def examples(request: pytest.FixtureRequest, postgres: PostgresCluster, tmp_path: Path) -> Iterator[Examples]:
    """Has its own node, because the guides use fixed names."""
    language = Language(request.param)
    language.install()
    with Cluster(1, tmp_path, {"log.fsync": "false"}) as cluster:
        cluster.start()
        examples = Examples(language, postgres, cluster.urls[0], tmp_path)
        with examples.running:
            yield examples


def test_the_participant(examples: Examples, new_database: Callable[..., str]) -> None:
    database = new_database()
    examples.start("inventory", "inventory", database, *free_ports(1))
    examples.postgres.execute(database, "INSERT INTO stock VALUES ('lamp', 10)")
    order_lamps_twice("participants", examples.node, lambda: int(*examples.row(database, "SELECT quantity FROM stock")))


def test_the_reservation(examples: Examples, new_database: Callable[..., str]) -> None:
    """Steps on hold let the test read the wallet between the vote and the decision."""
    database, wallet = new_database(), "SELECT balance, held FROM wallet"
    examples.start("payments", "payments", database, *free_ports(1))
    examples.postgres.execute(database, "INSERT INTO wallet VALUES ('ada', 100, 0)")
    rows = results("reservations")
    for (asks, _, *held), (ends, function, *left) in zip(rows[::2], rows[1::2], strict=True):
        saga = f"{examples.node}/v1/transactions/{ends}"
        payload = {"name": "ada", "amount": int(asks.split()[-1])}
        call("PUT", saga, {"protocol": "saga", "mode": "interactive", "timeout": "10m"})
        step = {"name": "pay", "participant": "payments", "payload": payload, "hold": True}
        wait_until(lambda: call("POST", f"{saga}/steps", step).status == 200, "the vote", PATIENCE)  # noqa: B023
        assert (examples.row(database, wallet), FUNCTIONS[ends]) == (held, function)
        call("POST", f"{saga}/{ends.removesuffix('s')}", {"steps": ["pay"]} if ends == "commits" else None)
        wait_until(lambda: examples.row(database, wallet) != held, function, PATIENCE)  # noqa: B023
        assert examples.row(database, wallet) == left
    assert "committed" in run(snippets("reservations", "sh")[0], CONCORDAT_SERVER=examples.node).stdout
    wait_until(lambda: examples.row(database, wallet) == ["40", "0"], "the command's payment is confirmed", PATIENCE)


def test_the_joined_transfer_and_its_cut(examples: Examples, new_database: Callable[..., str]) -> None:
    banks, ports = {"north": new_database(), "south": new_database()}, free_ports(2)
    north = f"http://127.0.0.1:{ports[0]}"
    for (name, database), port, other in zip(banks.items(), ports, ports[::-1], strict=True):
        examples.start("transfers", name, database, port, SERVICE_PARTNER=f"http://127.0.0.1:{other}")
        examples.postgres.execute(database, "INSERT INTO account VALUES ('ada', 100)")

    def balances() -> list[str]:
        return [examples.row(database, "SELECT balance FROM account")[0] for database in banks.values()]

    for to, amount, *printed in results("joining"):
        assert [transfer(north, to, amount), *balances()] == printed

    second_query = 'balance "$SOUTH"'
    meanwhile = snippets("joining", "sh")[0].rstrip() + " -o /dev/null\n"
    report = manual.block("docs/guides/cuts.md", "psql").replace(second_query, meanwhile + second_query)
    (examples.folder / "report").write_text(report, encoding="utf-8")
    urls = {name.upper(): examples.postgres.url(database) for name, database in banks.items()}
    command = manual.block("docs/guides/cuts.md", "sh -e report")
    done = run(command, examples.folder, CONCORDAT_SERVER=examples.node, NORTH_URL=north, **urls)
    assert [done.stdout] == snippets("cuts", "text"), done.stderr
    assert balances() == ["40", "160"]
