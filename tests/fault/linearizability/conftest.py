"""The checker of histories, built by Go's ordinary client."""

import os
import subprocess
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent


@pytest.fixture(scope="session")
def checker(tmp_path_factory):
    """checker(*files): the program that says whether histories are linearizable."""
    program = tmp_path_factory.mktemp("checker") / "checker"
    subprocess.run(["go", "build", "-o", program, "."], cwd=HERE / "checker", check=True)

    def check(*files):
        return subprocess.run([program, *files], capture_output=True, text=True, check=False)

    return check


@pytest.fixture(params=os.environ.get("CONCORDAT_GROUP_SIZES", "3").split())
def count(request):
    """The number of nodes."""
    return int(request.param)
