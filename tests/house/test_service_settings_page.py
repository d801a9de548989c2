"""The reference lists exactly the flags and variables that the C++ `Service` declares."""

import re
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
# The last argument names the variable if it is a single word. Otherwise it is the help text.
DECLARATION = re.compile(r'settings\.(add|add_switch)\(\s*"([\w-]+)",.*?"([^"]*)"\);$', re.DOTALL | re.MULTILINE)


def test_the_page_lists_each_flag_with_its_variable() -> None:
    source = (SOURCE / "participant-sdk/src/service/service_settings.cpp").read_text(encoding="utf-8")
    declared = []
    for method, flag, last in DECLARATION.findall(source):
        variable = "SERVICE_" + (last if last.isalpha() else flag).upper().replace("-", "_")
        declared.append((flag, variable if method == "add" else ""))
    assert len(declared) == source.count("settings.add") > 0

    page = (SOURCE / "docs/reference/service-configuration.md").read_text(encoding="utf-8")
    assert sorted(re.findall(r"^\| `--([\w-]+)` \| (?:`(\w+)` )?\|", page, re.MULTILINE)) == sorted(declared)
