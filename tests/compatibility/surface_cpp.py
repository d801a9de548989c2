"""Reads the declarations of the installed C++ headers from Doxygen's XML."""

import re
import subprocess
import tempfile
from pathlib import Path
from xml.etree import ElementTree

from surface import Surface

# The tables `spellings` change their type with each new enumerator.
INTERNAL = re.compile(r"::(\w*detail|typing|BranchSession|vocabulary::spellings)\b")
SETTINGS = """
RECURSIVE = YES
EXCLUDE_PATTERNS = */component.hpp
EXTRACT_ALL = YES
EXTRACT_STATIC = YES
MACRO_EXPANSION = YES
EXPAND_ONLY_PREDEF = YES
SEARCH_INCLUDES = NO
MAX_INITIALIZER_LINES = 10000
GENERATE_HTML = NO
GENERATE_LATEX = NO
GENERATE_XML = YES
XML_PROGRAMLISTING = NO
HAVE_DOT = NO
"""


def declarations(include: Path) -> Surface:
    surface = Surface()
    headers = {str(path.relative_to(include)): path.read_text(encoding="utf-8") for path in include.rglob("*.hpp")}
    includers = {header: _includers(header, headers) for header in headers}

    def add_name(name, element):
        """A declaration may move to a header that its former header includes."""
        header = element.find("location").get("file")
        surface.offer(name, f"is in <{header}>")
        surface.incidental |= {f"{name} is in <{other}>" for other in includers[header]}

    for scope in _parse(include, set(re.findall(r"CONCORDAT_OF_\w+", "".join(headers.values())))):
        name, kind = _text(scope, "compoundname"), scope.get("kind")
        if INTERNAL.search(name) or scope.get("prot") == "private":
            continue
        if kind in ("class", "struct", "union", "concept"):
            add_name(name, scope)
            _add_class(surface, name, scope)
        for member in scope.iter("memberdef") if kind != "file" else ():
            full_name = f"{name}::{_text(member, 'name')}"
            if _is_public(member) and not INTERNAL.search(full_name):
                _add_member(surface, name, full_name, member)
                if kind == "namespace":
                    add_name(full_name, member)
    return surface


def _parse(include, empty_macros):
    with tempfile.TemporaryDirectory() as folder:
        settings = f'{SETTINGS}XML_OUTPUT = "{folder}"\nPREDEFINED = BOOST_ASIO_VERSION=999999 '
        settings += " ".join(f"{macro}=" for macro in empty_macros)
        subprocess.run(["doxygen", "-"], input=settings + "\n", cwd=include, text=True, capture_output=True, check=True)
        return [scope for file in Path(folder).glob("*.xml") for scope in ElementTree.parse(file).iter("compounddef")]


def _includers(header, headers):
    found = [header]
    for one in found:
        found += [name for name, text in headers.items() if f"#include <{one}>" in text and name not in found]
    return found


def _text(element, path):
    """The text of a child, without the spaces that depend on formatting."""
    text = " ".join(part for child in element.findall(path) for part in "".join(child.itertext()).split())
    return re.sub(r'("(?:\\.|[^"\\])*")|(?<![\w,]) | (?!\w)', lambda found: found[1] or "", text)


def _qualifiers(function):
    return _text(function, "argsstring").rpartition(")")[2]


def _is_public(member):
    if member.get("kind") == "friend" and not _text(member, "argsstring"):
        return False
    if "=delete" in _qualifiers(member) or any("BranchSession" in _text(member, one) for one in ("type", "param")):
        return False
    return member.get("prot") != "private" or member.get("virt") in ("virtual", "pure-virtual")


def _add_class(surface, name, scope):
    surface.offer(name, *(f"derives from {base.text}" for base in scope.findall("basecompoundref[@prot='public']")))
    _add_template(surface, name, scope)
    if scope.get("final") == "yes":
        surface.demand(name, "is final")
    data = scope.findall(".//memberdef[@kind='variable'][@static='no']")
    public = [member for member in data if member.get("prot") == "public"]
    for place, member in enumerate(public, 1):
        surface.offer(f"{name}::{_text(member, 'name')}", f"is member {place}")
    functions = scope.findall(".//memberdef[@kind='function']")
    if data == public and not any(
        one.get("virt") != "non-virtual" or name.endswith(f"::{_text(one, 'name')}") for one in functions
    ):
        surface.offer(name, "needs no constructor")


def _add_template(surface, name, element):
    for place, parameter in enumerate(element.findall("templateparamlist/param"), 1):
        if default := _text(parameter, "defval"):
            surface.offer(name, f"has template parameter {place} = {default}")
        else:
            surface.demand(name, f"requires template parameter {place}, {_text(parameter, 'type')}")
    if constraint := _text(element, "requiresclause"):
        surface.demand(name, f"requires {constraint}")


def _add_member(surface, scope, name, member):
    if member.get("prot") == "public":
        surface.offer(name, "is public")
    if member.get("kind") == "enum":
        surface.offer(name, "is scoped" if member.get("strong") == "yes" else "is unscoped")
        for place, value in enumerate(member.findall("enumvalue"), 1):
            surface.offer(f"{name}::{_text(value, 'name')}", _text(value, "initializer") or f"is enumerator {place}")
    elif member.get("kind") in ("function", "friend"):
        _add_function(surface, scope, name, member)
    else:
        surface.offer(name, f"has type {_text(member, 'type')}{_text(member, 'argsstring')}")
        if member.get("kind") == "variable":
            value = re.sub(r"^=?\{(.*)\}$|^=", r"\1", _text(member, "initializer"))
            surface.offer(name, f"defaults to {value or '{}'}")


def _add_function(surface, scope, name, function):
    """Offers one call for each number of arguments, so a further parameter with a default loses nothing."""
    types = [_text(one, "type") + _text(one, "array") for one in function.findall("param")]
    defaults = [_text(one, "defval") for one in function.findall("param")]
    suffix = " const" * (function.get("const") == "yes") + {"lvalue": "&", "rvalue": "&&"}.get(
        function.get("refqual"), ""
    )
    result = (
        re.sub(r"\b(constexpr|virtual)\b ?", "", _text(function, "type")) + _qualifiers(function).partition("->")[2]
    )
    traits = [f"is {word}" for word in ("static", "noexcept", "constexpr") if function.get(word) == "yes"]
    for count in range(defaults.count(""), len(types) + 1):
        call = f"{name}({', '.join(types[:count])}){suffix}"
        surface.offer(call, f"returns {result or 'itself'}", *traits)
        _add_template(surface, call, function)
        if count and defaults[count - 1]:
            surface.offer(call, f"has the last argument {defaults[count - 1]} by default")
        if function.get("explicit") == "yes":
            surface.demand(call, "is explicit")
    if function.get("virt") != "non-virtual" and function.get("final") != "yes":
        surface.offer(call, "can be overridden")
        if function.get("noexcept") == "yes":
            surface.demand(call, "requires noexcept of an override")
    if function.get("virt") == "pure-virtual":
        surface.demand(scope, f"requires an override of {call}")
