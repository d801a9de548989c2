"""Clients that generators make from openapi.yaml work, also with a node that says more than they know."""

import datetime
import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from campaign_clients import CAMPAIGN
from library_build import Build, files_of_tree

HERE = Path(__file__).resolve().parent
SPECIFICATION = HERE.parents[1] / "openapi.yaml"
OAPI_CODEGEN = "github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.9.0"
OAPI_RUNTIME = "github.com/oapi-codegen/runtime@v1.11.1"
OPENAPI_PYTHON_CLIENT = "openapi-python-client==0.29.1"
VERSIONS = {"go": ("go", "version"), "ogen": ("go", "version"), "typescript": ("node", "--version"), "java": ("java", "--full-version")}


def make_go(run, folder):
    run("go", "mod", "init", "concordat/tests/clients")
    run("go", "get", OAPI_RUNTIME)
    run("go", "run", OAPI_CODEGEN, "-config", "oapi-codegen.yaml", SPECIFICATION)
    run("go", "mod", "tidy")
    run("go", "build", "-o", "client", ".")
    return [folder / "client"]


def make_typescript(run, folder):
    run("npm", "install", "--no-audit", "--no-fund", "--prefer-offline")
    run("npm", "run", "generate", "--", SPECIFICATION, "--output", "schema.d.ts")
    run("npm", "run", "compile")
    return ["node", folder / "main.js"]


def make_python(run, folder):
    run(sys.executable, "-m", "venv", "venv")
    run("venv/bin/pip", "install", "--quiet", OPENAPI_PYTHON_CLIENT)
    run("venv/bin/openapi-python-client", "generate", "--path", SPECIFICATION, "--meta", "none", "--output-path", "concordat")
    return [folder / "venv/bin/python", folder / "main.py"]


@pytest.fixture(scope="session", params=[make_go, make_typescript, make_python, *CAMPAIGN],
                ids=["go", "typescript", "python", "ogen", "java", "openapi_generator"])
def client(request):
    """client(url): what the program of that language read. It is generated again when one of its inputs changes."""
    language = request.param.__name__.removeprefix("make_")
    version = subprocess.check_output(VERSIONS.get(language, (sys.executable, "--version")), text=True)
    build = Build(f"client-{language}", files_of_tree(["openapi.yaml", "tests/clients"]), version)
    folder, saved_command = build.folder / language, build.folder / "command.json"

    def run(*command):
        done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        assert done.returncode == 0, f"{command}\n{done.stdout}"

    def make():
        shutil.copytree(HERE / language, folder)
        saved_command.write_text(json.dumps(request.param(run, folder), default=str), encoding="utf-8")

    build.ensure(make)
    command = json.loads(saved_command.read_text(encoding="utf-8"))

    def read(url):
        done = subprocess.run([*command, url, "shop"], capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    return read


KNOWN = {"outcome": "committed", "effect": "none", "year": datetime.datetime.now(datetime.UTC).year}
OPEN = {"reason": "all_voted_yes", "state": "committed", "phase": "committed", "event": "begun", "code": "transaction-not-found"}


def test_client_submits_and_reads(client, node):
    assert client(node) == {**KNOWN, **OPEN}


def test_client_reads_new_values_and_members(client, later_node):
    assert client(later_node) == {**KNOWN, **{name: f"later_{value}" for name, value in OPEN.items()}}
