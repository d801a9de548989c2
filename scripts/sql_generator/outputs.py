"""The generated files of a source tree."""

from __future__ import annotations

from pathlib import Path

from . import mysql, postgresql
from .files import GENERATED, Refusal, read, read_migrations

# The number of the last released migration in each folder. The generator never rewrites those up to it.
LAST_RELEASED = {"participant": 35, "participant-mysql": 25}
# These packages cannot include a file from outside their folder.
_PACKAGES = ("participant-sdk/go", "participant-sdk/python/src/concordat_sdk")
_DATABASES = (("", postgresql.correction, postgresql.bundle), ("-mysql", mysql.correction, mysql.bundle))


def outdated(root: Path, title: str) -> dict[Path, str]:
    """Returns the text of each generated file that is missing or differs.

    `title` names the migration for changed functions. If the last one has that name and is not released, it is
    rewritten, so that a release defines each function at most once.
    """
    folder = root / "migrations"
    files = {}
    for suffix, correction, bundle in _DATABASES:
        numbered = folder / f"participant{suffix}"
        migrations = read_migrations(numbered)
        last = migrations[-1]
        if last.name == title and last.up.startswith(GENERATED) and last.number > LAST_RELEASED[numbered.name]:
            migrations.pop()
        if added := correction(folder, migrations, title):
            migrations.append(added)
            files[numbered / f"{added.stem}.up.sql"] = added.up
        elif last not in migrations:
            raise Refusal(f"{numbered / last.stem} no longer changes a function: delete its file")
        copies = [numbered.with_suffix(".sql"), *(root / package / f"schema{suffix}.sql" for package in _PACKAGES)]
        files |= dict.fromkeys(copies, bundle(folder, migrations))
    return {path: text for path, text in files.items() if not path.exists() or read(path) != text}
