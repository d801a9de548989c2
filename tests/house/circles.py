"""No file of the libraries for Java and Python depends on itself through other files."""

from __future__ import annotations

import ast
import graphlib
import re

from source_tree import SourceTree, Violation

JAVA = "participant-sdk/java/src/main/java/"
PYTHON = "participant-sdk/python/src/"

# Dependencies that the public API forces. A sealed class must name its subclasses, and programs may switch over them.
FORCED = {("concordat.TransactionException", f"concordat.{one}") for one in ("Aborted", "NotBegun", "OutcomeUnknown")}

_JAVA_TEXT_OR_COMMENT = re.compile(r'""".*?"""|"(?:\\.|[^"\\])*"|\'(?:\\.|[^\'\\])*\'|//[^\n]*|/\*.*?\*/', re.DOTALL)


def _java_names(own: str, text: str, _units: dict[str, str]) -> set[str]:
    """A class of the same package needs no import. An import counts even if only Javadoc uses it."""
    code = _JAVA_TEXT_OR_COMMENT.sub(" ", text)
    hidden = re.findall(r"\b(?:import [\w. ]+\.|class |interface |record |enum )(\w+)", code)
    neighbours = set(re.findall(r"(?<![\w.])[A-Z]\w*", code)).difference(hidden)
    package = own.rpartition(".")[0]
    return {*re.findall(r"\bconcordat\.(?:[a-z]+\.)*[A-Z]\w*", code), *(f"{package}.{one}" for one in neighbours)}


def _python_names(own: str, text: str, units: dict[str, str]) -> set[str]:
    """Imports also count inside functions and under TYPE_CHECKING."""
    names, folders = set(), units[own].removeprefix(PYTHON).split("/")
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            module = ".".join(filter(None, [*folders[: -node.level], node.module]))  # level 0 takes no folder
            names |= {inner if (inner := f"{module}.{alias.name}") in units else module for alias in node.names}
    return names


def libraries_have_no_import_circles(tree: SourceTree) -> list[Violation]:
    found = []
    for root, suffix, names_in in ((JAVA, ".java", _java_names), (PYTHON, ".py", _python_names)):
        units = {
            path.removeprefix(root).removesuffix(suffix).removesuffix("/__init__").replace("/", "."): path
            for path in tree.below(root, suffixes=(suffix,))
        }
        graph = {
            own: sorted(one for one in names_in(own, tree.files[path], units) - {own} if (own, one) not in FORCED)
            for own, path in units.items()
        }
        try:
            graphlib.TopologicalSorter(graph).prepare()
        except graphlib.CycleError as error:
            circle = error.args[1][::-1]
            found.append(Violation(units[circle[0]], 1, f"these depend on each other: {' -> '.join(circle)}"))
    return found


def _files(root, suffix, **texts):
    return {root + name + suffix: text for name, text in texts.items()}


CHECKS = {
    libraries_have_no_import_circles: [
        _files(f"{JAVA}concordat/", ".java", A="class A { B b; }", B="class B { C c; }", C="class C { A.Inner a; }"),
        _files(f"{JAVA}concordat/", ".java", A="import static concordat.internal.B.c;")
        | _files(f"{JAVA}concordat/internal/", ".java", B="import concordat.A;\n/** Serves {@link A}. */ class B {}"),
        _files(f"{PYTHON}sdk/", ".py", a="import sdk.b", b="if TYPE_CHECKING:\n    from sdk.a import A"),
        _files(f"{PYTHON}sdk/", ".py", a="from sdk import b", b="def f():\n    from . import a"),
        _files(f"{PYTHON}sdk/", ".py", __init__="from sdk.a import A", a="from sdk import A"),
    ],
}
