"""The cluster that KUBECONFIG names, and earlier releases to upgrade from."""

from __future__ import annotations

import subprocess
from pathlib import Path

import needs
import pytest
from cluster import IMAGE, SOURCE
from released import VERSIONS


@pytest.fixture(params=VERSIONS, ids=VERSIONS.values())
def earlier(request, tmp_path) -> tuple[Path, str]:
    """Chart and image of an earlier release. The image has its own name, because the tree may still have that version."""
    needs.history(request.param)
    archive = subprocess.run(["git", "-C", SOURCE, "archive", request.param, "helm/concordat"], capture_output=True, check=True)
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive.stdout, check=True)
    return tmp_path / "helm/concordat", f"{IMAGE.rpartition(':')[0]}-released:{VERSIONS[request.param]}"
