"""The simulator exempts only what the guarantees tell users about."""

import re
from pathlib import Path

import pytest

SOURCE = Path(__file__).resolve().parents[2]
TABLE = SOURCE / "tests/simulation/exemptions.hpp"


def faults(table, guarantees, code):
    entries = dict(re.findall(r"constexpr Exemption (\w+)\{(.*?)\};", table, re.DOTALL))
    used = set(re.findall(r"exempt::(\w+)", code))
    found = [f"{name} is not in the table" for name in used - entries.keys()]
    found += [f"{name} is not used" for name in entries.keys() - used]
    for name, literals in entries.items():
        limit = re.sub(r'"\s*\n\s*"', "", literals).strip()[1:-1].replace('\\"', '"')
        if " ".join(guarantees.split()).count(limit) != 1:
            found.append(f"{name} quotes no single limit")
    return found


def test_each_exemption_is_used_and_quotes_a_limit():
    code = "".join(file.read_text(encoding="utf-8") for file in TABLE.parent.rglob("*.?pp") if file != TABLE)
    guarantees = (SOURCE / "docs/guarantees.md").read_text(encoding="utf-8")
    assert faults(TABLE.read_text(encoding="utf-8"), guarantees, code) == []


@pytest.mark.parametrize(
    ("guarantees", "code", "fault"),
    [
        ("Nothing is lost.", "exempt::disk", "disk quotes no single limit"),
        ("Disks\nfail.", "", "disk is not used"),
        ("Disks fail.", "exempt::disk exempt::clock", "clock is not in the table"),
    ],
)
def test_a_difference_is_noticed(guarantees, code, fault):
    assert faults('inline constexpr Exemption disk{"Disks fail"};', guarantees, code) == [fault]
