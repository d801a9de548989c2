"""The settings and commands of docs/operating that no test of a whole procedure runs."""

import functools
import itertools
import os
import re
import subprocess
import textwrap
from pathlib import Path

import jsonschema
import pytest
import yaml
from stack import SOURCE, free_ports, program

PAGES = SOURCE / "docs/operating"
CHART = SOURCE / "helm/concordat"


def blocks(page: str, language: str) -> list[str]:
    found = re.findall(rf"```{language}\n(.*?)```", (PAGES / page).read_text(encoding="utf-8"), re.DOTALL)
    return [textwrap.dedent(block) for block in found]


def kubernetes_code(language: str) -> str:
    return "".join(blocks("kubernetes.md", language) + blocks("kubernetes-operations.md", language))


def shell(script: str, folder: Path) -> None:
    path = f"{program('concordat').parent}:{os.environ['PATH']}"
    done = subprocess.run(
        ["bash", "-ec", script], cwd=folder, env={"PATH": path}, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


@functools.cache
def help_of(*command: str) -> str:
    return subprocess.run([program("concordat"), *command, "--help"], capture_output=True, text=True, check=True).stdout


def unknown_words(line: str) -> list[str]:
    """The subcommands and options of a command line that the help does not list."""
    words = re.sub(r"^(--\S+ \S+ )*", "", line).split()
    command: list[str] = []
    for word in itertools.takewhile(re.compile(r"[a-z][a-z-]*").fullmatch, words):
        subcommands = re.findall(r"^  (\S+)", help_of(*command).partition("Subcommands:")[2], re.MULTILINE)
        if not subcommands:
            break
        if word not in subcommands:
            return [word]
        command.append(word)
    options = re.findall(r"--[\w-]+", help_of() + help_of(*command))
    return [option for option in re.findall(r"--[\w-]+", line.partition(" -- ")[0]) if option not in options]


@pytest.mark.parametrize("page", sorted(page.name for page in PAGES.glob("*.md")))
def test_commands_exist(page: str) -> None:
    lines = re.findall(r"(?:^ *|`)concordat ([^`\n|]+)", (PAGES / page).read_text(encoding="utf-8"), re.MULTILINE)
    assert [line for line in lines if unknown_words(line)] == []
    subprocess.run(["bash", "-n"], input="".join(blocks(page, "sh")), text=True, check=True)


def test_wrong_commands_are_noticed() -> None:
    assert unknown_words("--ca ca.pem cluster state") == ["state"]
    assert unknown_words("txn list --in-doubt --stuck") == ["--stuck"]


def test_settings_of_a_node(tmp_path: Path) -> None:
    [settings] = blocks("install.md", "yaml")
    (tmp_path / "node.yaml").write_text(settings)
    shell("concordatd --config node.yaml --data data --check-config", tmp_path)


def test_settings_of_a_relay(tmp_path: Path) -> None:
    [settings] = blocks("relay.md", "yaml")
    (tmp_path / "relay.yaml").write_text(settings.replace("/run/secrets/", ""))
    shell("echo secret > relay-db; concordat-relay --config relay.yaml --check-config", tmp_path)


def test_tokens_and_certificates(tmp_path: Path) -> None:
    token, digest, certificates, _ = blocks("security.md", "sh")
    (tmp_path / "callers").write_text(blocks("security.md", "text")[0])
    (tmp_path / "node.yaml").write_text(blocks("security.md", "yaml")[0])
    shell(
        f"{token}{certificates}concordatd --config node.yaml --data data --set api.access_file=callers --check-config",
        tmp_path,
    )
    shell(f'tail -1 callers | grep -q "$({digest.strip()} | cut -c1-64)$"', tmp_path)


def test_commands_that_ask_a_node(tmp_path: Path) -> None:
    """The node has the certificates and settings of security.md."""
    *_, certificates, status = blocks("security.md", "sh")
    [first_look], [port] = blocks("trouble.md", "sh"), free_ports(1)
    (tmp_path / "node.yaml").write_text(blocks("security.md", "yaml")[0])
    script = f"""{certificates}
        concordatd --dev --config node.yaml --listen 127.0.0.1:8700 &
        trap 'kill $!; wait' EXIT
        export CURL_CA_BUNDLE=certificates/ca.pem
        curl -fsS --retry 100 --retry-delay 1 --retry-connrefused https://localhost:8700/readyz
        {status}
        export CONCORDAT_SERVER=https://localhost:8700 CONCORDAT_CA=certificates/ca.pem
        {first_look}"""
    shell(script.replace(":8700", f":{port}"), tmp_path)


def test_files_for_the_secrets_of_the_chart(tmp_path: Path) -> None:
    script = kubernetes_code("sh")
    commands = re.findall(r"^concordat init .*", script.replace("\\\n", ""), re.MULTILINE)
    folders = re.findall(r"--from-file=(\S+)", script)
    files = [
        f"{folder}/{key}"
        for folder in folders
        for key in (("access", "secret", "tls.crt", "tls.key", "ca.crt") if "/nodes/" in folder else ("token",))
    ]
    assert files
    shell("\n".join([*commands, f"ls {' '.join(files)}"]), tmp_path)


def test_values_of_the_chart() -> None:
    values = yaml.safe_load((CHART / "values.yaml").read_text(encoding="utf-8"))
    values.update(yaml.safe_load(kubernetes_code("yaml")))
    for group, name, value in re.findall(r"--set (\w+)\.(\w+)=(\S+)", kubernetes_code("sh")):
        values[group][name] = yaml.safe_load(value)
    jsonschema.validate(values, yaml.safe_load((CHART / "values.schema.json").read_text(encoding="utf-8")))
