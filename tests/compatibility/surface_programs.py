"""Asks the programs for their commands, flags, variables and settings."""

import re
import subprocess
from pathlib import Path

import yaml
from surface import Surface

# The examples show the flags of every C++ `Service`. Their defaults are in `ServiceOptions`, among the declarations.
PROGRAMS = ("concordat", "concordatd", "concordat-relay", "order-service", "inventory-service", "shipping-service")
SECTION = re.compile(r"^(\S.*):\n+((?:  .*\n)+)", re.MULTILINE)
ENTRY = re.compile(r"^  (\S+(?:, \S+)*)(.*(?:\n   .*)*)", re.MULTILINE)
VALUE = re.compile(
    r" [A-Z]{3,}\b(?:=[A-Z]\S+|:\{(?P<choices>.*?)\}|:\w+ in \[(?P<least>\S+) - (?P<most>\S+)\]|:(?P<check>\w+))*"
)
# Versions of CLI11 print a default as `=VALUE` or as ` [VALUE]`. Some descriptions state it instead.
DEFAULT = re.compile(r"^=(\S+)|^ \[(\S+)\]|\bdefault (\d[\w.]*)|(\w+) \(default\)")


def _output(folder, name, *arguments):
    """The environment is empty, because a variable could replace a default."""
    return subprocess.check_output([folder / name, *arguments], env={}, text=True, timeout=60)


def commands(folder: Path) -> Surface:
    surface, pending = Surface(), list(PROGRAMS)
    while pending:
        command = pending.pop()
        pending += add_help(surface, command, _output(folder, *command.split(), "--help"))
    return surface


def add_help(surface: Surface, command: str, text: str) -> list[str]:
    """Returns the subcommands."""
    surface.offer(command)
    subcommands = []
    for heading, section in SECTION.findall(text):
        for place, (listed, rest) in enumerate(ENTRY.findall(section), 1):
            names = re.split(", ?", listed)
            if heading == "Subcommands":
                subcommands += [f"{command} {name}" for name in names]
            elif heading == "Positionals":
                surface.offer(command, f"takes {listed} as argument {place}")
                _add_option(surface, command, listed, rest)
            elif listed.startswith("-"):
                surface.offer(command, *(f"{name} means {names[-1]}" for name in names[:-1]))
                _add_option(surface, command, names[-1], rest)
    return subcommands


def _add_option(surface, command, option, text):
    name, value = f"{command} {option}", VALUE.match(text)
    surface.offer(name, "takes a value" if value else "is a switch")
    surface.offer(name, *(f"reads {variable}" for variable in re.findall(r"\((?:Env:|(?=SERVICE_))(\w+)\)", text)))
    if " REQUIRED" in text:
        surface.demand(command, f"requires {option}")
    for relation, others in re.findall(r"(Needs|Excludes):((?: (?:--[\w.-]+|[A-Z_]{2,}\b))+)", text):
        for other in others.split():
            surface.demand(
                name, f"{relation.lower()} {other}", beside=f"{command} {other}" if relation == "Excludes" else ""
            )
    if not value:
        return
    rest = text[value.end() :]
    if re.match(r"(=\S+| \[\S+\])? +\.\.\.", rest):
        surface.offer(name, "can be repeated")
    if default := DEFAULT.search(rest):
        surface.offer(name, f"defaults to {default[default.lastindex]}")
    if value["choices"]:
        surface.demand(name, "has choices", set(value["choices"].split(",")))
    if value["least"]:
        surface.demand(name, "has a minimum", -float(value["least"]))
        surface.demand(name, "has a maximum", float(value["most"]))
    if value["check"]:
        surface.demand(name, f"must be {value['check']}")


def settings(folder: Path) -> Surface:
    surface = Surface()
    for name, flag in (("concordatd", "--sample-config"), ("concordat-relay", "--print-config")):
        surface.offer_defaults(name, yaml.safe_load(_output(folder, name, flag)))
    return surface
