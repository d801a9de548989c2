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
import package_programs
import pytest
import release_files
import versions
import yaml
from needs import SOURCE
from stack import build_directory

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


@pytest.fixture
def compiled(tmp_path, monkeypatch) -> Path:
    """The folder of `scripts/setup librdkafka`. On every Debian, the system's library counts as too old here."""
    monkeypatch.delenv("CONCORDAT_TEST_PACKAGES")
    monkeypatch.setattr(package_programs, "COMPILED_LIBRDKAFKA", tmp_path)
    monkeypatch.setattr(package_programs, "OLDEST_LIBRDKAFKA", "9.6.1")
    return tmp_path


def write_record(folder: Path, version: str) -> None:
    (folder / "status").write_text(f"Package: librdkafka1\nArchitecture: amd64\nVersion: {version}\n", "utf-8")


@pytest.mark.parametrize("version", [None, "9.6.0-1"])
def test_an_old_librdkafka_is_not_bundled(compiled, version):
    if version:
        write_record(compiled, version)
    with pytest.raises(SystemExit, match="Run scripts/setup librdkafka"):
        package_programs.collect(build_directory(), ["concordat-relay"])


def test_the_compiled_librdkafka_is_bundled_with_its_own_version_and_notice(compiled):
    write_record(compiled, "9.10.0-1")
    library = Path(shutil.copy("/usr/bin/true", compiled / "librdkafka.so.1"))  # any file that ldd can read
    (compiled / "copyright").write_bytes(b"its notice")
    tree, _ = package_programs.collect(build_directory(), ["concordat-relay"])
    assert tree["lib/librdkafka.so.1"] == library.read_bytes()
    assert tree["share/notices/librdkafka1.txt"] == b"its notice"
    components = json.loads(tree["share/libraries.cdx.json"])["components"]
    assert [one["version"] for one in components if one["name"] == "librdkafka1"] == ["9.10.0-1"]
