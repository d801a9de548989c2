"""A field that the last release does not store names a new feature level, or the reason why it needs none.

A node of that release skips an unknown field, and so drops it from its state. Only a higher level makes it refuse.
This reads only the comments in the schema. It does not show that the code returns the level that they name.
"""

import re

import pytest
import released
from manual import SOURCE

PROTO, LEVELS = "coordinator/log/encoding/command.proto", "coordinator/core/levels.hpp"
TOKEN = re.compile(r"//.*|(message|enum|oneof)\s+(\w+)\s*\{|\}|(\w+)\s*=\s*(\d+)[^;]*;(?: *//(.*))?")


def fields(proto):
    """Maps the message, name and number of each field to the comment behind it."""
    found, scopes = {}, []
    for token in TOKEN.finditer(proto):
        if token[1]:
            scopes.append(token[2])
        elif token[0] == "}":
            scopes.pop()
        elif token[3]:
            found[".".join([*scopes, token[3]]), token[4]] = token[5] or ""
    return found


def levels(header):
    values = {}
    for name, value in re.findall(r"constexpr Level (\w+) = (\w+);", header):
        values[name] = values.get(value) or int(value)
    return values


def unmarked(proto, header):
    commit = released.RELEASES[-1].commit
    old, known = fields(released.text(commit, PROTO)), levels(released.text(commit, LEVELS))["newest_level"]
    now = levels(header)
    newest = now.pop("newest_level")
    marks = [r"no level: \w", *(rf"\b{name}\b" for name, value in now.items() if known < value <= newest)]
    return [key[0] for key, note in fields(proto).items() if key not in old and not re.search("|".join(marks), note)]


def test_each_new_field_names_a_new_level():
    assert not unmarked((SOURCE / PROTO).read_text(), (SOURCE / LEVELS).read_text()), (
        f"Add a level to {LEVELS}, make it newest_level, return it for what uses the field, and name it in a comment "
        "behind the field. If old nodes may drop the field, write `// no level: REASON`."
    )


@pytest.mark.parametrize(
    ("comment", "newest", "is_noticed"),
    [
        ("", "next", True),
        ("// level_of_0_6", "next", True),
        ("// newest_level", "level_of_0_6", True),
        ("// next", "level_of_0_6", True),
        ("// next", "next", False),
        ("// no level: it is only a hint", "level_of_0_6", False),
    ],
)
def test_a_field_without_one_is_noticed(comment, newest, is_noticed):
    proto = f"message Undo {{\n bytes participant = 1;\n bytes colour = 99; {comment}\n}}"
    header = f"constexpr Level level_of_0_6 = 6; constexpr Level next = 99; constexpr Level newest_level = {newest};"
    assert unmarked(proto, header) == (["Undo.colour"] if is_noticed else [])
