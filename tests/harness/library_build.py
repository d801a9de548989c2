"""Keeps the builds of the libraries in the user's cache, for all clones, by a hash of their inputs.

A build runs in a copy of its inputs, so it fails if it reads a file of the tree that the hash does not cover.
"""

import fcntl
import hashlib
import io
import os
import shutil
import subprocess
import tarfile
import time
from pathlib import Path

import needs
from stack import SOURCE

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "concordat" / "libraries"
# A build can have 200 MB, and each edit of a library makes one. Another clone's run may still use the recent ones.
KEPT_SECONDS = 2 * 3600
KEPT_BUILDS = 3  # of any age
_PRODUCTS = {"__pycache__", ".pytest_cache", "node_modules", "target"}


def files_of_tree(paths):
    """Maps the name of each file at or below the paths to its content."""
    files = (file for path in paths for file in (SOURCE / path, *(SOURCE / path).rglob("*")) if file.is_file())
    names = (file.relative_to(SOURCE) for file in files)
    return {str(name): (SOURCE / name).read_bytes() for name in names if _PRODUCTS.isdisjoint(name.parts)}


def files_of_commit(commit, paths):
    """As files_of_tree(). An older commit lacks the inputs that were added later."""
    needs.history(commit)
    present = subprocess.check_output(["git", "-C", SOURCE, "ls-tree", "--name-only", commit, *paths], text=True)
    assert present, f"{commit} has none of {paths}"
    archive = subprocess.check_output(["git", "-C", SOURCE, "archive", commit, *present.splitlines()])
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        return {member.name: tar.extractfile(member).read() for member in tar if member.isfile()}


class Build:
    """The folder for one set of `files`. `recipe` is a text with all other inputs, such as the compiler's version.

    A build may list files outside its folder in `borrowed`, one on each line. It is made again if one of them is gone.
    """

    def __init__(self, name, files, recipe):
        digests = sorted((path, hashlib.sha256(content).hexdigest()) for path, content in files.items())
        self.folder = CACHE / name / hashlib.sha256(repr((recipe, digests)).encode()).hexdigest()[:16]
        self.copy = self.folder / "source archive"  # users have spaces in their paths
        self._files = files

    def ensure(self, make):
        """Calls `make()` unless an earlier call has succeeded. Other threads and processes wait for it."""
        self.folder.parent.mkdir(parents=True, exist_ok=True)
        with (self.folder.parent / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not self._is_complete():
                self._remove_unused_builds()
                self._copy_inputs()
                make()
                (self.folder / "complete").touch()
            os.utime(self.folder)

    def _is_complete(self):
        listed = self.folder / "borrowed"
        borrowed = listed.read_text(encoding="utf-8").splitlines() if listed.exists() else []
        return all(map(os.path.exists, [self.folder / "complete", *borrowed]))

    def _remove_unused_builds(self):
        last_use = {folder: folder.stat().st_mtime for folder in self.folder.parent.iterdir() if folder.is_dir()}
        newest = sorted(last_use, key=last_use.get)[-KEPT_BUILDS:]
        for folder, used in last_use.items():
            if folder == self.folder or (folder not in newest and used < time.time() - KEPT_SECONDS):
                (folder / "complete").unlink(missing_ok=True)  # first, because the removal can be interrupted
                shutil.rmtree(folder)

    def _copy_inputs(self):
        for name, content in self._files.items():
            (self.copy / name).parent.mkdir(parents=True, exist_ok=True)
            (self.copy / name).write_bytes(content)
