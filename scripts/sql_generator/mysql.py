"""MySQL cannot replace a procedure beside its callers, so a correction adds revisions under new names."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

from .files import GENERATED, Migration, Refusal, read_definitions

_BREAKPOINT = "-- statement-breakpoint\n\n"
# The last release calls none of these, so the sources need not define them. Their published revisions stay.
_RETIRED = {"concordat_seen"}
_SOURCE = re.compile(r"^CREATE PROCEDURE (?P<name>concordat_[a-z_]+)\(.*?^END;", re.MULTILINE | re.DOTALL)
_INSTALLED = re.compile(r"^CREATE PROCEDURE IF NOT EXISTS (\w+)_(\d+)\(.*?^END;", re.MULTILINE | re.DOTALL)
_CREATION = re.compile(r"^CREATE (TABLE|PROCEDURE) IF NOT EXISTS ", re.MULTILINE)
_LAST_WITH_INSERT = 5
_CALL = re.compile(r"\b(?:CALL|(?<!')(?i:call))\s+(concordat_\w+)")  # a message may begin with 'call


def _numbered(name: str, source: str, revisions: Mapping[str, int]) -> str:
    text = source.replace(name, f"IF NOT EXISTS {name}_{revisions[name]}", 1)
    return _CALL.sub(lambda call: f"{call[0]}_{revisions[call[1]]}", text)


def _parameters(text: str) -> list[str]:
    return re.findall(r"\w+", text.partition("(")[2].partition("SQL SECURITY")[0])


def _callees_first(sources: Mapping[str, str]) -> list[str]:
    """In this order a procedure is complete as soon as a library can see it."""
    try:
        names = list(TopologicalSorter({name: _CALL.findall(text) for name, text in sources.items()}).static_order())
    except CycleError as error:
        raise Refusal(f"procedures call each other: {', '.join(error.args[1])}") from error
    if unknown := [name for name in names if name not in sources]:
        raise Refusal(f"no file defines {unknown[0]}; in the sources, names have no revision")
    return names


def correction(folder: Path, migrations: Sequence[Migration], title: str) -> Migration | None:
    """Returns the migration with a new revision of each changed procedure, and of all that call one."""
    installed = [found for migration in migrations for found in _INSTALLED.finditer(migration.up)]
    old = {found[1]: found[0] for found in installed}
    revisions = {found[1]: int(found[2]) for found in installed}
    inner = {callee.rpartition("_")[0] for found in installed for callee in _CALL.findall(found[0])}
    sources = read_definitions(folder / "functions/mysql", _SOURCE)
    for name in sorted(old.keys() - inner - _RETIRED):
        if _parameters(sources.get(name, "")) != _parameters(old[name]):
            raise Refusal(f"running services may call {name}: keep its arguments, and add another procedure")
    number = migrations[-1].number + 1
    added = {}
    for name in _callees_first(sources):
        if name not in old or _numbered(name, sources[name], revisions) != old[name]:
            revisions[name] = number
            added[name] = _numbered(name, sources[name], revisions) + "\n"
    if not added:
        return None
    return Migration(number, title, GENERATED + _BREAKPOINT.join(added.values()))


def bundle(_folder: Path, migrations: Sequence[Migration]) -> str:
    for migration in migrations[_LAST_WITH_INSERT:]:
        if not all(map(_CREATION.search, migration.up.split(_BREAKPOINT))):
            raise Refusal(
                f"{migration.stem}: installers know only CREATE TABLE and CREATE PROCEDURE with IF NOT EXISTS"
            )
    return f"{GENERATED}\n" + _BREAKPOINT.join(f"-- {one.stem}\n\n{one.up}" for one in migrations)
