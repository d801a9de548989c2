"""CONCORDAT_UPDATE_NAMES=1 adds new lines to the list of public names, and never drops one."""

import os

from public_names import public_names
from support import SOURCE

SDK = SOURCE / "participant-sdk/python"
# These modules are the library's machinery. Their listed names keep working, and their new names are private.
COMPATIBILITY_NAMES = (SDK / "compatibility-names.txt").read_text(encoding="utf-8").splitlines()


def test_the_machinery_keeps_its_listed_names():
    missing = set(COMPATIBILITY_NAMES) - set(public_names(SDK / "src/concordat_sdk"))
    assert missing == set(), "released programs may use these names"


def test_the_package_offers_exactly_the_listed_names():
    file, offered = SDK / "public-names.txt", public_names(SDK / "src/concordat_sdk", COMPATIBILITY_NAMES)
    listed = file.read_text(encoding="utf-8").splitlines()
    if os.environ.get("CONCORDAT_UPDATE_NAMES") == "1":
        listed = sorted({*listed, *offered})
        file.write_text("\n".join(listed) + "\n", encoding="utf-8")
    assert set(listed) - set(offered) == set(), "released programs may use these names"
    assert offered == listed, "to make new names public, run this test with CONCORDAT_UPDATE_NAMES=1"
