from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from known_cluster import Cluster


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    there = Cluster(tmp_path)
    yield there
    there.close()
