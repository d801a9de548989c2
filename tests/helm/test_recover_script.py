"""The order of the steps in the chart's recover.sh. tests/kubernetes runs it against a real cluster."""

import os
import subprocess
from pathlib import Path

import pytest

SCRIPT = Path(os.environ["CONCORDAT_SOURCE_DIR"]) / "helm/concordat/recover.sh"
# Stands in for `kubectl` and `sleep`, and notes each call. Kubernetes places no job whose patch matches $UNPLACEABLE.
STUB = """#!/bin/bash
echo "${0##*/} $*" | tr -d '\\n' >>"$CALLS"; echo >>"$CALLS"
[[ $1 != --namespace ]] || shift 2
case "$*" in
"get statefulset"*) echo 3 ;;
"get pvc data-shop-"[45]*) ;;
"get pvc"*) printf PersistentVolumeClaim ;;
"get configmap"*resize*) printf nodes ;;
"get configmap shop-cluster"*) echo "$RECORD" ;;
"get configmap"*backups*) printf shop-backups ;;
"get pods"*nodeName*) grep 'kubectl patch' "$CALLS" | tail -1 | grep -Eq "$UNPLACEABLE" || echo machine ;;
"get pods"*PodScheduled*) echo "no machine fits" ;;
"get job"*) echo Complete ;;
logs*) printf 'source: entry 7 of group 00000000000000ab: none\\nbefore any node starts, run --set-aside 1234\\n' ;;
*"--filename -"*) cat ;;
esac
"""


def recover(folder, *words, unplaceable="no job", record="configmap/shop-cluster"):
    """Returns the finished process, and its calls."""
    for name in ("kubectl", "sleep"):
        (folder / name).write_text(STUB)
        (folder / name).chmod(0o755)
    environment = {"PATH": f"{folder}:{os.environ['PATH']}", "CALLS": str(folder / "calls"), "UNPLACEABLE": unplaceable}
    environment["RECORD"] = record
    (folder / "calls").write_text("")
    done = subprocess.run(
        [SCRIPT, "shop", *words], env=environment, check=False, timeout=90, capture_output=True, text=True
    )
    return done, (folder / "calls").read_text()


def test_a_restore_begins_ten_seconds_after_the_old_nodes_have_ended(tmp_path):
    done, calls = recover(tmp_path, "disk", "2")
    assert done.returncode == 0, done.stderr
    assert calls.index("kubectl wait pod") < calls.index("sleep 10") < calls.index("--restore")


def test_the_restored_cluster_is_recorded_before_any_node_starts(tmp_path):
    _, calls = recover(tmp_path, "backup", "1")
    assert calls.index("shop-cluster --overwrite concordat/cluster-id=00000000000000ab") < calls.index("--replicas=3")


def test_an_option_at_the_end_is_followed_or_stops_nothing(tmp_path):
    done, calls = recover(tmp_path, "backup", "1", "--context", "staging")
    assert (done.returncode, calls) == (1, "")
    _, calls = recover(tmp_path, "backup", "1", "--force", "--replace", "-n", "staging")
    assert {call.split()[2] for call in calls.splitlines() if call.startswith("kubectl")} == {"staging"}


def test_a_release_without_a_record_is_restored_too(tmp_path):
    done, calls = recover(tmp_path, "backup", "1", record="")
    assert (done.returncode, "annotate configmap" in calls) == (0, False)


@pytest.mark.parametrize(
    ("unplaceable", "way_out"),
    [
        ("data-shop-[12].*shop-backups", "Name node 3 instead"),
        ("data-shop-.*shop-backups", "such as 5 with --replicas 5"),
        ("shop-backups", "backup.existingClaim"),
        ("data-shop-3", "delete the claim data-shop-3"),
    ],
)
def test_nothing_stops_for_a_job_that_cannot_start(tmp_path, unplaceable, way_out):
    done, calls = recover(tmp_path, "backup", "1", unplaceable=unplaceable)
    assert (done.returncode, way_out in done.stderr) == (1, True), done.stderr
    assert "kubectl scale" not in calls
