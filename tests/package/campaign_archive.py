"""The archive and the wheel in roots that have only the glibc of CentOS 7 or AlmaLinux 10, with a real broker."""

from __future__ import annotations

import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from foreign_root import TOPIC, ForeignRoot, check_event, check_transaction_over_tls, make_packages
from kafka import KafkaBroker
from stack import program


def install(prefix: Path, *packages: str) -> None:
    subprocess.run(["micromamba", "create", "-qy", "-p", prefix, "-c", "conda-forge", *packages], check=True)


@pytest.fixture(scope="module")
def packages(tmp_path_factory) -> tuple[Path, Path]:
    return make_packages(tmp_path_factory.mktemp("packages"))


@pytest.fixture(scope="module")
def broker() -> Iterator[KafkaBroker]:
    with KafkaBroker() as running:
        yield running


@pytest.fixture(scope="module")
def python(tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("python") / "prefix"
    install(folder, "python=3.15", "pip")
    return folder


@pytest.fixture(params=["2.17", "2.39"])
def glibc(request, tmp_path) -> Path:
    install(tmp_path / "prefix", f"sysroot_linux-64={request.param}")
    return next((tmp_path / "prefix").glob("*-linux-gnu/sysroot"))


def check_both(root: ForeignRoot, broker: KafkaBroker, began: float) -> None:
    check_transaction_over_tls(root)
    print(f"\nthe first transaction was committed after {time.monotonic() - began:.1f} s")
    subprocess.run([program("kafka_probe"), "create", broker.bootstrap, f"{TOPIC}:1"], check=True)
    check_event(root, broker.bootstrap)
    subprocess.run([program("kafka_probe"), "delete", broker.bootstrap, TOPIC], check=True)


def test_the_archive(packages, glibc, broker):
    began = time.monotonic()
    (glibc / "opt").mkdir()
    subprocess.run(["tar", "-xf", packages[0], "--strip-components=1", "-C", glibc / "opt"], check=True)
    check_both(ForeignRoot(glibc, "/opt/bin"), broker, began)


def test_the_wheel(packages, glibc, python, broker):
    """The root also has a Python, whose pip must accept the wheel's tags."""
    shutil.copytree(python, glibc / "opt", symlinks=True)
    shutil.copy(packages[1], glibc)
    root = ForeignRoot(glibc, "/tmp/venv/bin")
    root.environment["LD_LIBRARY_PATH"] = "/opt/lib"  # for Python. The programs must not take its libraries.
    root.run("/opt/bin/python", "-m", "venv", "/tmp/venv")
    began = time.monotonic()
    root.run("pip", "install", "--no-index", f"/{packages[1].name}")
    check_both(root, broker, began)
