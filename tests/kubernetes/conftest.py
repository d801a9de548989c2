"""The cluster that KUBECONFIG names, and the last release to upgrade from."""

from __future__ import annotations

import subprocess
from pathlib import Path

import needs
import pytest
from cluster import IMAGE, SOURCE
from released import RELEASES


@pytest.fixture
def earlier(tmp_path) -> tuple[Path, str]:
    """Chart and image of the last release. The image has its own name, because the tree may still have that version."""
    last = RELEASES[-1]
    needs.history(last.commit)
    archive = subprocess.run(["git", "-C", SOURCE, "archive", last.commit, "helm/concordat"], capture_output=True, check=True)
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive.stdout, check=True)
    return tmp_path / "helm/concordat", f"{IMAGE.rpartition(':')[0]}-released:{last.version}"
