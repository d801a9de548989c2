"""install.py BUILD VARIANT: compiles the package, its examples and its tests in the folder, with what they import.

Packages are kept in the user's cache, for all clones. After a change to a package.json, run in its folder:

    npm install --package-lock-only --omit-lockfile-registry-resolved
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
SOURCE = HERE.parents[2]
SDK = SOURCE / "participant-sdk" / "typescript"
SCHEMAS = [SOURCE / "migrations" / name for name in ("participant.sql", "participant-mysql.sql")]
VECTORS = sorted((SDK.parent / "contract").glob("*-vectors.json"))
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "concordat"
TESTS_OF_VARIANT = {"oldest": "scene", "released-examples": ("all.", "applications.", "database.")}  # prefixes
NPM_CI = ("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")


def run(folder: Path, *command: str) -> None:
    subprocess.run(command, cwd=folder, env=os.environ | {"CHECKPOINT_DISABLE": "1"}, check=True)  # Prisma would look for updates


def digest(*files: Path) -> str:
    """Of names and contents."""
    text = b"".join(file.relative_to(SOURCE).as_posix().encode() + file.read_bytes() for file in files)
    return hashlib.sha256(text).hexdigest()[:16]


def packages() -> Path:
    """A folder with node_modules and the clients that Prisma generates."""
    wanted = (HERE / "package.json", HERE / "package-lock.json", HERE / "schema.prisma")
    folder = CACHE / f"typescript-{digest(*wanted)}"
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # another clone may be at it
        if not (folder / "done").exists():
            for file in wanted:
                shutil.copy(file, folder)
            run(folder, *NPM_CI)
            run(folder, "npx", "prisma", "generate", "--schema", "schema.prisma")
            models = (folder / "schema.prisma").read_text(encoding="utf-8")
            on_mysql = models.replace('"postgresql"', '"mysql"').replace('"generated"', '"generated/mysql"')
            (folder / "mysql.prisma").write_text(on_mysql, encoding="utf-8")
            run(folder, "npx", "prisma", "generate", "--schema", "mysql.prisma")
            (folder / "done").touch()
    return folder


def assemble(build: Path, kept: Path) -> None:
    """`work` is a project that has installed the package. Its sources are beside it once more, for the compiler to check them."""
    work, package = build / "work", build / "work" / "node_modules" / "concordat-sdk"
    shutil.rmtree(work, ignore_errors=True)
    shutil.copytree(HERE, work, ignore=shutil.ignore_patterns("*.py", "__pycache__", "run", "language.json", "oldest"))
    for test in SDK.glob("tests/*.ts"):
        shutil.copy(test, work)
    shutil.copytree(SDK / "examples", work, dirs_exist_ok=True)
    shutil.copytree(SDK / "src", work / "sdk")
    shutil.copytree(kept / "generated", work / "generated")
    shutil.copytree(SDK / "src", package / SDK.relative_to(SOURCE) / "src")
    shutil.copy(SOURCE / "package.json", package)
    (package / "migrations").mkdir()
    for file in SCHEMAS:
        shutil.copy(file, package / "migrations")
    for file in VECTORS:
        shutil.copy(file, work)
    (build / "node_modules").unlink(missing_ok=True)
    (build / "node_modules").symlink_to(kept / "node_modules")


def main() -> None:
    build, variant, kept = Path(sys.argv[1]), sys.argv[2], packages()
    work = build / "work"
    assemble(build, kept)
    (build / "borrowed").write_text(str(kept / "done"), encoding="utf-8")
    if variant == "oldest":  # these packages are nearer than the kept ones, and hide them
        run(HERE / "oldest", *NPM_CI)
        for package in (HERE / "oldest" / "node_modules").iterdir():
            package.rename(work / "node_modules" / package.name)
        for example in work.glob("bank*.ts"):  # its @nestjs/typeorm would load the kept TypeORM
            example.unlink()
    for test in (*HERE.glob("*.ts"), *SDK.glob("tests/*.ts")):
        if not test.name.startswith(TESTS_OF_VARIANT.get(variant, "")):
            (work / test.name).unlink()
    run(work, "npm", "run", "--silent", "compile")


if __name__ == "__main__":
    main()
