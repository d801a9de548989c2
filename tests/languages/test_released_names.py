"""No public name of a release leaves its list. Each library's own tests compare that list with the code."""

import pytest
import released
from language import LANGUAGES
from stack import SOURCE


@pytest.mark.parametrize("name", LANGUAGES)
@pytest.mark.parametrize("commit", [commit for commit, version in released.VERSIONS.items() if version >= "0.6.0"])
def test_the_list_keeps_every_released_name(commit, name):
    path = f"participant-sdk/{name}/public-names.txt"
    listed = (SOURCE / path).read_text(encoding="utf-8").splitlines()
    assert set(released.text(commit, path).splitlines()) - set(listed) == set()
