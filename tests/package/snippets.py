"""The C++ snippets of the documentation, in a form that a compiler takes.

A snippet that begins with `#include` is a program. It is compiled as it stands, on any page. Any other snippet is a fragment. The
fragments become one source, each in a namespace of its own, after the names that they take for granted.
"""

from __future__ import annotations

import re
from pathlib import Path

HEADERS = ("concordat/inbox.hpp", "concordat/joining.hpp", "concordat/locks.hpp", "concordat/outbox.hpp", "concordat/saga.hpp",
           "concordat/service.hpp", "concordat/testing.hpp", "concordat/typed_rows.hpp", "gtest/gtest.h", "iostream")
# Fragments show calls, and leave out what a program does with the results.
TOLERATED = ("unused-result", "unused-variable", "unused-but-set-variable", "unused-parameter", "shadow")

# Statements of any page may use these, and declare their own of the same name.
PARAMETERS = "concordat::Client& client, concordat::PostgresBranch& branch"
GIVEN = """namespace inbox = concordat::inbox; using concordat::PostgresBranch;
    std::string order_id, order_json, goods_json, partner; std::vector<std::string> urls;
    extern concordat::Joining joining; extern concordat::HttpRequest request; extern const nlohmann::json order;
    void book(const PostgresBranch&, const std::string&, long); bool send_next(std::uint64_t);
    struct HttpReply { std::string header(std::string_view); };
    HttpReply http_post(std::string, decltype(concordat::HttpRequest::headers), std::string);
    concordat::VoteCast take_goods(PostgresBranch&, const nlohmann::json&);"""

# These pages quote programs that the build compiles. The house tests, or test_sale.py, compare them with those.
QUOTING = ("guides/order-and-inventory.md", "guides/outbox.md", "guides/hot-rows.md", "zh/README.md")

# The first line of a function or a test. A fragment without one consists of statements.
DEFINITION = re.compile(r"^(?:TEST|[\w:]+(?:<.*>)? \w+)\([^;=\n]*[,{]$", re.MULTILINE)


def of(page: Path, language: str = "cpp") -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", page.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)


def is_program(snippet: str) -> bool:
    return snippet.startswith("#include")


def fragments_of(folder: Path) -> str:
    """One source. Errors name page and snippet but not the page's line, so a change of the prose leaves it in ccache."""
    lines = [f"#include <{header}>" for header in HEADERS]
    lines += [f'#pragma GCC diagnostic ignored "-W{warning}"' for warning in TOLERATED]
    for page in sorted(folder.rglob("*.md")):
        for number, snippet in enumerate(of(page), 1):
            if is_program(snippet) or page.relative_to(folder).as_posix() in QUOTING:
                continue
            code = f'#line 1 "{page.name}, snippet {number}"\n' + snippet.replace("…", "")
            if not DEFINITION.search(snippet):
                code = f"auto statements({PARAMETERS}) {{ {{\n{code}}} }}"
            lines += [f"namespace {re.sub(r'[^a-z]', '_', page.stem)}_{number} {{", GIVEN, code, "}"]
    return "\n".join(lines) + "\n"
