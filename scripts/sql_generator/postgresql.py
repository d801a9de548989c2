"""PostgreSQL replaces functions in one transaction, so a correction keeps their names."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from graphlib import TopologicalSorter
from pathlib import Path

from .files import GENERATED, Migration, Refusal, read, read_definitions

_FUNCTION = re.compile(
    r"^CREATE (?:OR REPLACE )?FUNCTION (?P<name>\w+)(?P<signature>\([^$]*?)\s+(?P<options>LANGUAGE [^$]*?)\s+AS\s+"
    r"\$\$(?P<body>(?:(?!\$\$).)*)\$\$;",
    re.MULTILINE | re.DOTALL,
)
_LAST_WITHOUT_REVISION = 22
_OWN_SCHEMA = " SET search_path FROM CURRENT"
# Migrations up to 000022 give these settings in statements of their own.
_EARLY_SETTINGS = {
    "concordat_inbox_maintain": _OWN_SCHEMA + " SET lock_timeout = '100ms'",
    **{
        f"concordat_{name}": _OWN_SCHEMA
        for names in (
            "answer enter enter_all claim leave serve propose tally in_doubt outcomes forget ready",
            "enter_reservation claim_reservation leave_reservation reservations_in_doubt",
            "join has_written claim_joined vote fence fenced fence_refuse publish seen",
            "outbox_debezium_insert outbox_replay_dead outbox_replay_parked outbox_skip_parked",
        )
        for name in names.split()
    },
}
# installed.sql and released libraries recognise early migrations by these texts.
_MARKS = {"concordat_outcome_answer": "'kind'", **_EARLY_SETTINGS}

# The last release calls none of these, so the sources need not define them. The next migration drops them.
_RETIRED = {"concordat_claim_statements", "concordat_inbox_seen_by_day"}

# A database can withhold new functions from PUBLIC. Corrected functions call them with the rights of their callers.
_GRANT = """DECLARE
    statement text;
BEGIN
    FOR statement IN
        SELECT DISTINCT format('GRANT EXECUTE ON FUNCTION %s TO %s', added.oid::regprocedure,
                               CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END)
          FROM pg_proc entry JOIN pg_proc added USING (pronamespace),
               aclexplode(coalesce(entry.proacl, acldefault('f', entry.proowner))) a
         WHERE entry.oid IN ('concordat_seen'::regproc, 'concordat_answer'::regproc) AND added.proacl IS NOT NULL
           AND added.proname = ANY (string_to_array('{}', ' '))
    LOOP
        EXECUTE statement;
    END LOOP;
END;"""

# One statement, so that callers never see half a correction, even if a tool commits each statement.
_REPLACE = """DO $functions$
DECLARE
    callers_path text := current_setting('search_path');
    revision     integer := {first};
BEGIN
PERFORM pg_advisory_xact_lock(hashtextextended('concordat schema', 0));
PERFORM set_config('search_path', relnamespace::regnamespace || ', pg_temp', true)
   FROM pg_class WHERE oid = 'concordat_outcome'::regclass;
IF to_regprocedure('concordat_revision()') IS NOT NULL THEN
    revision := concordat_revision();
END IF;
IF revision < {before} THEN
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = format('Concordat''s functions have revision %s, and this script needs {before}', revision),
        HINT = 'Run the migrations in order.';
ELSIF revision = {before} THEN

{statements}

END IF;
PERFORM set_config('search_path', callers_path, true);
END $functions$;
"""

_BUNDLE = """\
-- One statement that installs or upgrades Concordat's tables and functions. It skips what the database already has.
DO $concordat$
DECLARE
    lock_timeout text := current_setting('lock_timeout');
    installed    integer[];
BEGIN
PERFORM pg_advisory_xact_lock(hashtextextended('concordat schema', 0));
IF lock_timeout = '0' THEN
    PERFORM set_config('lock_timeout', '2s', true);
END IF;
installed := ARRAY(
{installed});
IF 0 <> ALL (installed) THEN
    CREATE TABLE IF NOT EXISTS concordat_schema_version (
        version integer PRIMARY KEY, name text NOT NULL, applied_at timestamptz NOT NULL DEFAULT now());
END IF;
installed := installed || ARRAY(SELECT version FROM concordat_schema_version);
{steps}
PERFORM set_config('lock_timeout', lock_timeout, true);
END $concordat$;
"""

_STEP = """
IF {0.number} <> ALL (installed) THEN EXECUTE $migration$
{0.up}$migration$;
INSERT INTO concordat_schema_version (version, name) VALUES ({0.number}, '{0.name}');
END IF;
"""


def _set_revision(number: int) -> str:
    return f"CREATE OR REPLACE FUNCTION concordat_revision() RETURNS integer LANGUAGE sql AS 'SELECT {number}';"


def _normalized(function: re.Match[str], settings: str = "") -> str:
    """Its first line is the signature. Line breaks outside the body make no difference."""
    signature, options = (" ".join(function[part].split()).replace("( ", "(") for part in ("signature", "options"))
    return f"CREATE OR REPLACE FUNCTION {function['name']}{signature}\n{options}{settings} AS $${function['body']}$$;"


def _installed_by(migrations: Sequence[Migration]) -> dict[str, str]:
    functions = {}
    for migration in migrations:
        settings = _EARLY_SETTINGS if migration.number <= _LAST_WITHOUT_REVISION else {}
        if not settings and _set_revision(migration.number) not in migration.up:
            raise Refusal(f"{migration.stem}.up.sql must end with: {_set_revision(migration.number)}")
        for function in _FUNCTION.finditer(migration.up):
            functions[function["name"]] = _normalized(function, settings.get(function["name"], ""))
        for name in re.findall(r"^DROP FUNCTION IF EXISTS (\w+);", migration.up, re.MULTILINE):
            del functions[name]
    return functions


def _in_order(functions: Mapping[str, str]) -> list[str]:
    """PostgreSQL looks up the callees of a function in the language SQL when it creates that function."""
    callees = {
        name: [other for other in functions if other != name and f"{other}(" in text and "\nLANGUAGE sql" in text]
        for name, text in functions.items()
    }
    return [functions[name] for name in TopologicalSorter(callees).static_order()]


def _replace(before: int, statements: Sequence[str]) -> str:
    return GENERATED + _REPLACE.format(
        first=_LAST_WITHOUT_REVISION, before=before, statements="\n\n".join([*statements, _set_revision(before + 1)])
    )


def correction(folder: Path, migrations: Sequence[Migration], title: str) -> Migration | None:
    """Returns the migration with all functions that differ from those that the migrations install."""
    old = _installed_by(migrations)
    sources = read_definitions(folder / "functions/postgresql", _FUNCTION)
    new = {name: _FUNCTION.sub(_normalized, text) for name, text in sources.items()}
    dropped = sorted(_RETIRED & old.keys() - new.keys())
    for name, text in old.items():
        if name not in dropped and new.get(name, "").partition("\n")[0] != text.partition("\n")[0]:
            raise Refusal(f"running services may call {name}: keep its arguments and result, and add another function")
    changed = {name: text for name, text in new.items() if text != old.get(name)}
    if "concordat_gid_prefix" in changed:
        raise Refusal("concordat_gid_prefix holds a setting of each database, so no migration may replace it")
    for name, mark in _MARKS.items():
        if mark not in new[name]:
            raise Refusal(f"{name} must keep `{mark.strip()}`, or an installer could put its first version back")
    if not changed and not dropped:
        return None
    last = migrations[-1].number
    added = new.keys() - _installed_by(migrations[:_LAST_WITHOUT_REVISION]).keys()
    grant = [_GRANT.format(" ".join(sorted(added)))] if changed.keys() - old.keys() else []
    drops = [f"DROP FUNCTION IF EXISTS {name};" for name in dropped]
    return Migration(last + 1, title, _replace(last, _in_order(changed) + drops + grant))


def bundle(folder: Path, migrations: Sequence[Migration]) -> str:
    steps = "".join(map(_STEP.format, migrations))
    return GENERATED + _BUNDLE.format(installed=read(folder / "installed.sql"), steps=steps)
