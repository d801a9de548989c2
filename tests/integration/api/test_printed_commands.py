"""Each `concordat` command in a help text or a message has its required arguments, and no unknown one."""

import re
import shlex
import subprocess
from collections.abc import Iterator
from functools import cache

from stack import SOURCE, program

USUAL = (
    *("txn submit", "txn get", "txn list", "participant set", "participant pin", "participant secret"),
    *("cluster status", "cluster save", "schema apply", "access token", "restore-point", "check"),
)
# The report of `concordat check` and the list of waits assemble their commands, and have their own tests.
SKIPPED = re.compile(r"/(tests|examples|node_modules|target|api/check)/|_test\.go|wait_routes\.cpp")
# These texts are no advice: they name a lock, or recognise a command.
NO_ADVICE = re.compile(r"'concordat \w+ ?'|\"concordat inbox\"|starts_with\(.*")
COMMENT = re.compile(r'^\s*(//|/?\*|# ).*?$|\s//.*?$|""".*?"""', re.MULTILINE | re.DOTALL)
PLACEHOLDER = r"(?:[A-Z]+\b|\{\w*\})"


def output_of(*arguments: str) -> str:
    done = subprocess.run([program("concordat"), *arguments], capture_output=True, text=True, env={}, check=False)
    return done.stdout + done.stderr


@cache
def help_of(command: str) -> str:
    return output_of(*command.split(), "--help")


def subcommands(command: str = "") -> Iterator[str]:
    listing = re.search(r"^subcommands:\n(.*?)(\n\n|\Z)", help_of(command), re.IGNORECASE | re.MULTILINE | re.DOTALL)
    for word in re.findall(r"^  ([a-z-]+)", listing[1] if listing else "", re.MULTILINE):
        name = f"{command} {word}".strip()
        yield from subcommands(name)
        yield name


@cache
def complaint_about(arguments: str) -> str:
    """The parser looks for unknown options last, so an extra one checks all the rest and runs nothing."""
    first = output_of("--extra", *shlex.split(arguments)).splitlines()[0]
    if first != "The following argument was not expected: --extra":
        return "a required argument is missing" if first == "There is no option --extra" else first
    needs_consent = "--yes" in output_of("--help", *shlex.split(arguments)) and "--reason" in arguments
    return "--yes is missing" if needs_consent and "--yes" not in arguments else ""


def test_the_usual_commands_have_examples_that_parse() -> None:
    for command in {*USUAL, *subcommands()}:
        text = help_of(command).partition("Example:")[2].replace("\\\n", "")
        examples = re.findall(r"^ *concordat ([^>\n]*)", text, re.MULTILINE)
        assert examples or command not in USUAL, command
        for example in examples:
            assert (example.startswith(command), complaint_about(example)) == (True, ""), example


def test_commands_in_messages_parse() -> None:
    option = r"--for \w+|--days \d+|--grant \w+=ROLE|--[a-z-]+"
    command = re.compile(rf"(?<![\w/-])concordat ((?:{'|'.join(subcommands())})\b(?: (?:{option}|{PLACEHOLDER}))*)")
    found = {}
    for folder in ("coordinator", "participant-sdk"):
        for path in (SOURCE / folder).rglob("*"):
            name = str(path.relative_to(SOURCE))
            if path.suffix in (".cpp", ".hpp", ".py", ".go", ".java", ".cjs") and not SKIPPED.search(name):
                text = COMMENT.sub("", path.read_text(encoding="utf-8"))
                text = re.sub(r'"[\s+]+f?"', "", text)  # joins the parts of a long string
                text = re.sub(r'" \+\s+[\w.()>-]+ \+\s+"', "{}", text)
                text = re.sub(r"(?<=participant set |--metadata-keys )(%s|\$?\{[\w.]+\})", "{}", text)
                text = text.replace('service="', "service=ROLE")  # The program appends the role.
                text = re.sub(r"Example:.*", "", NO_ADVICE.sub("", text))
                text = text.replace("group add {} {}", "group add {} URL")  # The parser checks the form of a URL.
                for arguments in command.findall(text):
                    found[name, arguments] = complaint_about(
                        re.sub(PLACEHOLDER, "1", arguments.replace("URL", "http://a"))
                    )
    assert len(found) > 50
    assert not any(found.values()), "\n".join(f"{place}: {why}" for place, why in found.items() if why)
    assert "--yes" in complaint_about("member add 1 --reason 1")
    assert "--sure" in complaint_about("cluster status --sure")
