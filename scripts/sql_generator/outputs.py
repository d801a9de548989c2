"""The generated files of a source tree."""

from __future__ import annotations

from pathlib import Path

from . import mysql, postgresql
from .files import read, read_migrations

# These packages cannot include a file from outside their folder.
_PACKAGES = ("participant-sdk/go", "participant-sdk/python/src/concordat_sdk")
_DATABASES = (("", postgresql.correction, postgresql.bundle), ("-mysql", mysql.correction, mysql.bundle))


def outdated(root: Path, title: str) -> dict[Path, str]:
    """Returns the text of each generated file that is missing or differs. `title` names a new migration."""
    folder = root / "migrations"
    files = {}
    for suffix, correction, bundle in _DATABASES:
        numbered = folder / f"participant{suffix}"
        migrations = read_migrations(numbered)
        if added := correction(folder, migrations, title):
            migrations.append(added)
            files[numbered / f"{added.stem}.up.sql"] = added.up
            files[numbered / f"{added.stem}.down.sql"] = added.down
        copies = [numbered.with_suffix(".sql"), *(root / package / f"schema{suffix}.sql" for package in _PACKAGES)]
        files |= dict.fromkeys(copies, bundle(folder, migrations))
    return {path: text for path, text in files.items() if not path.exists() or read(path) != text}
