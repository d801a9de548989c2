"""A root file system of another distribution, in which the programs of scripts/package run as an ordinary user."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from certificates import Certificates
from collector import Collector
from fake_participant import FakeParticipant
from needs import ROOT, SOURCE
from ports import free_ports
from postgres import PostgresCluster
from stack import program, wait_until

FEDORA_AUTHORITIES = "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"
TOPIC = "outbox.event.orders"


def make_packages(folder: Path) -> tuple[Path, Path]:
    """Returns the archive and the wheel."""
    script = SOURCE / "scripts/package_programs.py"
    subprocess.run([sys.executable, script, os.environ["CONCORDAT_BUILD_DIR"], folder], check=True)
    (archive,), (wheel,) = folder.glob("*.tar.gz"), folder.glob("*.whl")
    return archive, wheel


class ForeignRoot:
    """Its system trusts one authority, which signs `certificates`. `path` is its PATH."""

    def __init__(self, folder: Path, path: str) -> None:
        self.folder = folder
        self.environment = {"PATH": path}
        for name in ("tmp", "dev", Path(FEDORA_AUTHORITIES).parent):
            (folder / name).mkdir(parents=True, exist_ok=True)
        (folder / "dev/null").touch()
        (folder / "etc/hosts").write_text("127.0.0.1 localhost\n", encoding="ascii")
        self.certificates = Certificates(folder / "tls")
        shutil.copy(self.certificates.authority, folder / FEDORA_AUTHORITIES)
        for file in (folder, folder / "tmp", folder / "dev/null", folder / "tls", *(folder / "tls").iterdir()):
            file.chmod(0o777)

    def command(self, *arguments: object) -> list[str]:
        variables = (f"{name}={value}" for name, value in self.environment.items())
        chroot = shutil.which("chroot") or "/usr/sbin/chroot"
        # The user is the one that runs the tests, unless that is root. So pytest can remove the files.
        user = f"--userspec={os.getuid() or 10001}:{os.getgid() or 10001}"
        return [*ROOT, "env", "-i", *variables, chroot, user, str(self.folder), *map(str, arguments)]

    def run(self, *arguments: object) -> str:
        done = subprocess.run(self.command(*arguments), capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    @contextmanager
    def running(self, *arguments: object) -> Iterator[subprocess.Popen]:
        with subprocess.Popen(self.command(*arguments), stdin=subprocess.DEVNULL) as process:
            try:
                yield process
            finally:
                process.terminate()
        assert process.returncode == 0

    def succeeds(self, *arguments: object) -> bool:
        return subprocess.run(self.command(*arguments), capture_output=True, timeout=120, check=False).returncode == 0


def check_transaction_over_tls(root: ForeignRoot) -> None:
    """No setting names an authority. The client, the node and its exporter of spans must find the system's."""
    (port,) = free_ports(1)
    served = root.certificates.served()
    client = ("concordat", "--server", f"https://localhost:{port}")
    with FakeParticipant(served) as stock, Collector(served) as collector:
        settings = {
            "node": {"data_directory": f"/tmp/node-{port}"},
            "api": {"listen": f"127.0.0.1:{port}"},
            "tls": {"certificate_file": "/tls/localhost.pem", "key_file": "/tls/localhost.key"},
            "tracing": {"endpoint": collector.url},
        }
        (root.folder / "etc/concordatd.yaml").write_text(json.dumps(settings), encoding="utf-8")
        with root.running("concordatd", "--config", "/etc/concordatd.yaml"):
            wait_until(
                lambda: root.succeeds(*client, "participant", "set", "stock", "--url", stock.url), "the node answers"
            )
            submit = ("txn", "submit", "--xid", "order-1", "--completion", "--branch", "stock={}")
            assert json.loads(root.run(*client, "--output", "json", *submit))["outcome"] == "committed"
            (first, *_) = stock.of("order-1")
            trace = {name.lower(): value for name, value in first.headers.items()}["traceparent"].split("-")[1]
            wait_until(lambda: collector.trace(trace), "the spans arrive")


def check_event(root: ForeignRoot, bootstrap: str) -> None:
    with PostgresCluster() as postgres:
        url = postgres.url()
        root.run("concordat", "schema", "apply", "--database", url)
        postgres.execute(
            "postgres",
            "INSERT INTO concordat_outbox (topic, key, type, payload) VALUES ('orders', '17', 'placed', 'lamp')",
        )
        relay = (f"--database.conninfo={url}", f"--kafka.bootstrap_servers={bootstrap}", "--http.port=0")
        with root.running("concordat-relay", *relay):
            wait_until(lambda: not postgres.execute("postgres", "TABLE concordat_outbox"), "the outbox is empty")
    dump = subprocess.check_output([program("kafka_probe"), "dump", bootstrap, TOPIC], text=True)
    assert {(record["key"], record["value"]) for record in map(json.loads, dump.splitlines())} == {("17", "lamp")}
