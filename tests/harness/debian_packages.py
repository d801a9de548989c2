"""Downloads packages of Debian without installing them. It needs no root, and leaves the system's apt as it is.

apt uses the machine's mirror and checks Debian's signature. The results stay in the user's cache.
"""

from __future__ import annotations

import fcntl
import getpass
import hashlib
import os
import platform
import subprocess
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path

_CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "concordat" / "debian"
_KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
_RAFT_ARCHIVE = "raft_0.22.1.orig.tar.gz"


def raft_source() -> Path:
    """The source archive of libraft, for CONCORDAT_RAFT_SOURCE."""

    def download(work: Path, result: Path) -> None:
        apt = _private_apt(work, "deb-src", ["trixie"])
        subprocess.run([*apt, "source", "--download-only", "raft"], cwd=work, check=True)
        (work / _RAFT_ARCHIVE).rename(result)

    return _cached(_RAFT_ARCHIVE, download)


def unpacked_root(architecture: str, packages: Iterable[str]) -> Path:
    """A folder with these packages of this machine's release, and with all that they depend on."""
    release = _release()
    # Debian 12 also has an older libraft, which apt would prefer.
    from_backports = {"libraft-dev"} if release == "bookworm" else set()
    names = sorted(f"{name}/{release}-backports" if name in from_backports else name for name in packages)

    def unpack(work: Path, root: Path) -> None:
        options = (f"APT::Architecture={architecture}", f"APT::Architectures={architecture}")
        apt = _private_apt(work, "deb", [release, f"{release}-backports"], *options)
        subprocess.run([*apt, "install", "--download-only", "--no-install-recommends", *names], check=True)
        for package in sorted(work.glob("archives/*.deb")):
            subprocess.run(["dpkg-deb", "--extract", package, root], check=True)
        if not (root / "lib").exists():
            (root / "lib").symlink_to("usr/lib")
        _make_links_relative(root)

    digest = hashlib.sha256(" ".join(names).encode()).hexdigest()[:12]
    return _cached(f"{release}-{architecture}-{digest}", unpack)


def _cached(name: str, make: Callable[[Path, Path], None]) -> Path:
    """`make` gets a folder to work in, and the path to create. Only a complete result enters the cache."""
    _CACHE.mkdir(parents=True, exist_ok=True)
    with open(_CACHE / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (_CACHE / name).exists():
            with tempfile.TemporaryDirectory(dir=_CACHE) as work:
                result = Path(work, "result")
                make(Path(work), result)
                result.rename(_CACHE / name)
    return _CACHE / name


def _release() -> str:
    return platform.freedesktop_os_release()["VERSION_CODENAME"]


def _mirror() -> str:
    command = ["apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)"]
    # Other vendors name their suites after the release too, but only Debian has one for its updates.
    for suite in (f"{_release()}-updates", _release()):
        if mirrors := subprocess.check_output([*command, f"Release: {suite}"], text=True).split():
            return mirrors[0]
    raise RuntimeError(f"apt has no entry for Debian {_release()}")


def _private_apt(folder: Path, kind: str, suites: list[str], *options: str) -> list[str]:
    """Fetches the lists of these suites into the folder, and returns the command that uses them."""
    for part in ("lists", "archives"):
        (folder / part / "partial").mkdir(parents=True)
    (folder / "status").touch()
    entries = (f"{kind} [signed-by={_KEYRING}] {_mirror()} {suite} main\n" for suite in suites)
    (folder / "sources.list").write_text("".join(entries))
    # The system's hooks would work on the system's cache.
    (folder / "apt.conf").write_text("#clear APT::Update;\n")
    settings = (
        f"Dir::Etc::SourceList={folder}/sources.list",
        "Dir::Etc::SourceParts=/dev/null",
        f"Dir::State={folder}",
        f"Dir::State::status={folder}/status",
        f"Dir::Cache={folder}",
        f"APT::Sandbox::User={getpass.getuser()}",
        "Acquire::Retries=5",
        *options,
    )
    apt = ["apt-get", "-qq", f"--config-file={folder}/apt.conf", *(f"--option={setting}" for setting in settings)]
    subprocess.run([*apt, "update", "--error-on=any"], check=True)
    return apt


def _make_links_relative(root: Path) -> None:
    """An absolute link would lead to the files of this machine."""
    for link in [path for path in root.rglob("*") if path.is_symlink()]:
        target = link.readlink()
        if target.is_absolute():
            link.unlink()
            link.symlink_to(os.path.relpath(root / target.relative_to("/"), link.parent))
