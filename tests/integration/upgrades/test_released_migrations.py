"""Released migrations never change: databases have run them, and migration tools compare their checksums."""

import pytest
import released
from sql_generator.outputs import LAST_RELEASED
from stack import SOURCE

# Version 0.3.0 has released these statements again, as one statement.
REPLACED = {released.commit_of("0.2.0"): ["migrations/participant/000009_outbox_can_be_published.up.sql"]}


@pytest.mark.parametrize("commit", released.VERSIONS)
def test_released_migrations_are_unchanged(commit):
    paths = [path for path in released.paths(commit, "migrations") if path.endswith(".up.sql")]
    assert paths
    changed = [path for path in paths if (SOURCE / path).read_text(encoding="utf-8") != released.text(commit, path)]
    assert changed == REPLACED.get(commit, [])
    files = [SOURCE / path for path in paths]
    last = {file.parent.name: int(file.name[:6]) for file in files}
    assert last == released.release_of(commit).last_migrations
    rewritable = [file.name for file in files if int(file.name[:6]) > LAST_RELEASED[file.parent.name]]
    assert rewritable == [], "raise LAST_RELEASED, or scripts/generate-sql may rewrite these"
