"""Reads the metrics from the sources that write them, because a program shows many only in rare states."""

import re
from pathlib import Path

from surface import Surface

CPP = {
    "node": ("coordinator",),
    "relay": ("participant-sdk/relay",),
    "service": ("participant-sdk/src", "participant-sdk/base"),
}
LIBRARIES = {
    "python": "participant-sdk/python/src/**/*metrics.py",
    "java": "participant-sdk/java/src/main/**/*Metrics.java",
    "typescript": "participant-sdk/typescript/src/**/*metrics.cjs",
    "go": "participant-sdk/go/**/*metrics.go",
}
NAME = re.compile(r'"(concordat_\w+)"')
# TypeScript's table omits the prefix.
NAME_IN_LIBRARY = re.compile(r'(?:"concordat_|: \[\s*")(\w+)"')
STATEMENT = re.compile(r'(?:"(?:\\.|[^"\\])*"|[^";])+')
TYPE = re.compile(r'(?:[._"]|MetricType::)(counter|gauge|histogram|summary)s?[(",)]', re.IGNORECASE)
# A constant with a metric's name, or a lambda that may write labels.
DEFINITION = re.compile(r'^( *)const[\w: ]* (\w+) = ("concordat_\w+"|\[[^;]*\{\n(?:\1 .*\n)*?\1\});', re.MULTILINE)


def metrics(source: Path) -> Surface:
    surface = Surface()
    for program, folders in CPP.items():
        for file in (file for folder in folders for file in (source / folder).rglob("*.cpp")):
            code = file.read_text(encoding="utf-8")
            if "MetricText" in code or "prometheus::" in code:
                add_cpp(surface, program, code)
    for language, pattern in LIBRARIES.items():
        for file in source.glob(pattern):
            names = NAME_IN_LIBRARY.findall(file.read_text(encoding="utf-8"))
            surface.offer(language, *(f"concordat_{name}" for name in names))
    return surface


def add_cpp(surface: Surface, program: str, code: str) -> None:
    """A label belongs to the metric that was named last in its function."""
    metric, common = "", re.findall(r'MetricText \w+\("(\w+)"', code)
    for statement in STATEMENT.findall(_expanded(re.sub(r"(?m)(^| )//.*", "", code))):
        if "\n}" in statement:
            metric = ""
        if named := NAME.search(statement):
            metric = f"{program} {named[1]}"
            surface.offer(metric, *(f"has the label {label}" for label in common))
            surface.offer(metric, *(f"is a {kind.lower()}" for kind in TYPE.findall(statement)))
        pairs = re.findall(r'(?<!\w)\{"(?!concordat_)(\w+)",\s*(?:"(\w+)")?', statement)
        if listed := re.search(r'\.counters\(.*?"(\w+)",\s*\{', statement, re.DOTALL):
            pairs = [(listed[1], value) for value, _ in pairs]
        for label, value in pairs if metric else ():
            surface.offer(metric, f"has the label {label}", *([f"has {label}={value}"] if value else []))


def _expanded(code):
    """Moves the value of each definition to the places that use it, up to the end of its function or file."""
    while found := DEFINITION.search(code):
        end = code.index("\n}", found.end()) if found[1] else len(code)
        use = rf'"(?:\\.|[^"\\])*"|(?<![\w.])({found[2]})\b'
        scope = re.sub(use, lambda one: found[3] if one[1] else one[0], code[found.end() : end])
        code = code[: found.start()] + scope + code[end:]
    return code
