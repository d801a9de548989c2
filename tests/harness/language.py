"""The programs that show a library for another language at work, as tests/languages/LANGUAGE/language.json names them.

All get what they need by their environment: PORT, DATABASE_URL, CONCORDAT_COORDINATORS (comma-separated, perhaps empty) and CONCORDAT_SECRET_FILE (perhaps missing).
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path

import released
from library_build import Build, files_of_commit, files_of_tree
from stack import SOURCE, Program, StackFailure

FOLDER = SOURCE / "tests" / "languages"
LANGUAGES = sorted(path.parent.name for path in FOLDER.glob("*/language.json"))
RELEASE = released.RELEASES[-1].commit


class Language:
    """tests/languages/README.md lists the variants. The released ones take their files from the commit `release`."""

    def __init__(self, name: str, variant: str = "current", release: str = RELEASE) -> None:
        self.name = name
        self.variant = variant
        self.release = release
        self.label = f"{name}-{variant}" + (f"-{release}" if variant.startswith("released-") else "")
        self.folder = FOLDER / name
        self.told = json.loads((self.folder / "language.json").read_text(encoding="utf-8"))
        self.title = self.told["title"]

    def _inputs(self) -> dict[str, bytes]:
        inputs, examples = self.told["inputs"], self.told["examples"]
        files = files_of_commit(self.release, inputs) if self.variant == "released-library" else files_of_tree(inputs)
        if self.variant == "released-examples":
            files = {name: content for name, content in files.items() if not name.startswith(f"{examples}/")}
            files |= files_of_commit(self.release, [examples])
            for name, old, new in self.told.get("upgrade_steps", []):
                path = f"{examples}/{name}"
                assert files[path].count(old.encode()) == 1, f"the upgrade step does not fit {path} of {self.release}"
                files[path] = files[path].replace(old.encode(), new.encode())
        return files | files_of_tree([self.told["install"][-1].removeprefix("{copy}/")])

    @cached_property
    def _build(self) -> Build:
        version = subprocess.check_output(self.command("version"), cwd="/", text=True)
        return Build(self.label, self._inputs(), repr((version, self.told)))

    @property
    def build(self) -> Path:
        """The folder that install() fills."""
        return self._build.folder

    @property
    def copy(self) -> Path:
        """The sources of the build, laid out as in the tree."""
        return self._build.copy

    def filled(self, text: str) -> str:
        text = text.replace("{python}", sys.executable).replace("{source}", str(SOURCE) if self.variant == "current" else "{copy}")
        return re.sub(r"\{(build|copy)\}", lambda name: str(getattr(self, name[1])), text)

    def command(self, name: str, *arguments: str) -> list[str]:
        return [*map(self.filled, self.told[name]), *arguments]

    def program(self, name: str) -> Path:
        """The source of one of them, the last argument that is a file."""
        return [path for path in map(Path, self.command(name)) if path.is_file()][-1]

    def environment(self, **more: str) -> dict[str, str]:
        return {name: self.filled(value) for name, value in self.told.get("environment", {}).items()} | more

    def install(self) -> None:
        """What the programs need. Several tests may ask for it at once. A registry fails now and then, so there are three attempts."""

        def make() -> None:
            for _ in range(3):
                if (done := self.run("install", str(self.build), self.variant, timeout=1200)).returncode == 0:
                    return
            raise StackFailure(f"{self.name} ({self.variant}) cannot be built:\n{done.stdout}{done.stderr}")

        self._build.ensure(make)

    def run(self, name: str, *arguments: str, timeout: float = 120, **environment: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.command(name, *arguments), env=os.environ | self.environment(**environment), cwd=SOURCE, capture_output=True, text=True,
                              timeout=timeout, check=False)

    def service(self, name: str, port: int, database: str, log: Path, coordinators: Sequence[str] = (), secret_file: Path | None = None,
                ca_file: Path | None = None, keep: bool = False) -> Program:
        """Not started yet. `ca_file`: whom it trusts where coordinators are behind https://."""
        environment = self.environment(PORT=str(port), DATABASE_URL=database, CONCORDAT_COORDINATORS=",".join(coordinators))
        if secret_file is not None:
            environment["CONCORDAT_SECRET_FILE"] = str(secret_file)
        if ca_file is not None:
            environment |= dict.fromkeys(("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS", "CONCORDAT_CA_FILE"), str(ca_file))
        return Program(f"{name} in {self.title}", ["env", *(f"{key}={value}" for key, value in environment.items()), *self.command(name)], log, keep)
