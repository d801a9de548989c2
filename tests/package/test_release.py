"""The quick steps of scripts/release. campaign_release.py runs all of it."""

from __future__ import annotations

import json
import shutil
import subprocess
import tomllib
import zipfile
from pathlib import Path
from xml.etree import ElementTree

import package_archives
import pytest
import release_files
import versions
import yaml
from needs import SOURCE

URL = "https://example.org/shop?a&b"


@pytest.fixture
def copy(tmp_path) -> Path:
    """The files that name the version or the owner's choices."""
    for path in ("CMakeLists.txt", release_files.CHOICES, *versions.PLACES):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(SOURCE / path, tmp_path / path)
    for folder in ("python/src/concordat_sdk", "java/src/main/resources/META-INF"):
        (tmp_path / "participant-sdk" / folder).mkdir(parents=True)
    return tmp_path


@pytest.mark.parametrize("path", versions.PLACES)
def test_a_file_with_another_version_stops_the_release(copy, path):
    for script in ("release", "release_files.py", "versions.py", "git_files.py", "install/environment.sh"):
        (copy / "scripts" / script).parent.mkdir(exist_ok=True)
        shutil.copy(SOURCE / "scripts" / script, copy / "scripts" / script)
    (copy / path).write_text((copy / path).read_text("utf-8").replace(versions.current(), "9.9.9"), "utf-8")
    done = subprocess.run([copy / "scripts/release"], capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert done.stderr == f"release: these files name another version than CMakeLists.txt: {path}\n"


def test_an_existing_folder_is_not_overwritten(tmp_path):
    done = subprocess.run([SOURCE / "scripts/release", tmp_path], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and f"{tmp_path} exists" in done.stderr


@pytest.mark.parametrize(("licence", "url"), [("MIT", URL), (None, None)])
def test_the_owners_choices_reach_the_metadata(copy, licence, url):
    choices = (f"Source: {url}\n" if url else "") + f"\nFiles: *\nLicense: {licence or 'none'}\n The text.\n"
    (copy / release_files.CHOICES).write_text(choices, "utf-8")
    release_files.apply_choices(copy)

    npm = json.loads((copy / "package.json").read_bytes())
    assert (npm["license"], npm.get("homepage")) == (licence or "UNLICENSED", url)
    pom = ElementTree.parse(copy / "participant-sdk/java/pom.xml")
    assert (pom.findtext("{*}licenses/{*}license/{*}name"), pom.findtext("{*}url")) == (licence, url)
    for name in ("concordat", "shop"):
        chart = yaml.safe_load((copy / "helm" / name / "Chart.yaml").read_bytes())
        assert (chart.get("annotations", {}).get("licenses"), chart.get("home")) == (licence, url)
    python = copy / "participant-sdk/python"
    assert tomllib.loads((python / "pyproject.toml").read_text("utf-8"))["project"].get("license") == licence
    package_archives.write_wheel(python, copy)
    with zipfile.ZipFile(next(copy.glob("*.whl"))) as wheel:
        metadata = wheel.read(f"concordat_sdk-{versions.current()}.dist-info/METADATA").decode()
        assert wheel.read("concordat_sdk/LICENSE").decode() == choices
    assert (f"License-Expression: MIT\nProject-URL: Source, {URL}\n" in metadata) == bool(licence)
