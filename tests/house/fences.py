"""Which folder may include what: the architecture, as a check."""

from __future__ import annotations

import re

from cpp_scanner import includes
from source_tree import SourceTree, Violation

# Headers of the standard library that would let the pure core see time, randomness, threads or devices.
IMPURE = {
    "<thread>", "<mutex>", "<shared_mutex>", "<condition_variable>", "<atomic>", "<future>", "<random>",
    "<iostream>", "<fstream>", "<cstdio>", "<ctime>", "<filesystem>", "<semaphore>", "<latch>",
}

# What both sides call the same: public headers that need nothing but the standard library themselves. The coordinator
# shares them, so that no name or spelling exists twice; the rest of the SDK's public API is for services.
VOCABULARY = (
    "participant-sdk/include/concordat/branch.hpp",
    "participant-sdk/include/concordat/vocabulary.hpp")

# Folder -> what its quoted includes may start with. What is not listed here may include anything.
ALLOWED = {
    "coordinator/core/": ("coordinator/core/", "participant-sdk/base/wire/equal_secrets.hpp", *VOCABULARY),
    "coordinator/log/": (
        "coordinator/log/", "coordinator/core/", "participant-sdk/base/wire/", "participant-sdk/base/transport/",
        "participant-sdk/base/failpoint/", *VOCABULARY),
    "coordinator/calls/": (
        "coordinator/calls/", "coordinator/core/", "participant-sdk/base/wire/", "participant-sdk/base/transport/",
        "participant-sdk/base/failpoint/", "participant-sdk/base/tracing/", *VOCABULARY),
    "coordinator/api/": (
        "coordinator/api/", "coordinator/calls/", "coordinator/core/", "participant-sdk/base/wire/", "participant-sdk/base/transport/",
        "participant-sdk/base/failpoint/", "participant-sdk/base/tracing/", *VOCABULARY),
    "coordinator/kubernetes/": ("coordinator/kubernetes/", "participant-sdk/base/wire/", "participant-sdk/base/transport/"),
    "coordinator/cli/": (
        "coordinator/cli/", "participant-sdk/base/wire/", "participant-sdk/base/transport/",
        "participant-sdk/src/postgres/libpq/unreadable_string.hpp", "coordinator/log/backup_file.hpp",
        "participant-sdk/src/postgres/libpq/connection_string.hpp",
        "participant-sdk/src/postgres/schema/schema_upgrade.hpp", "participant-sdk/base/command_line/", *VOCABULARY),
    "participant-sdk/base/": ("participant-sdk/base/", "participant-sdk/include/"),
    **dict.fromkeys(("participant-sdk/relay/engine/", "participant-sdk/relay/kafka/"), (
        "participant-sdk/relay/engine/", "participant-sdk/relay/kafka/", "participant-sdk/relay/options.hpp",
        "participant-sdk/relay/telemetry.hpp", "participant-sdk/relay/uuid.hpp", "participant-sdk/base/",
        "participant-sdk/src/kafka/", "participant-sdk/src/outbox/")),
    "participant-sdk/src/postgres/protocol/": (
        "participant-sdk/base/", "participant-sdk/src/store/", *(f"participant-sdk/src/postgres/{name}" for name in (
            "protocol/", "connection.hpp", "connection_pool.hpp", "work.hpp", "joined_branches.hpp",
            "libpq/connection_string.hpp"))),
    "participant-sdk/": ("participant-sdk/",),
}

TRANSACTIONS = "coordinator/core/transactions/"
# These folders of TRANSACTIONS are kept away from the commit protocols. The object that owns them all may include them
# (transactions.hpp and .cpp). Any other file of TRANSACTIONS may include only the headers that name it here.
ROOMS = {
    "calls/": {
        "branch_calls.hpp": ("lifecycle.hpp", "two_phase/driver.hpp", "saga/", "rechecks/"),
        "call_scheduler.hpp": ("volatile_transaction.hpp",),
    },
    "cuts/": {},
    "histories/": {
        "earlier_uses.hpp": ("volatile_transaction.hpp",),
        "uses.hpp": ("begin.cpp", "calls/", "rechecks/"),
        "wait_list.hpp": ("inquiries.cpp",),
    },
    "lists/": {},
    "rechecks/": {"last_commits.hpp": ("records/",)},
}

# Libraries that belong behind one adapter: include prefix -> folders that may name it.
ADAPTERS = {
    "<raft.h>": ("coordinator/log/",),
    "<raft/": ("coordinator/log/",),
    "<isa-l/": ("coordinator/log/encoding/crc32c.cpp",),
    "<pqxx/": ("participant-sdk/", "coordinator/cli/", "tests/"),
    "<libpq-fe.h>": ("participant-sdk/", "coordinator/cli/", "tests/"),
    "<mysql.h>": ("participant-sdk/src/mysql/session.cpp",),
    "<librdkafka/": ("participant-sdk/", "tests/"),
    "<prometheus/": ("coordinator/app/", "coordinator/api/", "participant-sdk/", "tests/"),
    "<zlib.h>": ("coordinator/calls/plain/answer_body.cpp",),
    "<yaml-cpp/": ("coordinator/app/", "coordinator/cli/", "participant-sdk/", "tests/"),
    # Only programs have a command line, and these headers take seconds to compile.
    "<CLI/": (
        "participant-sdk/base/command_line/", "participant-sdk/relay/main.cpp", "participant-sdk/examples/",
        "coordinator/app/main.cpp", "coordinator/cli/", "tests/"),
    "<opentelemetry/": ("participant-sdk/src/opentelemetry/", "participant-sdk/base/daemon/"),
}

# A failed assertion says why before it stops the process.
MAY_PRINT = "coordinator/core/assert.cpp"

PUBLIC_HEADERS = "participant-sdk/include/"
# For services that use the library themselves; no other header includes it.
MADE_FOR_A_LIBRARY = {
    PUBLIC_HEADERS + "concordat/typed.hpp": "<nlohmann/",
    PUBLIC_HEADERS + "concordat/typed_values.hpp": "<nlohmann/",
    PUBLIC_HEADERS + "concordat/asio.hpp": "<boost/",
}
# What a service would have to install and compile only because it includes one of our headers.
KEPT_OUT_OF_PUBLIC_HEADERS = (
    "<nlohmann/", "<boost/", "<spdlog/", "<prometheus/", "<librdkafka/", "<libpq-fe.h>", "<openssl/", "<google/",
    '"participant-sdk/base/', '"participant-sdk/src/', '"coordinator/')


def is_standard(name: str) -> bool:
    return re.fullmatch(r"<[a-z0-9_]+>", name) is not None


def includes_stay_inside_their_fence(tree: SourceTree) -> list[Violation]:
    found = []
    for folder, allowed in ALLOWED.items():
        for path, text in tree.below(folder).items():
            for line, name in includes(text):
                if name.startswith('"') and not name[1:].startswith(allowed):
                    found.append(Violation(path, line, f"{folder} may not include {name}"))
                if name.startswith("<concordat/") and folder.startswith("coordinator/") and folder != "coordinator/cli/":
                    found.append(Violation(path, line, "of the SDK's public API the coordinator uses only the vocabulary"))
    return found


def protocols_stay_out_of_the_other_rooms(tree: SourceTree) -> list[Violation]:
    found = []
    for path, text in tree.below(TRANSACTIONS).items():
        for line, name in includes(text):
            room, _, header = name.strip('"').removeprefix(TRANSACTIONS).partition("/")
            if (headers := ROOMS.get(f"{room}/")) is not None:
                allowed = (f"{room}/", "transactions.", *headers.get(header, ()))
                if not path.removeprefix(TRANSACTIONS).startswith(allowed):
                    found.append(Violation(path, line, f"ROOMS does not let this file include {name}"))
    return found


def core_is_pure(tree: SourceTree) -> list[Violation]:
    found = []
    for path, text in tree.below("coordinator/core/", *VOCABULARY).items():
        for line, name in includes(text):
            if path in VOCABULARY and name.startswith('"'):
                found.append(Violation(path, line, f"the core includes this header, which may not bring {name}"))
            if name.startswith("<") and not is_standard(name):
                found.append(Violation(path, line, f"the core includes only the standard library, not {name}"))
            if name in IMPURE and not (path == MAY_PRINT and name == "<cstdio>"):
                found.append(Violation(path, line, f"the core is deterministic: {name} lets the world in"))
    return found


def libraries_stay_behind_their_adapter(tree: SourceTree) -> list[Violation]:
    found = []
    for path, text in tree.below("").items():
        for line, name in includes(text):
            for prefix, folders in ADAPTERS.items():
                if name.startswith(prefix) and not path.startswith(folders):
                    found.append(Violation(path, line, f"{name} belongs behind its adapter in {folders[0]}"))
    return found


def raft_has_one_adapter(tree: SourceTree) -> list[Violation]:
    """libraft's header needs a workaround to compile as C++; exactly one file carries it."""
    users = [
        (path, line)
        for path, text in tree.below("").items()
        for line, name in includes(text)
        if name == "<raft.h>"
    ]
    return [Violation(path, line, "a second file includes <raft.h>") for path, line in users[1:]]


def public_headers_need_no_library(tree: SourceTree) -> list[Violation]:
    found = []
    for path, text in tree.below(PUBLIC_HEADERS).items():
        for line, name in includes(text):
            if name.startswith(KEPT_OUT_OF_PUBLIC_HEADERS) and not name.startswith(MADE_FOR_A_LIBRARY.get(path, "\0")):
                found.append(Violation(path, line, f"a public header may not include {name}"))
    return found


CHECKS = {
    includes_stay_inside_their_fence: [
        {"coordinator/core/a.cpp": '#include "coordinator/log/b.hpp"\n'},
        {"coordinator/log/a.cpp": '#include "coordinator/api/b.hpp"\n'},
        {"coordinator/api/a.cpp": '#include "coordinator/log/b.hpp"\n'},
        {"coordinator/calls/a.cpp": '#include "coordinator/api/b.hpp"\n'},
        {"coordinator/cli/a.cpp": '#include "coordinator/core/b.hpp"\n'},
        {"coordinator/api/a.cpp": "#include <concordat/participant.hpp>\n"},
        {"coordinator/core/a.cpp": '#include "participant-sdk/include/concordat/identifiers.hpp"\n'},
        {"participant-sdk/src/a.cpp": '#include "coordinator/core/b.hpp"\n'},
        {"participant-sdk/src/postgres/protocol/a.cpp": '#include "participant-sdk/src/postgres/libpq/pipeline.hpp"\n'},
        {"participant-sdk/base/wire/a.cpp": '#include "participant-sdk/src/client/b.hpp"\n'},
    ],
    protocols_stay_out_of_the_other_rooms: [
        {TRANSACTIONS + "two_phase/plan.cpp": f'#include "{TRANSACTIONS}{header}"\n'}
        for header in ("calls/branch_calls.hpp", "cuts/cuts.hpp", "histories/uses.hpp", "lists/list_filter.hpp")
    ],
    core_is_pure: [
        {"coordinator/core/a.hpp": "#include <fmt/format.h>\n"},
        {"coordinator/core/a.hpp": "#include <vector>\n#  include <thread>\n"},
        {"participant-sdk/include/concordat/vocabulary.hpp": "#include <concordat/identifiers.hpp>\n"},
        {"participant-sdk/include/concordat/branch.hpp": '#include "coordinator/core/a.hpp"\n'},
    ],
    libraries_stay_behind_their_adapter: [
        {"coordinator/app/a.cpp": "#include <raft.h>\n"},
        {"coordinator/api/a.cpp": "#include <pqxx/pqxx>\n"},
        {"coordinator/app/a.cpp": "#include <CLI/CLI.hpp>\n"},
    ],
    raft_has_one_adapter: [
        {"coordinator/log/a.hpp": "#include <raft.h>\n", "coordinator/log/b.hpp": "#include <raft.h>\n"},
    ],
    public_headers_need_no_library: [
        {"participant-sdk/include/concordat/a.hpp": "#include <nlohmann/json.hpp>\n"},
        {"participant-sdk/include/concordat/a.hpp": "#include <boost/asio.hpp>\n"},
    ],
}
