"""The commands of the pages in docs/sdk, typed as they stand. campaign_pages.py has the slow languages."""

import contextlib
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import manual
import pytest
from language import Language
from postgres import PostgresCluster
from stack import SOURCE, Cluster, free_ports, program, wait_until

pytestmark = pytest.mark.timeout(1500, func_only=True)  # without a cache, Go compiles its standard library


class Reader:
    """Has the shell of the tutorial: its node, its PostgreSQL and the inventory. Only ports and paths differ."""

    def __init__(self, postgres: PostgresCluster, coordinator: Cluster, stock: str, folder: Path) -> None:
        self.postgres, self.stock, self.folder = postgres, stock, folder
        self.environment = os.environ | {
            "CONCORDAT_COORDINATORS": coordinator.urls[0],
            "PATH": f"{program('concordat').parent}:{Path(sys.executable).parent}:{os.environ['PATH']}",
        }

    def clone(self, *paths: str) -> Path:
        """Returns a repository with these parts of the tree, so that no command writes into the tree."""
        subprocess.run(["sh", SOURCE / "tests/languages/repository", SOURCE, *paths], cwd=self.folder, check=True)
        return self.folder / "repository"

    def type(self, commands: str, folder: Path, status: int = 0, **variables: str) -> str:
        """Returns what the commands print, and ends the programs that they leave running."""
        [port] = free_ports(1)
        commands = (
            re.sub(r"(?<=[=:])808\d\b", str(port), commands)
            .replace("--host=/tmp --port=5433", f"--host={self.postgres.directory} --port={self.postgres.port}")
            .replace("127.0.0.1:5433", f"127.0.0.1:{self.postgres.port}")
            .replace("/path/to/concordat", str(self.folder / "repository"))
        )
        log, of_other_tests = self.folder / "printed", set(self.postgres.prepared_transactions())
        with log.open("w") as output:
            shell = subprocess.Popen(
                ["bash", "-ec", commands],
                cwd=folder,
                env=self.environment | variables,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                shell.wait(1200)
            assert shell.returncode == status, log.read_text()
            wait_until(
                lambda: of_other_tests.issuperset(self.postgres.prepared_transactions()),
                "all branches end",
                explain=log.read_text,
            )
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()
        return log.read_text()

    def lamps(self) -> int:
        [(quantity,)] = self.postgres.execute(self.stock, "SELECT quantity FROM stock")
        return quantity

    def order_a_lamp(self, language: str, folder: Path, **variables: str) -> None:
        """Follows the section "A transaction", and then the saga that orders too much, if the page has one."""
        page, before = f"docs/sdk/{language}.md", self.lamps()
        [order], sagas = manual.blocks(page, "sh", "A transaction"), manual.blocks(page, "sh", "Sagas")
        printed = self.type("".join([order, *sagas]), folder, status=1 if sagas else 0, **variables)
        assert re.search("^committed$", printed, re.MULTILINE), printed
        assert ("out of stock" in printed) == bool(sagas), printed
        assert self.postgres.execute(language, "SELECT * FROM orders WHERE quantity = 1") == [(f"{language}-order", 1)]
        assert self.lamps() == before - 1


@pytest.fixture
def reader(postgres: PostgresCluster, coordinator: Cluster, stock: str, tmp_path: Path) -> Reader:
    if not postgres.execute("postgres", "SELECT 1 FROM pg_roles WHERE rolname = 'shop'"):
        postgres.execute("postgres", "CREATE ROLE shop LOGIN CREATEDB")
    postgres.execute(stock, "UPDATE stock SET quantity = 10")
    return Reader(postgres, coordinator, stock, tmp_path)


@pytest.mark.library("python")
def test_python(reader: Reader, tmp_path: Path) -> None:
    clone, installed = reader.clone("participant-sdk/python"), str(tmp_path / "installed")
    [install] = manual.blocks("docs/sdk/python.md", "sh", "Install")
    # pip reads "0" as "no isolation", and then builds with the flit_core of the tests.
    reader.type(install, clone, PIP_TARGET=installed, PIP_NO_INDEX="1", PIP_NO_BUILD_ISOLATION="0")
    reader.order_a_lamp("python", clone, PYTHONPATH=installed)


@pytest.mark.library("go")
def test_go(reader: Reader) -> None:
    """go/outside has the section "Install". In the tree, Go finds the packages that it has compiled before."""
    Language("go").install()
    reader.order_a_lamp("go", SOURCE)
