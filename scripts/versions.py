"""The files that name the version. CMakeLists.txt defines it, and the others must agree."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

SOURCE = Path(__file__).resolve().parent.parent

_DEFINITION = r"^    VERSION (\S+)"
_CHART = r'^ *(?:version|appVersion): "?([^"\s]+)'
_GO_MODULE = r"^\t\S+/participant-sdk/go\S* v(\S+)"
_MAVEN = r"<artifactId>concordat-sdk</artifactId>\s*<version>([^<]+)"
PLACES = {
    "Dockerfile": r"^ARG VERSION=(\S+)",
    "compose.yaml": r"image: concordat[\w-]*:(\S+)",
    "docs/operating/compose.md": r" concordat:(\d\S+)$",
    "helm/concordat/Chart.yaml": _CHART,
    "helm/shop/Chart.yaml": _CHART,
    "openapi.yaml": r"^  version: (\S+)",
    "package.json": r'^  "version": "([^"]+)"',
    "participant-sdk/go/examples/go.mod": _GO_MODULE,
    "participant-sdk/go/franz/go.mod": _GO_MODULE,
    "participant-sdk/java/examples/pom.xml": _MAVEN,
    "participant-sdk/java/pom.xml": _MAVEN,
    "participant-sdk/python/pyproject.toml": r'^version = "([^"]+)"',
}


def current() -> str:
    return str(re.findall(_DEFINITION, (SOURCE / "CMakeLists.txt").read_text("utf-8"), re.MULTILINE)[0])


def differing(text_of: Callable[[str], str | None]) -> list[str]:
    """Returns the files that name another version than CMakeLists.txt, or none. `text_of` reads a file by its path."""

    def named(path: str, pattern: str) -> set[str]:
        return set(re.findall(pattern, text_of(path) or "", re.MULTILINE))

    version = named("CMakeLists.txt", _DEFINITION)
    return [path for path, pattern in PLACES.items() if not version or named(path, pattern) != version]
