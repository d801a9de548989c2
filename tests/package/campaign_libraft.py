"""Checks which libraft cmake/ConcordatRaft.cmake takes, in a small project. The download is switched off."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from debian_packages import raft_source
from stack import SOURCE

PROJECT = f"""
cmake_minimum_required(VERSION 4.4)
project(conformance C CXX)
set(CMAKE_CXX_STANDARD 23)
set(CONCORDAT_COMPONENTS client)
include("{SOURCE}/cmake/ConcordatSdkDependencies.cmake")
include("{SOURCE}/cmake/ConcordatRaft.cmake")
get_target_property(library concordat_dep::raft INTERFACE_LINK_LIBRARIES)
message(STATUS "links ${{library}}")
add_executable(conformance "{SOURCE}/tests/unit/log/libraft_conformance_test.cpp")
target_include_directories(conformance PRIVATE "{SOURCE}")
target_link_libraries(conformance concordat_dep::raft gtest_main gtest)
"""


def configure(folder: Path, *options: str, archive: Path | str = "", succeeds: bool = True) -> str:
    """Returns what CMake prints, as one line. `archive` goes into its environment."""
    (folder / "CMakeLists.txt").write_text(PROJECT)
    command = ["cmake", "-GNinja", "-Bbuild", "-DFETCHCONTENT_FULLY_DISCONNECTED=ON", *options]
    environment = os.environ | {"CONCORDAT_RAFT_SOURCE": str(archive)}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert (done.returncode == 0) == succeeds, done.stdout + done.stderr
    return " ".join((done.stdout + done.stderr).split())


@pytest.fixture
def prefix(tmp_path: Path) -> Path:
    """A copy of Debian's libraft."""
    library = subprocess.check_output(["cc", "-print-file-name=libraft.a"], text=True).strip()
    for folder, file in {"include": "/usr/include/raft.h", "lib": library}.items():
        (tmp_path / "prefix" / folder).mkdir(parents=True)
        shutil.copy(file, tmp_path / "prefix" / folder)
    return tmp_path / "prefix"


def test_the_archive_gives_a_library_like_that_of_debian(tmp_path: Path) -> None:
    assert "links concordat_raft" in configure(tmp_path, archive=raft_source())
    assert "links concordat_raft" in configure(tmp_path)  # The archive is remembered.
    build = tmp_path / "build"
    subprocess.run(["ninja", "-j1", "-C", build], check=True)
    subprocess.run([build / "conformance"], check=True)
    assert b"__assert_fail" not in (build / "libconcordat_raft.a").read_bytes()
    assert next(build.glob("libraft/*/include/raft.h")).read_bytes() == Path("/usr/include/raft.h").read_bytes()


def test_an_archive_is_judged_by_its_sources(tmp_path: Path) -> None:
    other = tmp_path / "other.tar.gz"
    subprocess.run(["tar", "-xf", raft_source()], cwd=tmp_path, check=True)
    pack = ["tar", "-czf", other, "raft-0.22.1"]
    subprocess.run(pack, cwd=tmp_path, check=True)
    assert "links concordat_raft" in configure(tmp_path, archive=other)
    with open(tmp_path / "raft-0.22.1/src/raft.c", "a") as source:
        source.write("/* A later change, under the same version number. */\n")
    subprocess.run(pack, cwd=tmp_path, check=True)
    assert "is not the source archive" in configure(tmp_path, f"-DCONCORDAT_RAFT_SOURCE={other}", succeeds=False)


def test_an_installed_library_is_used_until_its_header_changes(tmp_path: Path, prefix: Path) -> None:
    assert f"links {prefix}/lib/libraft.a" in configure(tmp_path, f"-DCMAKE_PREFIX_PATH={prefix}")
    with open(prefix / "include/raft.h", "a") as header:
        header.write("/* A later change, under the same version number. */\n")
    output = configure(tmp_path, succeeds=False)
    assert "libraft.a is not used" in output
    assert "set CONCORDAT_RAFT_SOURCE" in output


def test_a_library_with_assertions_gives_way_to_an_earlier_download(tmp_path: Path, prefix: Path) -> None:
    (tmp_path / "check.c").write_text("#include <assert.h>\nvoid check(int term) { assert(term); }\n")
    subprocess.run(["cc", "-c", "check.c"], cwd=tmp_path, check=True)
    subprocess.run(["ar", "r", prefix / "lib/libraft.a", "check.o"], cwd=tmp_path, check=True)
    (tmp_path / "build/libraft").mkdir(parents=True)
    shutil.copy(raft_source(), tmp_path / "build/libraft/source.tar.gz")
    assert "links concordat_raft" in configure(tmp_path, f"-DCMAKE_PREFIX_PATH={prefix}")
