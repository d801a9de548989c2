"""scripts/generate-sql: what it writes for a change of the sources, and which changes it refuses."""

import re
from pathlib import Path

import pytest
from corrected_sql import CorrectedSql
from sql_generator.files import Refusal
from sql_generator.outputs import LAST_RELEASED, outdated

PAGES_WITH_CALLS = ("docs/reference/contract.md", "docs/guides/events.md")


@pytest.fixture
def sources(tmp_path):
    return CorrectedSql(tmp_path)


def test_the_generated_files_are_current():
    assert list(outdated(Path(__file__).resolve().parents[2], "functions")) == [], "run scripts/generate-sql"


def test_the_manual_shows_the_newest_revisions_of_procedures():
    root = Path(__file__).resolve().parents[2]
    bundle = (root / "migrations/participant-mysql.sql").read_text(encoding="utf-8")
    newest = dict(re.findall(r"PROCEDURE IF NOT EXISTS (\w+)_(\d+)\(", bundle))
    pages = "".join((root / page).read_text(encoding="utf-8") for page in PAGES_WITH_CALLS)
    shown = re.findall(r"CALL (concordat_\w+)_(\d+)\(", pages)
    assert shown
    assert shown == [(name, newest[name]) for name, _ in shown]


def test_a_corrected_function_ships_alone(sources):
    (up,) = sources.edit("postgresql/ballots.sql", "RETURN 1000 *", "RETURN 900 *").generate()
    assert re.findall(r"FUNCTION (\w+)", up) == ["concordat_turn_ms", "concordat_revision"]
    assert sources.generate() == []


def test_a_corrected_procedure_ships_before_its_callers(sources):
    for old, new in (("= 1000 *", "= 900 *"), ("= 900 *", "= 800 *")):
        (up,) = sources.edit("mysql/ballots.sql", old, new).generate()
        number = len(list(sources.folder.glob("participant-mysql/*.up.sql")))
        added = [f"concordat_turn_{number}", f"concordat_propose_{number}"]
        assert re.findall(r"EXISTS (\w+)", up) == added
        assert f"CALL {added[0]}(" in up
    assert sources.generate() == []


@pytest.mark.parametrize(("kind", "folder"), [("postgresql", "participant"), ("mysql", "participant-mysql")])
def test_a_migration_is_rewritten_until_it_is_released(sources, monkeypatch, kind, folder):
    def correct(old, new):
        sources.edit(f"{kind}/ballots.sql", f" {old} *", f" {new} *").generate("turns")
        return sorted(sources.folder.glob(f"{folder}/*_turns.up.sql"))

    (first,) = correct(1000, 900)
    with pytest.raises(Refusal, match="delete its file"):
        correct(900, 1000)
    assert correct(1000, 800) == [first]
    monkeypatch.setitem(LAST_RELEASED, folder, int(first.name[:6]))
    released, added = (path.read_text(encoding="utf-8") for path in correct(800, 700))
    assert " 800 *" in released
    assert " 700 *" in added


def test_line_ends_and_comments_between_definitions_change_nothing(sources):
    for path in sources.folder.glob("functions/*/*.sql"):
        path.write_text("-- More.\n" + path.read_text(encoding="utf-8"), encoding="utf-8-sig", newline="\r\n")
    assert sources.generate() == []


@pytest.mark.parametrize(
    ("file", "old", "new", "message"),
    [
        ("postgresql/locks.sql", "fenced(lock_name text", "fenced(lock_name bytea", "keep its arguments"),
        ("postgresql/locks.sql", "FUNCTION concordat_fenced", "FUNCTION concordat_other", "may call concordat_fenced"),
        ("postgresql/locks.sql", "FUNCTION concordat_fenced", "FUNCTION concordat_fence", "a second time"),
        ("postgresql/locks.sql", "-- Fencing", "DROP TABLE a; -- Fencing", "outside any definition"),
        ("postgresql/branch.sql", "SELECT 'concordat'", "SELECT 'other'", "a setting of each database"),
        ("postgresql/inbox_retention.sql", "'100ms'", "'250ms'", "put its first version back"),
        ("mysql/locks.sql", "fenced(lock_name", "fenced(more int, lock_name", "keep its arguments"),
        ("mysql/locks.sql", "END;\n\n", "  END;\n\n", "does not end"),
        ("mysql/ballots.sql", "CALL concordat_turn(", "call concordat_turn_1(", "no file defines concordat_turn_1"),
        ("mysql/ballots.sql", "CALL concordat_turn(", "CALL concordat_propose(", "call each other"),
    ],
)
def test_an_unsafe_change_is_refused(sources, file, old, new, message):
    with pytest.raises(Refusal, match=message):
        sources.edit(file, old, new).generate()


@pytest.mark.parametrize(("folder", "message"), [("participant", "must end with"), ("participant-mysql", "know only")])
def test_a_migration_that_installers_cannot_recognise_is_refused(sources, folder, message):
    number = len(list(sources.folder.glob(f"{folder}/*.up.sql"))) + 1
    (sources.folder / f"{folder}/{number:06}_table.up.sql").write_text("ALTER TABLE a ADD b int;\n", encoding="utf-8")
    with pytest.raises(Refusal, match=message):
        sources.generate()
