"""CONCORDAT_UPDATE_NAMES=1 adds new lines to the list of public names, and never drops one."""

import os

from public_names import public_names
from support import SOURCE

SDK = SOURCE / "participant-sdk/python"


def test_the_package_offers_exactly_the_listed_names():
    file, offered = SDK / "public-names.txt", public_names(SDK / "src/concordat_sdk")
    listed = file.read_text(encoding="utf-8").splitlines()
    if os.environ.get("CONCORDAT_UPDATE_NAMES") == "1":
        listed = sorted({*listed, *offered})
        file.write_text("\n".join(listed) + "\n", encoding="utf-8")
    assert set(listed) - set(offered) == set(), "released programs may use these names"
    assert offered == listed, "to make new names public, run this test with CONCORDAT_UPDATE_NAMES=1"
