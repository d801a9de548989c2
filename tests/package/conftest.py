from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import needs
import pytest
from machine import Machine

SOURCE = Path(os.environ["CONCORDAT_SOURCE_DIR"])
BUILD = Path(os.environ["CONCORDAT_BUILD_DIR"])


@pytest.fixture(scope="session", autouse=True)
def librdkafka_of_the_system() -> Iterator[None]:
    """Compiling a newer one takes a minute. campaign_release.py tests it, because scripts/release ignores this."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("CONCORDAT_TEST_PACKAGES", "1")
        yield


@pytest.fixture(scope="session")
def package_files(tmp_path_factory) -> dict[str, Path]:
    """Package name -> the Debian package."""
    folder = tmp_path_factory.mktemp("packages")
    subprocess.run(["cpack", "--config", BUILD / "CPackConfig.cmake", "-B", folder], cwd=BUILD, timeout=500, check=True)
    return {file.name.partition("_")[0]: file for file in folder.glob("*.deb")}


@pytest.fixture(scope="session")
def installed(tmp_path_factory) -> Path:
    """The prefix of an installed SDK."""
    prefix = tmp_path_factory.mktemp("prefix")
    subprocess.run(["cmake", "--install", BUILD, "--component", "sdk", "--prefix", prefix], timeout=500, check=True)
    return prefix


def make_earlier_package(package: Path, folder: Path) -> None:
    """These programs with the unit of version 0.1.0, which had no maintainer scripts."""
    subprocess.run(["dpkg-deb", "--raw-extract", package, folder], check=True)
    for script in ("preinst", "postinst", "prerm", "postrm"):
        (folder / "DEBIAN" / script).unlink(missing_ok=True)
    shutil.copy(SOURCE / "tests/package/earlier.service", folder / "usr/lib/systemd/system/concordatd.service")
    subprocess.run(["dpkg-deb", "--root-owner-group", "-Znone", "--build", folder, package.with_name("earlier.deb")],
                   check=True)


@pytest.fixture(scope="session")
def booted(package_files, tmp_path_factory) -> Iterator[Machine]:
    """A machine that sees the packages as /mnt/NAME.deb."""
    needs.systemd()
    shared = tmp_path_factory.mktemp("shared")
    for name, file in package_files.items():
        shutil.copy(file, shared / f"{name}.deb")
    make_earlier_package(shared / "concordatd.deb", tmp_path_factory.mktemp("earlier"))
    machine = Machine(tmp_path_factory.mktemp("machine"), shared)
    yield machine
    machine.stop()
