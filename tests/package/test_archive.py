"""The archive and the wheel of `scripts/package programs`. campaign_archive.py runs them beside other glibcs."""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import needs
import pytest
from foreign_root import TOPIC, ForeignRoot, check_event, check_transaction_over_tls, make_packages
from machine import Machine
from mysql_server import MysqlServer
from ports import free_ports
from stack import program, wait_until

PROGRAMS = ("concordatd", "concordat", "concordat-relay")
PAGE = (needs.SOURCE / "docs/operating/install.md").read_text(encoding="utf-8")
ON_A_SERVER, WITH_PIP = re.findall(r"^```sh\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL)
HOME = "opt/my programs:new"  # the loader splits lists of folders at a colon


@pytest.fixture(scope="module")
def packages(tmp_path_factory) -> tuple[Path, Path]:
    return make_packages(tmp_path_factory.mktemp("packages"))


@pytest.fixture(scope="module")
def root(packages, tmp_path_factory) -> ForeignRoot:
    """Has no C library, no shell and no /proc. Links on its PATH lead to the archive."""
    folder = tmp_path_factory.mktemp("root")
    (folder / HOME).mkdir(parents=True)
    subprocess.run(["tar", "-xf", packages[0], "--strip-components=1"], cwd=folder / HOME, check=True)
    (folder / "bin").mkdir()
    for name in PROGRAMS:
        (folder / "bin" / name).symlink_to(f"/{HOME}/bin/{name}")
    return ForeignRoot(folder, "/bin")


@pytest.fixture(scope="module")
def installed(packages, tmp_path_factory) -> Path:
    """The folder `bin` of a virtual environment with the wheel."""
    folder = tmp_path_factory.mktemp("venv")
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", folder], check=True)
    enter = f'. {folder}/bin/activate; pip() {{ {sys.executable} -m pip --python {folder}/bin/python "$@"; }}\n'
    subprocess.run(["bash", "-ec", enter + WITH_PIP], cwd=packages[1].parent, check=True)
    return folder / "bin"


def test_the_archive_has_at_most_20_mb(packages):
    assert packages[0].stat().st_size <= 20_000_000


def test_a_transaction_runs_over_tls_with_the_authorities_of_the_system(root):
    check_transaction_over_tls(root)


def test_iconv_finds_the_charsets_of_the_archive(packages, tmp_path):
    subprocess.run(["tar", "-xf", packages[0], "--strip-components=1"], cwd=tmp_path, check=True)
    convert = ["iconv", "-f", "windows-1252", "-t", "utf-8"]
    environment = os.environ | {"GCONV_PATH": str(tmp_path / "lib/gconv"), "LD_DEBUG": "files"}
    done = subprocess.run(convert, input=b"\x80", env=environment, capture_output=True, check=True)
    assert done.stdout.decode() == "€"
    assert f"{tmp_path}/lib/gconv/CP1252.so" in done.stderr.decode()
    assert b"GCONV_PATH" in (tmp_path / "bin/concordatd").read_bytes()


def test_an_event_is_published(root):
    mock = [program("kafka_probe"), "mock", "1", TOPIC]
    with subprocess.Popen(mock, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as broker:
        check_event(root, broker.stdout.readline().strip())


def test_the_login_at_mysql_finds_its_plugin(root):
    needs.mysql()
    with MysqlServer("mysql") as server:
        server.create_database("stock")
        root.run("concordat", "schema", "apply", "--database", server.url("stock"))
        assert ("concordat_outbox",) in server.execute("stock", "SHOW TABLES")


def test_each_library_has_its_notice_and_its_version(root):
    share = root.folder / HOME / "share"
    components = json.loads((share / "libraries.cdx.json").read_bytes())["components"]
    versions = {component["name"]: component["version"] for component in components}
    assert versions.pop("gcc") == subprocess.check_output(["g++", "-dumpfullversion"], text=True).strip()
    assert b"GCC RUNTIME LIBRARY EXCEPTION" in (share / "notices/gcc.txt").read_bytes()
    names = set(versions)
    listed = subprocess.check_output(["dpkg-query", "--listfiles", *names], text=True)
    files = {file.name for file in (root.folder / HOME / "lib").rglob("*.so*")}
    assert "libc.so.6" in files
    assert files - {Path(line).name for line in listed.splitlines()} == {"libstdc++.so.6", "libgcc_s.so.1"}
    assert {"nlohmann-json3-dev", "libraft-dev"} <= names
    for name, version in versions.items():
        assert version == subprocess.check_output(["dpkg-query", "-Wf${Version}", name], text=True)
        assert b"copyright" in (share / f"notices/{name}.txt").read_bytes().lower()
    assert b"GNU LESSER GENERAL PUBLIC LICENSE" in (share / "notices/common-licenses/LGPL-2.1").read_bytes()


def test_the_page_installs_and_upgrades_a_service(packages, tmp_path_factory):
    needs.systemd()
    shared = tmp_path_factory.mktemp("shared")
    shutil.copy(packages[0], shared)
    machine = Machine(tmp_path_factory.mktemp("machine"), shared)
    try:
        machine.run(f"cd /mnt\n{ON_A_SERVER}systemctl enable --now concordatd")
        machine.run("/usr/local/bin/concordat participant set stock --url http://127.0.0.1:9001")
        machine.run(f"cd /mnt\n{ON_A_SERVER}systemctl reload concordatd; systemctl restart concordatd")
        assert "stock" in machine.run("/usr/local/bin/concordat participant list")
    finally:
        machine.stop()


def test_a_copied_launcher_names_the_way_out(root, tmp_path):
    copy = shutil.copy(root.folder / HOME / "bin/concordat", tmp_path)
    done = subprocess.run([copy, "--version"], capture_output=True, text=True, check=False)
    assert done.returncode == 126
    assert "link to its bin/ instead of copying" in done.stderr and done.stderr.count("\n") == 1


def test_the_wheel_starts_a_node_that_keeps_its_name_and_leaves_commands_alone(installed):
    (port,) = free_ports(1)
    client = [installed / "concordat", "--server", f"http://127.0.0.1:{port}"]
    environment = {"PATH": os.defpath, "SSL_CERT_FILE": "/own/authorities.pem"}
    with subprocess.Popen([installed / "concordatd", "--dev", "--listen", f"127.0.0.1:{port}"]) as node:
        try:
            wait_until(lambda: subprocess.run([*client, "selftest"], check=False).returncode == 0, "the node answers")
            assert Path(f"/proc/{node.pid}/comm").read_text(encoding="utf-8") == "concordatd\n"
            shown = subprocess.check_output([*client, "lock", "run", "job", "--", "env"], env=environment, text=True)
        finally:
            node.send_signal(signal.SIGTERM)
    assert node.returncode == 0
    inherited = dict(line.split("=", 1) for line in shown.splitlines())
    assert {
        name: value for name, value in inherited.items() if not name.startswith(("CONCORDAT_", "LC_"))
    } == environment
