"""The commands of the pages in docs/sdk that download and compile for minutes."""

import os
from pathlib import Path

import manual
import pytest
from test_pages import Reader, reader  # noqa: F401 (a fixture)

pytestmark = pytest.mark.timeout(3000, func_only=True)


def test_java(reader: Reader, tmp_path: Path) -> None:  # noqa: F811
    """Maven gets an empty repository, so that only the section "Install" can provide the library."""
    clone = reader.clone("participant-sdk/java", "migrations")
    options = f"{os.environ.get('MAVEN_OPTS', '')} -Dmaven.repo.local={tmp_path / 'maven'}"
    [install] = manual.blocks("docs/sdk/java.md", "sh", "Install")
    reader.type(install, clone, MAVEN_OPTS=options)
    reader.order_a_lamp("java", clone, MAVEN_OPTS=options)


def test_typescript(reader: Reader, tmp_path: Path) -> None:  # noqa: F811
    reader.clone("package.json", "participant-sdk/typescript", "migrations")
    reader.order_a_lamp("typescript", tmp_path)
