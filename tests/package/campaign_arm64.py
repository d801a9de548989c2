"""Cross-compiles for arm64, and runs the result under qemu-user.

This finds what depends on the architecture's types and instructions, such as its unsigned char. The emulator keeps the
memory order and the page size of this machine, so it finds nothing that depends on those.
"""

from __future__ import annotations

import json
import os
import platform
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from debian_packages import unpacked_root
from postgres import UNSYNCED, PostgresCluster
from shop import Order, Shop
from stack import SOURCE, Cluster, Node, call, register_participant, wait_until

BUILD = SOURCE / "build/arm64"
NOT_EMULATED = (
    "CpuTime.*",  # qemu-user makes up the program's own /proc/PID/stat, with no processor time.
    "*LastLines*",  # These start threads after a fork, where an assertion of qemu 7.2 fails.
)


def libraries() -> list[str]:
    """The development packages that scripts/setup installs for the C++ tests."""
    needs = subprocess.check_output([SOURCE / "scripts/setup", "--list"], text=True).splitlines()
    words = next(line for line in needs if line.startswith("gtest ")).split()
    return [word for word in words if word.endswith("-dev")]


def with_standard_library_of_gcc(root: Path) -> list[str]:
    """Debian's is too old, and the clang on the PATH is tied to that of x86-64."""
    environment = subprocess.check_output([SOURCE / "scripts/setup", "--conda", "arm64"], text=True).strip()
    (gcc,) = Path(environment).glob("lib/gcc/aarch64-*/*.*")
    (atomic,) = root.glob("usr/lib/gcc/aarch64-*/*/libatomic.so")
    return [
        f"-DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=lld -Wl,-L{atomic.parent}",
        *("-DCMAKE_C_COMPILER=/usr/bin/clang-19", "-DCMAKE_CXX_COMPILER=/usr/bin/clang++-19"),
        *(f"-DCMAKE_{language}_FLAGS=--gcc-install-dir={gcc}" for language in ("C", "CXX")),
        f"-DCMAKE_BUILD_RPATH={gcc}",
    ]


@pytest.fixture(scope="module")
def emulator() -> list[str]:
    """Configures the build, and returns the words that go before an arm64 program."""
    assert platform.machine() == "x86_64", "this campaign starts from x86-64; on arm64, run scripts/test"
    root = unpacked_root("arm64", libraries())
    options = [f"--toolchain={Path(__file__).with_name('arm64.cmake')}", f"-DCMAKE_SYSROOT={root}"]
    options += with_standard_library_of_gcc(root)
    subprocess.run(["cmake", "--preset=quick", "--fresh", f"-B{BUILD}", *options], cwd=SOURCE, check=True)
    # The default processor has pointer authentication, which is slow to emulate.
    return ["qemu-aarch64", "-cpu", "cortex-a72", "-L", str(root)]


def build(*targets: str) -> None:
    jobs = subprocess.check_output([SOURCE / "scripts/compile-jobs"], text=True).strip()
    subprocess.run(["ninja", "-C", BUILD, "-j", jobs, *targets], check=True)


def fill_until_a_snapshot(cluster: Cluster, node: Node) -> None:
    def has_snapshot() -> bool:
        return any(not file.suffix for file in node.data.rglob("snapshot-*"))

    for number in range(300):
        register_participant(cluster, f"unused-{number}", f"{node.url}/{'x' * 200}")
    wait_until(has_snapshot, "the node takes a snapshot", explain=node.log_tail)


def test_an_order_commits_on_the_log_of_an_x86_node(emulator: list[str], tmp_path: Path) -> None:
    build("bin/concordatd", "bin/order-service", "bin/inventory-service")
    in_snapshot, in_segment, on_arm64 = (Order(f"order-{number}", "ada", "lamp", 1) for number in range(3))
    with (
        PostgresCluster(settings=UNSYNCED) as postgres,
        Cluster(1, tmp_path, {"log.snapshot_after": "64KiB"}) as cluster,
        closing(Shop(cluster, postgres, tmp_path, in_a_hurry=False)) as shop,
    ):
        (node,) = cluster.nodes
        cluster.start()
        shop.start()
        shop.fill({"lamp": 10}, {"ada": 100_000})
        assert shop.submit(in_snapshot) == "committed"
        fill_until_a_snapshot(cluster, node)
        assert shop.submit(in_segment) == "committed"
        shop.wait_until_settled()

        for program in (node, *shop.services):
            program.kill()
            program.command[:1] = [*emulator, str(BUILD / "bin" / Path(program.command[0]).name)]
        cluster.start()
        shop.restart_the_dead()

        for order in (in_snapshot, in_segment):
            assert call("GET", f"{node.url}/v1/transactions/{order.order_id}").member("outcome") == "committed"
            assert shop.submit(order) == "committed"  # Both architectures compute the same digest of a request.
        assert shop.submit(on_arm64) == "committed"
        shop.wait_until_settled()
        assert shop.stock() == {"lamp": 7}
        assert shop.imbalances() == []


@pytest.mark.parametrize("layer", ["golden", "unit"])
def test_the_cpp_tests_pass(emulator: list[str], layer: str, tmp_path: Path) -> None:
    build(f"concordat_layer_{layer}")
    listed = subprocess.check_output(["ctest", "--show-only=json-v1", "-L", f"^{layer}$"], cwd=BUILD)
    tests = json.loads(listed)["tests"]
    assert tests
    environment = os.environ | {"CONCORDAT_SANITIZED": "1"}  # The emulator is as slow: see unit/sample_size.hpp.
    failed = []
    for test in tests:
        print(test["name"], flush=True)
        command = [*emulator, *test["command"], f"--gtest_filter=-{':'.join(NOT_EMULATED)}"]
        if subprocess.run(command, cwd=tmp_path, env=environment, timeout=3600, check=False).returncode != 0:
            failed.append(test["name"])
    assert failed == []
