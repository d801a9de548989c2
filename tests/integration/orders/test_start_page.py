"""The commands of the tutorial, and the requests that other pages send to its shop, print what the pages show."""

from itertools import pairwise
from pathlib import Path

import manual
import needs
import pytest
from isolated_shell import output_of

# A busy machine must not cause failures beyond those that the page stages: no further election, no vote among the
# services while the nodes are up, and no repeated event. A signal must also take effect before the next command.
PATIENCE = """
set -m
export PGCTLTIMEOUT=240 CONCORDAT_LOG__ELECTION_TIMEOUT=3s CONCORDAT_TRANSACTIONS__DEFAULT_TIMEOUT=5m
export SERVICE_RECOVERY_GRACE_MS=15000 CONCORDAT_RELAY_LEASE__DURATION=60s
kill() {
    builtin kill "$@"
    [[ $1 == -STOP || $1 == -KILL ]] || return 0
    for pid in "${@:2}"; do
        while jobs -rp | grep -qx $pid; do sleep 0.1; done
    done
}
concordat() {  # txn watch gives up if an election does happen; its exit code 1 means "aborted"
    [[ $2 == watch ]] || { command concordat "$@"; return; }
    until command concordat "$@" || (($? == 1)); do sleep 1; done
}
"""


def steps(page: str) -> list[tuple[str, str]]:
    """Returns each block of commands with its output. Commands must print nothing if the page shows nothing."""
    blocks = [*manual.parse((manual.SOURCE / page).read_text(encoding="utf-8")), manual.Block("", "")]
    return [
        (block.text, following.text if following.language == "text" else "")
        for block, following in pairwise(blocks)
        if block.language == "sh"
    ]


@pytest.mark.timeout(660)
def test_commands_print_what_the_pages_show(tmp_path: Path) -> None:
    needs.namespaces()
    (build, _), *tutorial, stop = steps("docs/start.md")
    assert "ninja" in build
    _, readme = steps("README.md")
    typed = [
        *tutorial,
        *steps("docs/guides/two-or-three-phases.md"),
        ("concordat txn watch order-5 >/dev/null\n", ""),
        readme,
        ("concordat txn watch order-17 >/dev/null; show\n", "balance: 65\nlamps: 3\n"),
        (f"cp $work/*.log $TMPDIR\n{stop[0]}", stop[1]),
    ]
    script = tmp_path / "typed"
    redirected = (
        f"echo step {number}\n{{\n{commands.replace('/tmp', str(tmp_path))}}} >{tmp_path}/{number}.out\n"
        for number, (commands, _) in enumerate(typed)
    )
    script.write_text(PATIENCE + "".join(redirected))
    errors = output_of(script, seconds=600)
    for number, (commands, shown) in enumerate(typed):
        assert (tmp_path / f"{number}.out").read_text() == shown, f"{commands}\n{errors}"
    assert [path.name for path in tmp_path.iterdir() if path.is_dir()] == []
