"""Runs helm on the chart, and finds what a test looks at in the result."""

from __future__ import annotations

import base64
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import yaml

SOURCE = Path(os.environ["CONCORDAT_SOURCE_DIR"])
CHART = SOURCE / "helm/concordat"
SHOP = SOURCE / "helm/shop"
HELM = os.environ.get("CONCORDAT_HELM", "helm")
OLDEST, NEWEST = "1.28.0", "1.37.0"


def run(*command: str | Path, text: str = "", **settings: str) -> str:
    done = subprocess.run([str(word) for word in command], input=text, capture_output=True, text=True, timeout=60,
                          check=False, env={**os.environ, **settings})
    assert done.returncode == 0, f"{command}\n{done.stdout}\n{done.stderr}"
    return done.stdout


def template(values: Path | dict, *options: str, chart: Path = CHART, version: str = NEWEST) -> str:
    is_file = isinstance(values, Path)
    return run(HELM, "template", "shop", chart, "--namespace", "shop", "--kube-version", version,
               "--values", values if is_file else "-", *options, text="" if is_file else yaml.safe_dump(values))


def objects_in(text: str) -> list[dict]:
    """Uses libyaml, because the parser in Python takes longer than helm itself."""
    return [item for item in yaml.load_all(text, yaml.CSafeLoader) if item]


def render(values: Path | dict, *options: str, chart: Path = CHART, version: str = NEWEST) -> list[dict]:
    return objects_in(template(values, *options, chart=chart, version=version))


def refusal(values: dict, *options: str, chart: Path = CHART) -> str:
    """The sentence with which the chart refuses them."""
    try:
        template(values, *options, chart=chart)
    except AssertionError as error:
        return str(error)
    raise AssertionError(f"the chart takes {values}")


def of_kind(items: list[dict], kind: str) -> list[dict]:
    return [item for item in items if item["kind"] == kind]


def named(items: list[dict], kind: str, name: str = "shop") -> dict:
    return next(item for item in of_kind(items, kind) if item["metadata"]["name"] == name)


def settings_of(items: list[dict], name: str = "shop", file: str = "concordatd.yaml") -> dict:
    return yaml.safe_load(named(items, "ConfigMap", name)["data"][file])


def pods(items: list[dict]) -> Iterator[tuple[str, dict]]:
    """Every pod that these objects bring, by their names: metadata and spec."""
    for item in items:
        owner = item["spec"]["jobTemplate"] if item["kind"] == "CronJob" else item
        pod = item if item["kind"] == "Pod" else owner.get("spec", {}).get("template")
        if pod:
            yield f"{item['kind']} {item['metadata']['name']}", pod


def secrets(items: list[dict]) -> dict[str, dict[str, str]]:
    return {
        item["metadata"]["name"]: {key: base64.b64decode(text).decode() for key, text in item["data"].items()}
        for item in of_kind(items, "Secret")
    }


def needed_secrets(items: list[dict]) -> set[str]:
    found = set()
    for _, pod in pods(items):
        spec = pod["spec"]
        found |= {volume["secret"]["secretName"] for volume in spec.get("volumes", []) if "secret" in volume}
        sources = [
            variable.get("valueFrom", {}) for container in spec["containers"] for variable in container.get("env", [])
        ]
        found |= {source["secretKeyRef"]["name"] for source in sources if "secretKeyRef" in source}
    return found


def holders(items: list[dict], secret: str) -> set[str]:
    """The pods that can read the key in this Secret."""
    return {
        name
        for name, pod in pods(items)
        for volume in pod["spec"].get("volumes", [])
        if volume.get("secret", {}).get("secretName") == secret
        and volume["secret"].get("items") != [{"key": "ca.crt", "path": "ca.crt"}]
    }
