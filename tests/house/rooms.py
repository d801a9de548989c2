"""The folders of a library import only what its rooms.txt allows."""

from __future__ import annotations

import posixpath
import re

from source_tree import SourceTree, Violation, line_of

# For each language: the root of its sources, their suffix, the pattern of an import, and the room that a match names.
LIBRARIES = {
    "go": ("", ".go", r'"[^"\s]*/participant-sdk/go/?([\w/]*)"', lambda _, name: name),
    "java": (
        "src/main/java/concordat/",
        ".java",
        r"(?<![\w.\"])concordat\.((?:[a-z]+\.)*)(?:[A-Z]|\*;)",
        lambda _, name: name.replace(".", "/"),
    ),
    "python": (
        "src/concordat_sdk/",
        ".py",
        r"(?m)^ *(?:from|import) concordat_sdk\.?([\w.]*)",
        lambda _, name: name.replace(".", "/"),
    ),
    "typescript": ("src/", ".cjs", r'require\("(\.[^"]*)/[^"/]+"\)', posixpath.join),
}


def rooms_import_only_what_their_plan_allows(tree: SourceTree) -> list[Violation]:
    found = []
    for language, (sources, suffix, pattern, room_of) in LIBRARIES.items():
        plan, root = f"participant-sdk/{language}/rooms.txt", f"participant-sdk/{language}/{sources}"
        allowed = {}
        for room, imports in re.findall(r"^([\w./]+):(.*)", tree.text(plan) or "", re.MULTILINE):
            if later := set(imports.split()) - {".", *allowed}:
                found.append(Violation(plan, 1, f"{room} must stand below {', '.join(sorted(later))}"))
            allowed[room] = {room, *imports.split()}
        for path, text in tree.below(root, suffixes=(suffix,)).items():
            room = posixpath.dirname(path.removeprefix(root)) or "."
            if room.startswith(("examples", "tests")) or path.endswith("_test.go"):
                continue
            if room not in allowed:
                found.append(Violation(path, 1, f"{plan} lacks the folder {room}"))
                continue
            for match in re.finditer(pattern, text):
                other = posixpath.normpath(room_of(room, match[1]))
                if root + other + suffix in tree.files:  # Python names a module
                    other = posixpath.dirname(other) or "."
                if other not in allowed[room]:
                    found.append(Violation(path, line_of(text, match.start()), f"{room} may not import {other}"))
    return found


def _library(language, file, text, plan="a:\nb: a\n"):
    root = f"participant-sdk/{language}/"
    return {root + "rooms.txt": plan, root + LIBRARIES[language][0] + file: text}


CHECKS = {
    rooms_import_only_what_their_plan_allows: [
        _library("go", "a/x.go", 'import "example.org/participant-sdk/go/b"'),
        _library("java", "a/X.java", "import static concordat.b.Y.z;"),
        _library("python", "a/x.py", "from concordat_sdk.b import y"),
        _library("python", "b/y.py", "") | _library("python", "a/x.py", "import concordat_sdk.b.y"),
        _library("typescript", "a/x.cjs", 'require("../b/y.cjs")'),
        _library("typescript", "c/x.cjs", ""),
        _library("typescript", "a/x.cjs", "", "a: b\nb: a\n"),
    ],
}
