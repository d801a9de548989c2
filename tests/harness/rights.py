"""The rights that docs/operating/postgresql.md gives to the logins of a service and of a relay, to be tried out."""

import re
from pathlib import Path

PAGE = Path(__file__).resolve().parents[2] / "docs" / "operating" / "postgresql.md"


def rights_of(role):
    """{(right, table or sequence)} of the block."""
    return {(right, name)
            for statement in documented_rights().split(";") if re.search(rf"\bTO {role}\b", statement)
            for rights, names in re.findall(r"GRANT ([A-Z, ]+) ON (?:SEQUENCE )?([a-z_, ]+?)\s+TO", " ".join(statement.split()))
            for right in rights.split(", ") for name in names.split(", ")}


def documented_rights():
    """The block of GRANTs, as an operator copies it."""
    block, = re.findall(r"```sql\n(GRANT .*?)```", PAGE.read_text(encoding="utf-8"), re.DOTALL)
    return block
