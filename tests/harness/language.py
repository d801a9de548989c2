"""The programs that show a library for another language at work, as tests/languages/LANGUAGE/language.json names them.

All get what they need by their environment: PORT, DATABASE_URL, CONCORDAT_COORDINATORS (comma-separated, perhaps empty) and CONCORDAT_SECRET_FILE (perhaps missing).
"""

from __future__ import annotations

import fcntl
import json
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from stack import SOURCE, Program, StackFailure

FOLDER = SOURCE / "tests" / "languages"
LANGUAGES = sorted(path.parent.name for path in FOLDER.glob("*/language.json"))


class Language:
    def __init__(self, name: str) -> None:
        self.name = name
        self.folder = FOLDER / name
        self.build = SOURCE / "build" / "languages" / name  # for packages and compiled files; it stays
        self.told = json.loads((self.folder / "language.json").read_text(encoding="utf-8"))
        self.title = self.told["title"]

    def filled(self, text: str) -> str:
        for name, value in (("python", sys.executable), ("source", SOURCE), ("build", self.build)):
            text = text.replace(f"{{{name}}}", str(value))
        return text

    def command(self, name: str, *arguments: str) -> list[str]:
        return [*map(self.filled, self.told[name]), *arguments]

    def program(self, name: str) -> Path:
        """The source of one of them, the last argument that is a file."""
        return [path for path in map(Path, self.command(name)) if path.is_file()][-1]

    def environment(self, **more: str) -> dict[str, str]:
        return {name: self.filled(value) for name, value in self.told.get("environment", {}).items()} | more

    def install(self) -> None:
        """What the programs need. Several tests may ask for it at once. A registry fails now and then, so there are three attempts."""
        self.build.mkdir(parents=True, exist_ok=True)
        with open(self.build / ".lock", "w", encoding="utf-8") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if "install" not in self.told:
                return
            for _ in range(3):
                if (done := self.run("install", timeout=1200)).returncode == 0:
                    return
            raise StackFailure(f"the packages for {self.name} cannot be installed:\n{done.stdout}{done.stderr}")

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
