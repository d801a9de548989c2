"""Released migrations never change: databases have run them, and migration tools compare their checksums."""

import subprocess

import needs
import pytest
import released
from stack import SOURCE

# Version 0.3.0 has released these statements again, as one statement.
REPLACED = {"f02bd46": ["migrations/participant/000009_outbox_can_be_published.up.sql"]}


@pytest.mark.parametrize("commit", released.VERSIONS)
def test_released_migrations_are_unchanged(commit):
    needs.history(commit)
    listed = subprocess.check_output(
        ["git", "ls-tree", "-r", "--name-only", commit, "migrations"], cwd=SOURCE, text=True
    )
    paths = [path for path in listed.splitlines() if path.endswith((".up.sql", ".down.sql"))]
    assert paths
    changed = [path for path in paths if (SOURCE / path).read_text(encoding="utf-8") != released.text(commit, path)]
    assert changed == REPLACED.get(commit, [])
