"""The simulator exempts only what the manual tells users about."""

import re
from pathlib import Path

import pytest
from documents import anchors_of

SOURCE = Path(__file__).resolve().parents[2]
TABLE = SOURCE / "tests/simulation/exemptions.hpp"


def faults(table, page, code):
    entries = dict(re.findall(r"constexpr Exemption (\w+)\{(.*?)\};", table, re.DOTALL))
    used = set(re.findall(r"exempt::(\w+)", code))
    found = [f"{name} is not in the table" for name in used - entries.keys()]
    found += [f"{name} is not used" for name in entries.keys() - used]
    anchors = {f'"#{anchor}"' for anchor in anchors_of(page)}
    found += [f"{name} points to no section" for name, literal in entries.items() if literal.strip() not in anchors]
    return found


def test_each_exemption_is_used_and_points_to_an_edge_case():
    code = "".join(file.read_text(encoding="utf-8") for file in TABLE.parent.rglob("*.?pp") if file != TABLE)
    page = (SOURCE / "docs/reference/edge-cases.md").read_text(encoding="utf-8")
    assert faults(TABLE.read_text(encoding="utf-8"), page, code) == []


@pytest.mark.parametrize(
    ("page", "code", "fault"),
    [
        ("## Clocks\ndisks-fail", "exempt::disk", "disk points to no section"),
        ("## Disks fail", "", "disk is not used"),
        ("## Disks fail", "exempt::disk exempt::clock", "clock is not in the table"),
    ],
)
def test_a_difference_is_noticed(page, code, fault):
    assert faults('inline constexpr Exemption disk{"#disks-fail"};', page, code) == [fault]
