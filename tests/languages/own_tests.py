"""own_tests.py LANGUAGE: builds a library and runs its own tests. `npm test` and `mvn test` call this script.

Those tests use the library as an installed package, together with its examples, so they need the build that
scripts/test also uses. This script needs only Python's standard library.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(SOURCE / "scripts"), str(SOURCE / "tests/harness")]

from language import Language


def run(language: Language, suite: str, reports: Path, **variables: str) -> int:
    """Runs one of the `suites` of language.json, and returns its exit code. It writes JUnit files into `reports`."""
    language.install()
    command = language.command("tests", *map(language.filled, language.told["suites"][suite]))
    command = [part.replace("{reports}", str(reports)) for part in command]
    return subprocess.call(command, env=os.environ | language.environment(**variables), cwd=SOURCE, timeout=1400)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        sys.exit(run(Language(sys.argv[1]), "postgresql", Path(scratch)))
