"""Applies the entries of deliberate_changes.toml to the breaks that a comparison has found."""

import re
import tomllib
from pathlib import Path

import pytest
from released_manual import LAST
from stack import SOURCE

ENTRIES = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))


def complaints(found: list[str], entries: list[dict], version: str, changelog: str) -> list[str]:
    """Returns the faults of the entries, and the breaks of `version` that no entry explains."""
    heading = f"### Upgrading from {version}"
    steps = " ".join(re.split(r"\n#{1,3} ", changelog.partition(heading + "\n")[2])[0].split())
    excused, wrong = set(), []
    for entry in entries:
        step = " ".join(entry["upgrade_step"].split())
        if entry["gain"].strip() and step and step in steps:
            excused.update(entry["breaks"])
        else:
            wrong.append(f"an entry needs the users' gain, and its upgrade step under '{heading}' in CHANGELOG.md")
        wrong += [f"listed, but not found: {line}" for line in entry["breaks"] if line not in found]
    return wrong + [line for line in found if line not in excused]


def require_entries(part: str, found: list[str]) -> None:
    """Fails the test unless the entries explain exactly these breaks of the part."""
    entries = [entry | {"breaks": entry["breaks"][part]} for entry in ENTRIES.values() if part in entry["breaks"]]
    changelog = (SOURCE / "CHANGELOG.md").read_text(encoding="utf-8")
    if wrong := complaints(found, entries, LAST.version, changelog):
        heading = f"Programs of {LAST.version} can break; see tests/compatibility/README.md."
        pytest.fail("\n".join([heading, *wrong]), pytrace=False)
