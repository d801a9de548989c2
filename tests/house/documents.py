"""Documents that must agree with the code."""

from __future__ import annotations

import posixpath
import re

import versions
import yaml
from cpp_scanner import without_comments
from openapi_spec_validator import OpenAPIV31SpecValidator
from source_tree import SourceTree, Violation, line_of

README_LINES = 150
METRICS_DOCUMENT = "docs/reference/metrics.md"
ROUTES = "coordinator/api/"  # each of its ..._routes.cpp has a table
OPENAPI = "openapi.yaml"
SETUP = "scripts/setup"
RAFT = "cmake/ConcordatRaft.cmake"
PUBLIC_HEADERS = "participant-sdk/include/"
LOG_EVENTS_DOCUMENT = "docs/reference/log-events.md"
PROGRAMS = ("coordinator/", "participant-sdk/base/", "participant-sdk/relay/", "participant-sdk/src/")
INSTALL_DOCUMENT = "docs/sdk/cpp.md"
SDK_ENUMERATIONS = {  # schema of openapi.yaml -> header, enumeration
    "TransactionState": ("status.hpp", "TransactionState"), "BranchPhase": ("status.hpp", "BranchPhase"),
    "DecisionReason": ("status.hpp", "OutcomeReason"), "ProblemCode": ("error.hpp", "ErrorCode")}
ALERTS = "helm/concordat/templates/monitoring.yaml"
RUNBOOKS = ("docs/operating/trouble.md", "docs/operating/relay.md")

# A literal with our prefix is a metric when it stands in a file about metrics, or ends like one.
_LITERAL = re.compile(r'"(concordat_[a-z0-9_]+)"')
_METRIC_ENDING = re.compile(r"_(?:total|seconds|bytes|ratio|info)$")


def readme_is_short(tree: SourceTree) -> list[Violation]:
    text = tree.text("README.md")
    if text is None:
        return [Violation("README.md", 1, "is missing")]
    lines = text.count("\n")
    return [] if lines <= README_LINES else [Violation("README.md", lines, f"{lines} lines; at most {README_LINES}")]


def setup_installs_the_libraft_that_the_build_wants(tree: SourceTree) -> list[Violation]:
    """Debian 12 offers an older one as well: a version that is forgotten here shows on new machines only."""
    wanted = re.search(r"set\(raft_version ([0-9.]+)", tree.text(RAFT) or "")
    installed = re.search(r"^libraft_version=([0-9.]+)", tree.text(SETUP) or "", re.MULTILINE)
    agreed = wanted and installed and wanted[1] == installed[1]
    return [] if agreed else [Violation(SETUP, 1, f"libraft_version is not the version of {RAFT}")]


def changelog_has_unreleased_section(tree: SourceTree) -> list[Violation]:
    text = tree.text("CHANGELOG.md") or ""
    return [] if "## [Unreleased]" in text else [Violation("CHANGELOG.md", 1, "no '## [Unreleased]' section")]


def version_is_the_same_everywhere(tree: SourceTree) -> list[Violation]:
    """Program, chart, image and contract are released together."""
    return [Violation(path, 1, "names another version than CMakeLists.txt") for path in versions.differing(tree.text)]


def links_lead_somewhere(tree: SourceTree) -> list[Violation]:
    """Relative links of the documents name files or folders of the tree."""
    found = []
    folders = {path.rsplit("/", depth)[0] for path in tree.files for depth in range(1, path.count("/") + 1)}
    for path, text in tree.below("", suffixes=(".md",)).items():
        for match in re.finditer(r"\]\(([^)#\s]+)(?:#[^)\s]*)?\)", text):
            target = match[1]
            if re.match(r"[a-z]+:", target):
                continue
            parts = [] if target.startswith("/") else path.split("/")[:-1]
            for part in target.strip("/").split("/"):
                if part == "..":
                    parts = parts[:-1]
                elif part not in (".", ""):
                    parts.append(part)
            resolved = "/".join(parts)
            if resolved and resolved not in tree.files and resolved not in folders:
                found.append(Violation(path, line_of(text, match.start()), f"link to {target} leads nowhere"))
    return found


def anchors_of(text: str) -> set[str]:
    """Headings as GitHub names them, and explicit anchors, which keep a renamed heading's old name."""
    prose = re.sub(r"^```.*?^```", "", text, flags=re.MULTILINE | re.DOTALL)
    headings = (re.sub(r"\]\([^)]*\)", "", heading) for heading in re.findall(r"^#+ (.+?)\s*$", prose, re.MULTILINE))
    return {re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings} | set(
        re.findall(r'<a id="([^"]+)">', prose))


def anchors_lead_somewhere(tree: SourceTree) -> list[Violation]:
    """Links to a heading, within the documents and from the chart's alerts, name one that exists."""
    pages = tree.below("", suffixes=(".md",))
    anchors = {path: anchors_of(text) for path, text in pages.items()}
    found = []
    for path, text in pages.items():
        for match in re.finditer(r"\]\(([^)#\s:]*)#([^)\s]+)\)", text):
            page = posixpath.normpath(posixpath.join(posixpath.dirname(path), match[1])) if match[1] else path
            if page in anchors and match[2] not in anchors[page]:
                found.append(Violation(path, line_of(text, match.start()), f"{page} has no heading #{match[2]}"))
    runbooks = {anchor for page in RUNBOOKS for anchor in anchors.get(page, set())}
    alerts = tree.text(ALERTS) or ""
    return found + [Violation(ALERTS, line_of(alerts, match.start()), f"no runbook has a heading #{match[1]}")
                    for match in re.finditer(r"runbook_url: .*#([\w-]+)", alerts) if match[1] not in runbooks]


def documents_named_in_code_exist(tree: SourceTree) -> list[Violation]:
    """A header that says 'see docs/x.md' must not send anybody nowhere."""
    found = []
    for path, text in tree.below("", suffixes=(".cpp", ".hpp", ".py", ".yaml", ".proto", ".sql")).items():
        if path.startswith("tests/house/"):
            continue
        for match in re.finditer(r"\bdocs/[\w./-]+\.(?:md|yaml)\b", text):
            if match[0] not in tree.files:
                found.append(Violation(path, line_of(text, match.start()), f"{match[0]} does not exist"))
    return found


def headers_are_documented(tree: SourceTree) -> list[Violation]:
    """Whoever includes a public header finds the component to link; those that others include need no line."""
    headers = tree.below(PUBLIC_HEADERS)
    included = {name for text in headers.values() for name in re.findall(r"^#include <(concordat/[\w.]+)>", text, re.MULTILINE)}
    named = tree.text(INSTALL_DOCUMENT) or ""
    return [Violation(path, 1, f"{INSTALL_DOCUMENT} does not name it") for path in headers
            if (name := path.removeprefix(PUBLIC_HEADERS)) not in included and f"`{name}`" not in named]


def metrics_are_documented(tree: SourceTree) -> list[Violation]:
    """Every metric in the source has a line in the reference, and the reference names no other."""
    documented = set(re.findall(r"^\| `(concordat_[a-z0-9_]+)[`{]", tree.text(METRICS_DOCUMENT) or "", re.MULTILINE))
    found, used = [], set()
    for path, text in tree.below("coordinator/", "participant-sdk/").items():
        code = without_comments(text)
        for match in _LITERAL.finditer(code):
            used.add(match[1])
            is_metric = "metrics" in path.rsplit("/", 1)[-1] or _METRIC_ENDING.search(match[1])
            if is_metric and match[1] not in documented:
                found.append(Violation(path, line_of(code, match.start()), f"{match[1]} is not in docs/reference"))
    for name in sorted(documented - used):
        found.append(Violation(METRICS_DOCUMENT, 1, f"{name} is not in the source"))
    return found


def serious_events_of(code: str) -> list[tuple[int, str]]:
    """(offset, name) of what is logged as a warning or worse; sentences with … for each part that varies."""
    events = [(call.start(), name)
              for call in re.finditer(r"\blog_event\(([^{;]*)", code) if re.search(r"Severity::(?:warning|error)", call[1])
              for name in re.findall(r'"(\w+)"', call[1])]
    for pattern in (r'\bLogLevel::(?:warning|error)\b[^;{]*?"(\w+)"', r'\bAlarm::Kind::\w+:\s*return "(\w+)"'):
        events += [(line.start(), line[1]) for line in re.finditer(pattern, code)]
    for call in re.finditer(r'\bspdlog::(?:warn|error|critical)\(\s*((?:"(?:[^"\\]|\\.)*"\s*)+)', code):
        sentence = "".join(re.findall(r'"((?:[^"\\]|\\.)*)"', call[1]))
        events.append((call.start(), re.sub(r"\{[^}]*\}", "…", sentence)))
    return events


def log_events_are_documented(tree: SourceTree) -> list[Violation]:
    """Whoever finds a warning or an error in a program's log finds its cause and remedy."""
    text = tree.text(LOG_EVENTS_DOCUMENT) or ""
    documented = {name for row in re.findall(r"^\| (`.*?) \|(?= (?:warning|error|critical))", text, re.MULTILINE)
                  for name in re.findall(r"`([^`]+)`", row)}
    found, logged = [], {"lines_dropped"}  # written by the log itself
    for path, source in tree.below(*PROGRAMS).items():
        if path.endswith("_test.cpp"):
            continue
        code = without_comments(source)
        for offset, name in serious_events_of(code):
            logged.add(name)
            if name not in documented:
                found.append(Violation(path, line_of(code, offset), f"{LOG_EVENTS_DOCUMENT} does not explain '{name}'"))
    return found + [Violation(LOG_EVENTS_DOCUMENT, 1, f"'{name}' is not logged") for name in sorted(documented - logged)]


def routes_of(text: str) -> set[tuple[str, str]]:
    """(METHOD, path with {names}) of every line of the route table."""
    lines = re.findall(r'(with_stamp\(\s*)?\bRoute\{"([A-Z]+)",\s*"(/[^"]*)"', without_comments(text))
    return {(method, path) for _, method, path in lines} | {(method, "/v1/g/{stamp}" + path) for stamp, method, path in lines if stamp}


def openapi_paths_of(text: str) -> set[tuple[str, str]]:
    """Those that the coordinator serves: paths with servers of their own belong to participants."""
    paths = (yaml.safe_load(text) or {}).get("paths") or {}
    methods = {"get", "post", "put", "patch", "delete", "head"}
    return {(method.upper(), path) for path, item in paths.items() if "servers" not in item
            for method in item if method in methods}


def _without_parameter_names(routes: set[tuple[str, str]]) -> dict[tuple[str, str], str]:
    return {(method, re.sub(r"\{[^}]*\}", "{}", path)): path for method, path in routes}


def openapi_describes_every_route(tree: SourceTree) -> list[Violation]:
    tables = "".join(text for path, text in tree.below(ROUTES).items() if path.endswith("_routes.cpp"))
    document = tree.text(OPENAPI)
    if document is None:
        return [Violation(OPENAPI, 1, "is missing")]
    routes, paths = _without_parameter_names(routes_of(tables)), _without_parameter_names(openapi_paths_of(document))
    if not routes:
        return [Violation(ROUTES, 1, "no route was recognised")]
    return [Violation(OPENAPI, 1, f"{method} {routes[method, path]} is not described")
            for method, path in sorted(set(routes) - set(paths))] + [
        Violation(ROUTES, 1, f"{method} {paths[method, path]} is described but not served")
        for method, path in sorted(set(paths) - set(routes))]


def the_sdk_knows_the_words_of_the_api(tree: SourceTree) -> list[Violation]:
    """Each value that openapi.yaml knows has an enumerator in the C++ SDK, at the place of its spelling."""
    schemas = (yaml.safe_load(tree.text(OPENAPI) or "") or {}).get("components", {}).get("schemas", {})
    found = []
    for schema, (header, enumeration) in SDK_ENUMERATIONS.items():
        path = f"{PUBLIC_HEADERS}concordat/{header}"
        code = without_comments(tree.text(path) or "")
        spellings = re.findall(r'"([\w-]+)"', "".join(re.findall(rf"spellings<{enumeration}>{{([^}}]*)", code)))
        enumerators = re.findall(r"\w+", "".join(re.findall(rf"enum class {enumeration} [^{{]*{{([^}}]*)", code)))
        found += [Violation(path, 1, f"{enumeration} lacks '{word}' of {OPENAPI}")
                  for word in schemas.get(schema, {}).get("x-known-values", []) if word not in spellings]
        if enumerators != [word.replace("-", "_") for word in spellings]:
            found.append(Violation(path, 1, f"the enumerators of {enumeration} differ from its spellings"))
    return found


def openapi_is_valid(tree: SourceTree) -> list[Violation]:
    text = tree.text(OPENAPI)
    if text is None:
        return [Violation(OPENAPI, 1, "is missing")]
    try:
        errors = list(OpenAPIV31SpecValidator(yaml.safe_load(text)).iter_errors())
    except yaml.YAMLError as error:
        return [Violation(OPENAPI, 1, str(error))]
    return [Violation(OPENAPI, 1, f"{'/'.join(map(str, error.absolute_path))}: {error.message}") for error in errors]


CHECKS = {
    readme_is_short: [{}, {"README.md": "x\n" * 151}],
    setup_installs_the_libraft_that_the_build_wants: [
        {SETUP: "libraft_version=0.21\n", RAFT: "set(raft_version 0.22)\n"},
        {SETUP: "libraft-dev\n", RAFT: "set(raft_version 0.22)\n"},
    ],
    changelog_has_unreleased_section: [{}, {"CHANGELOG.md": "# Changelog\n"}],
    version_is_the_same_everywhere: [
        {},
        {"CMakeLists.txt": "    VERSION 1.2.3\n", "Dockerfile": "ARG VERSION=1.2.2\n", "helm/concordat/Chart.yaml": "version: 1.2.3\n",
         OPENAPI: "  version: 1.2.3\n"},
    ],
    links_lead_somewhere: [{"docs/a.md": "[b](b.md)\n"}, {"docs/a/b.md": "[b](../../c/)\n"}],
    anchors_lead_somewhere: [
        {"docs/a.md": "# One\n[b](b.md#two)\n", "docs/b.md": "# One\n"},
        {"docs/a.md": "```sh\n# two\n```\n[here](#two)\n"},
        {ALERTS: "runbook_url: {{ $runbook }}#gone\n", RUNBOOKS[0]: "# Here\n"},
    ],
    documents_named_in_code_exist: [{"coordinator/core/a.hpp": "// see docs/gone.md\n"}],
    headers_are_documented: [{f"{PUBLIC_HEADERS}concordat/a.hpp": "\n"}],
    metrics_are_documented: [
        {"coordinator/app/a.cpp": 'f("concordat_x_total");\n'},
        {"coordinator/app/metrics.cpp": 'f("concordat_serving");\n'},
        {METRICS_DOCUMENT: "| `concordat_gone_total` |\n"},
    ],
    log_events_are_documented: [
        {"coordinator/app/a.cpp": 'log_event(Severity::error, "bad", {});\n'},
        {"participant-sdk/src/a.cpp": 'log({LogLevel::warning, "bad", detail});\n'},
        {"coordinator/log/a.cpp": 'spdlog::warn("peer {}: "\n"away", id);\n', LOG_EVENTS_DOCUMENT: "| `peer …: gone` | warning | x | y |\n"},
        {LOG_EVENTS_DOCUMENT: "| `gone` | warning | x | y |\n"},
    ],
    the_sdk_knows_the_words_of_the_api: [
        {OPENAPI: "components: {schemas: {ProblemCode: {x-known-values: [new-code]}}}\n"},
        {f"{PUBLIC_HEADERS}concordat/error.hpp": 'enum class ErrorCode : int { a, b };\nauto spellings<ErrorCode>{"b", "a"};\n'},
    ],
    openapi_is_valid: [{}, {OPENAPI: "openapi: 3.1.0\n"}, {OPENAPI: "a: [\n"}],
    openapi_describes_every_route: [
        {f"{ROUTES}a_routes.cpp": 'Route{"GET", "/v1/a/{x}", anyone},\n', OPENAPI: "paths: {}\n"},
        {f"{ROUTES}a_routes.cpp": 'Route{"GET", "/v1/a", anyone},\n', OPENAPI: "paths: {/v1/a: {get: {}, post: {}}}\n"},
        {f"{ROUTES}a_routes.cpp": "\n", OPENAPI: "paths: {}\n"},
    ],
}
