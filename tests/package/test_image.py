"""The files of the container image: what `docker build` puts in it runs without anything else, as an ordinary user."""

from __future__ import annotations

import os
import re
import shutil
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from machine import ROOT

SOURCE = Path(os.environ["CONCORDAT_SOURCE_DIR"])
BUILD = Path(os.environ["CONCORDAT_BUILD_DIR"])
VERSION = re.search(r"VERSION (\d+\.\d+\.\d+)", (SOURCE / "CMakeLists.txt").read_text(encoding="utf-8")).group(1)
USER = "10001:10001"  # as in the Helm chart


def written(tmp_path_factory, *options: str) -> Iterator[Path]:
    folder = tmp_path_factory.mktemp("image")
    for parent in (folder, *folder.parents[:2]):
        parent.chmod(0o755)  # the user of the image must reach it
    script = SOURCE / "scripts/package_image.py"
    subprocess.run([*ROOT, "python3", "-B", script, *options, BUILD, folder], check=True, timeout=100)
    yield folder
    subprocess.run([*ROOT, "rm", "-r", folder], check=True)


@pytest.fixture(scope="module")
def image(tmp_path_factory) -> Iterator[Path]:
    yield from written(tmp_path_factory)


@pytest.fixture(scope="module")
def examples(tmp_path_factory) -> Iterator[Path]:
    yield from written(tmp_path_factory, "--examples")


def executables(image: Path) -> set[str]:
    return {path.name for path in image.rglob("*") if path.is_file() and os.access(path, os.X_OK) and ".so" not in path.name}


def inside(image: Path, *command: str) -> list[str]:
    return [*ROOT, shutil.which("chroot") or "/usr/sbin/chroot", f"--userspec={USER}", str(image), *command]


@pytest.mark.parametrize("program", ["concordatd", "concordat", "concordat-relay"])
def test_program_finds_its_libraries(image, program):
    done = subprocess.run(inside(image, f"/usr/bin/{program}", "--version"), capture_output=True, text=True, timeout=30,
                          check=False)
    assert done.returncode == 0, done.stderr
    assert VERSION in done.stdout


def test_nothing_but_programs_and_libraries_can_be_executed(image):
    assert executables(image) == {"concordatd", "concordat", "concordat-relay"}


def test_the_examples_find_their_libraries_and_come_without_a_node(examples):
    assert executables(examples) == {"order-service", "inventory-service", "shipping-service", "concordat"}
    assert not (examples / "etc/concordat").exists()
    for program in executables(examples):
        done = subprocess.run(inside(examples, f"/usr/bin/{program}", "--help"), capture_output=True, text=True, timeout=30,
                              check=False)
        assert done.returncode == 0, done.stderr


def test_image_is_small(image):
    """45 MB on Debian 12, and 3 MB of notices."""

    def size(folder: Path) -> int:
        sizes = {path.stat().st_ino: path.stat().st_size for path in folder.rglob("*") if path.is_file()}
        return sum(sizes.values())  # links count once

    notices = size(image / "opt/concordat/share/notices")
    assert size(image) - notices < 46 * 2**20 and notices < 4 * 2**20


def test_the_plugin_for_the_login_at_mysql_is_where_its_library_looks(image):
    (plugin,) = image.rglob("caching_sha2_password.so")
    (library,) = image.rglob("libmariadb.so.3")
    assert plugin.parent == library.parent / "libmariadb3/plugin"  # test_archive.py logs in with this layout


@pytest.mark.parametrize("name", ["image", "examples"])
def test_each_library_has_a_package_record_and_a_notice(request, name):
    """Scanners read the records, and choose the advisories by os-release."""
    folder = request.getfixturevalue(name)
    records = {path.name: path.read_text(encoding="utf-8") for path in (folder / "var/lib/dpkg/status.d").iterdir()}
    listed = subprocess.check_output(["dpkg-query", "--listfiles", *records], text=True)
    libraries = {path.name for path in folder.rglob("*.so*")}
    assert "libssl.so.3" in libraries
    assert libraries - {Path(line).name for line in listed.splitlines()} == {"libstdc++.so.6", "libgcc_s.so.1"}
    assert "pkg:generic/gcc@" in (folder / "opt/concordat/share/libraries.cdx.json").read_text(encoding="utf-8")
    assert "ca-certificates" in records
    for package, record in records.items():
        assert record.startswith(f"Package: {package}\n") and "\nVersion: " in record
        assert b"copyright" in (folder / "usr/share/doc" / package / "copyright").read_bytes().lower()
    assert "\nID=debian\n" in (folder / "etc/os-release").read_text(encoding="utf-8")


def test_authorities_are_where_openssl_looks(image):
    assert b"BEGIN CERTIFICATE" in (image / "usr/lib/ssl/cert.pem").read_bytes()


def test_a_node_runs_with_the_settings_of_the_image(image):
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{free.getsockname()[1]}"
    command = inside(image, "/usr/bin/concordatd", "--config", "/etc/concordat/concordatd.yaml", "--listen", address)
    with subprocess.Popen(command) as node:
        try:
            subprocess.run(["curl", "--silent", "--show-error", "--fail", "--retry-all-errors", "--retry", "600",
                            "--retry-delay", "0", "--retry-max-time", "60", f"http://{address}/readyz"], check=True, timeout=90)
        finally:
            node.terminate()
    assert (image / "var/lib/concordat").stat().st_uid == 10001
