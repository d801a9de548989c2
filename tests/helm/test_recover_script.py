"""The order of the steps in the chart's recover.sh. tests/kubernetes runs it against a real cluster."""

import os
import subprocess
from pathlib import Path

SCRIPT = Path(os.environ["CONCORDAT_SOURCE_DIR"]) / "helm/concordat/recover.sh"
# Stands in for `kubectl` and `sleep`, and notes each call.
STUB = """#!/bin/sh
echo "${0##*/} $*" >>"$CALLS"
case "$*" in
"get statefulset"*) echo 3 ;;
"get pvc"*) printf PersistentVolumeClaim ;;
"get job"*) echo Complete ;;
logs*) echo "before any node starts, run --set-aside 1234" ;;
*"--filename -"*) cat ;;
esac
"""


def test_a_restore_begins_ten_seconds_after_the_old_nodes_have_ended(tmp_path):
    for name in ("kubectl", "sleep"):
        (tmp_path / name).write_text(STUB)
        (tmp_path / name).chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "CALLS": str(tmp_path / "calls")}
    subprocess.run([SCRIPT, "shop", "disk", "2"], env=environment, check=True, timeout=90)
    calls = (tmp_path / "calls").read_text().splitlines()
    ended = next(number for number, call in enumerate(calls) if call.startswith("kubectl wait pod"))
    created = next(number for number, call in enumerate(calls) if call.startswith("kubectl create"))
    assert "sleep 10" in calls[ended:created]
