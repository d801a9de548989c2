"""The command scripts/generate-sql."""

import argparse
import re
import sys
from pathlib import Path

from .files import Refusal
from .outputs import outdated

SOURCE = Path(__file__).resolve().parents[2]


def main() -> int:
    parser = argparse.ArgumentParser("scripts/generate-sql", description="See migrations/README.md.")
    parser.add_argument("name", nargs="?", default="functions", help="the name of the migration")
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a file is out of date")
    options = parser.parse_args()
    if not re.fullmatch(r"[a-z0-9_]+", options.name):
        parser.error("a migration's name has only a-z, 0-9 and _")
    try:
        files = outdated(SOURCE, options.name)
    except Refusal as refusal:
        parser.exit(1, f"{parser.prog}: {refusal}\n")
    for path, text in files.items():
        if not options.check:
            path.write_text(text, encoding="utf-8", newline="\n")
        print("out of date:" if options.check else "wrote", path.relative_to(SOURCE))
    return 1 if options.check and files else 0


sys.exit(main())
