"""The table of releases: the files of each, and the programs of the last one, which run beside today's.

    released.since("0.5.0")                      # the commits of that release and of all later ones
    released.program(released.LAST, "concordatd")  # a path; a test skips where the clone does not have that history

Each program is built once and kept in the user's cache (XDG_CACHE_HOME), for all clones of a machine. From any process; one
builds, the others wait. As a program, this file builds what the jobs `upgrades` and `compatibility` need.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import subprocess
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import needs

PROGRAMS = ("concordatd", "order-service", "inventory-service", "concordat-relay", "shipping-service")


@dataclass(frozen=True)
class Release:
    version: str
    commit: str
    last_migration: int  # for PostgreSQL
    last_mysql_migration: int  # 0 if it has none

    @property
    def last_migrations(self) -> dict[str, int]:
        """By their folder in migrations/."""
        numbers = {"participant": self.last_migration, "participant-mysql": self.last_mysql_migration}
        return {folder: number for folder, number in numbers.items() if number}


# All releases, the oldest first. Every list of releases in the tests comes from this table.
RELEASES = (
    Release("0.1.0", "aa1b374", 6, 0),
    Release("0.2.0", "f02bd46", 9, 0),
    Release("0.3.0", "825b72f", 13, 0),
    Release("0.4.0", "e141d34", 16, 4),
    Release("0.5.0", "8b047cc", 22, 14),
    Release("0.6.0", "a9d3697", 30, 21),
    Release("0.7.0", "509c043a", 32, 23),
    Release("0.8.0", "e744193f", 34, 24),
    Release("0.9.0", "e250af68", 35, 25),
)
VERSIONS = {one.commit: one.version for one in RELEASES}
LAST = RELEASES[-1].commit

_CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "concordat" / "released"
# What compiles soonest.
_OPTIONS = (
    "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_C_COMPILER=clang-19", "-DCMAKE_CXX_COMPILER=clang++-19",
    "-DCMAKE_C_FLAGS_DEBUG=-O0", "-DCMAKE_CXX_FLAGS_DEBUG=-O0 -w", "-DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=lld",
    "-DCONCORDAT_BUILD_TESTS=OFF", "-DCONCORDAT_WERROR=OFF", "-DCONCORDAT_TOGETHER=16")


def commit_of(version: str) -> str:
    return {one.version: one.commit for one in RELEASES}[version]


def release_of(commit: str) -> Release:
    return {one.commit: one for one in RELEASES}[commit]


def since(version: str) -> list[str]:
    """The commits of this release and of all later ones."""
    commits = list(VERSIONS)
    return commits[commits.index(commit_of(version)):]


def _run(*command: object) -> None:
    done = subprocess.run([str(part) for part in command], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, command))} failed:\n{done.stdout[-4000:]}")


def _unpack(commit: str, folder: Path) -> None:
    """Its sources; what was interrupted begins anew."""
    if (folder / "source").exists():
        return
    new = folder / "source.new"
    shutil.rmtree(new, ignore_errors=True)
    new.mkdir(parents=True)
    _run("git", "-C", needs.SOURCE, "archive", "--output", folder / "source.tar", commit)
    _run("tar", "-xf", folder / "source.tar", "-C", new)
    (folder / "source.tar").unlink()
    new.rename(folder / "source")


def _add_branch_service(source: Path) -> None:
    """Adds the one folder of tests that has this program. Ninja then configures an earlier build again."""
    listed, line = source / "CMakeLists.txt", "add_subdirectory(tests/integration/postgres)\n"
    if line not in listed.read_text(encoding="utf-8"):
        with open(listed, "a", encoding="utf-8") as file:
            file.write(line)


def build(commit: str, *names: str) -> Path:
    """The folder with these programs of a released version. What is there already costs a moment."""
    assert commit == LAST, "only the programs of the last release run beside today's"
    needs.history(commit)
    folder = _CACHE / commit
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        _unpack(commit, folder)
        if "branch_service" in names:
            _add_branch_service(folder / "source")
        if not (folder / "build" / "build.ninja").exists():
            _run("cmake", "-G", "Ninja", "-S", folder / "source", "-B", folder / "build", *_OPTIONS)
        _run("ninja", "-C", folder / "build", "-j", len(os.sched_getaffinity(0)), *names)
    return folder / "build" / "bin"


def paths(commit: str, folder: str) -> list[str]:
    """The files below a folder of a released version, in the order of their names."""
    needs.history(commit)
    return subprocess.check_output(["git", "-C", needs.SOURCE, "ls-tree", "-r", "--name-only", commit, folder], text=True).splitlines()


@cache
def text(commit: str, path: str) -> str:
    """A file of a released version."""
    needs.history(commit)
    return subprocess.check_output(["git", "-C", needs.SOURCE, "show", f"{commit}:{path}"], encoding="utf-8")


@cache
def program(commit: str, name: str) -> Path:
    """concordatd, concordat, concordat-relay, order-service, inventory-service, shipping-service or branch_service."""
    return build(commit, name) / name


if __name__ == "__main__":
    print(build(LAST, *PROGRAMS, "concordat", "branch_service"))
