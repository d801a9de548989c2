"""Nodes on machines of their own: network namespaces at one switch, whose cables can be pulled and made slow.

    @in_own_network
    def test_something(tmp_path):
        with MachineCluster(3, tmp_path) as cluster:
            cluster.start()
            cluster.nodes[2].machine.unplug()          # without a word to anybody
            cluster.nodes[2].machine.move("10.9.0.33")  # the same name leads there from now on
        separate([cluster.nodes[0].machine], [cluster.nodes[1].machine])

Everything lies inside a namespace that the test's own process enters; nothing of it is left behind, and it needs no
rights but those of a user who may make namespaces. Threads: none; the test's process.
"""

from __future__ import annotations

import contextlib
import functools
import json
import multiprocessing
import os
import socket
import subprocess
import sys
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import needs
import pytest
from stack import Cluster, Node, die_with_parent

_SWITCH = "switch"
_API_PORT, _PEER_PORT = 8700, 8701


def _run(*command: object) -> str:
    return subprocess.run([str(part) for part in command], check=True, capture_output=True, text=True).stdout


def in_own_network(test: Callable[..., None]) -> Callable[..., None]:
    """The test runs in a child process with a network, host names and a user of its own."""

    @functools.wraps(test)
    def run(*arguments: Any, **fixtures: Any) -> None:
        needs.namespaces()
        context = multiprocessing.get_context("fork")  # a new user needs a process without other threads
        failures, reports = context.Pipe(duplex=False)
        child = context.Process(target=_run_inside, args=(os.getpid(), reports, test, arguments, fixtures))
        child.start()
        reports.close()
        try:
            failure = failures.recv()
        except EOFError:
            failure = "the test's process ended without a word"
        child.join()
        if failure is not None:
            pytest.fail(failure, pytrace=False)

    return run


def _run_inside(parent: int, reports: Any, test: Callable[..., None], arguments: tuple, fixtures: dict) -> None:
    try:
        user, group = os.getuid(), os.getgid()
        os.unshare(os.CLONE_NEWUSER | os.CLONE_NEWNS | os.CLONE_NEWNET)
        Path("/proc/self/setgroups").write_text("deny", encoding="ascii")
        Path("/proc/self/uid_map").write_text(f"0 {user} 1", encoding="ascii")
        Path("/proc/self/gid_map").write_text(f"0 {group} 1", encoding="ascii")
        die_with_parent(parent)()  # the new user has forgotten an earlier wish
        _run("ip", "link", "set", "lo", "up")
        test(*arguments, **fixtures)
    finally:
        reports.send(traceback.format_exc() if sys.exc_info()[0] else None)


class Machine:
    """One machine. Its name leads to the address that it has now."""

    def __init__(self, name: str, address: str, hosts: Path) -> None:
        self.name = name
        self._hosts = hosts
        self.port = ""
        self._namespace = -1
        self.move(address)

    def move(self, address: str) -> None:
        """A new machine takes the place of this one, at another address."""
        here = os.open("/proc/self/ns/net", os.O_RDONLY)
        os.unshare(os.CLONE_NEWNET)
        self._namespace = os.open("/proc/self/ns/net", os.O_RDONLY)
        os.setns(here, os.CLONE_NEWNET)
        self.address = address
        self.port = f"port{address.rpartition('.')[2]}"
        _run("ip", "link", "add", self.port, "type", "veth", "peer", "name", "eth0",
             "netns", f"/proc/{os.getpid()}/fd/{self._namespace}")
        _run("ip", "link", "set", self.port, "master", _SWITCH, "up")
        self.enter()
        _run("ip", "link", "set", "lo", "up")
        _run("ip", "address", "add", f"{address}/24", "dev", "eth0")
        _run("ip", "link", "set", "eth0", "up")
        os.setns(here, os.CLONE_NEWNET)
        os.close(here)
        others = [line for line in self._hosts.read_text(encoding="ascii").splitlines()
                  if not line.endswith(f" {self.name}")]
        self._hosts.write_text("\n".join([*others, f"{address} {self.name}", ""]), encoding="ascii")

    def enter(self) -> None:
        """The calling process goes on there."""
        os.setns(self._namespace, os.CLONE_NEWNET)

    @contextlib.contextmanager
    def inside(self) -> Iterator[None]:
        """The calling thread is there during the block. Its new sockets and processes stay there."""
        here = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self.enter()
        try:
            yield
        finally:
            os.setns(here, os.CLONE_NEWNET)
            os.close(here)

    def listen(self, port: int = 0) -> socket.socket:
        """A socket of this machine for the test's own process."""
        with self.inside():
            return socket.create_server(("0.0.0.0", port))

    def unplug(self) -> None:
        """Nothing comes or goes any more, and nobody is told."""
        _run("ip", "link", "set", self.port, "down")

    def slow_down(self, megabits: int) -> None:
        """What others send to it arrives at this rate."""
        _run("tc", "qdisc", "add", "dev", self.port, "root", "tbf", "rate", f"{megabits}mbit", "burst", "64kb",
             "latency", "500ms")

    def received_bytes(self) -> int:
        return json.loads(_run("ip", "-json", "-stats", "link", "show", self.port))[0]["stats64"]["tx"]["bytes"]


def make_machines(count: int, folder: Path) -> list[Machine]:
    """At one switch, with the test's own process: machine-1 is 10.9.0.1, and so on. Only in a test with @in_own_network."""
    hosts = folder / "hosts"
    hosts.write_text("127.0.0.1 localhost\n", encoding="ascii")
    _run("mount", "--bind", hosts, "/etc/hosts")
    _run("ip", "link", "add", _SWITCH, "type", "bridge")
    _run("ip", "address", "add", "10.9.0.254/24", "dev", _SWITCH)
    _run("ip", "link", "set", _SWITCH, "up")
    return [Machine(f"machine-{number}", f"10.9.0.{number}", hosts) for number in range(1, count + 1)]


def separate(some: list[Machine], others: list[Machine], both_ways: bool = True) -> None:
    """Nothing of `some` reaches `others` any more, nor back; nobody is told, and the test's own process reaches all."""
    ways = [(here, there) for here in some for there in others]
    if both_ways:
        ways += [(there, here) for here, there in ways]
    rules = " ".join(f'iifname "{here.port}" oifname "{there.port}" drop;' for here, there in ways)
    join_all()
    _run("nft", f"table bridge separated {{ chain forward {{ type filter hook forward priority 0; {rules} }}; }}")


def join_all() -> None:
    """Takes back what separate() did."""
    _run("nft", "add table bridge separated; delete table bridge separated")


class MachineNode(Node):
    def __init__(self, number: int, machine: Machine, members: list[str], folder: Path,
                 settings: dict[str, str]) -> None:
        super().__init__(number, _API_PORT, _PEER_PORT, members, folder, settings, host=machine.name,
                         interface="0.0.0.0")
        self.machine = machine
        self.prepare = machine.enter


class MachineCluster(Cluster):
    """Coordinator nodes 1..count, each on a machine of its own. Only in a test with @in_own_network."""

    nodes: list[MachineNode]

    def __init__(self, count: int, folder: Path, settings: dict[str, str] | None = None) -> None:
        machines = make_machines(count, folder)
        members = [f"{number},{machine.name}:{_PEER_PORT},http://{machine.name}:{_API_PORT}"
                   for number, machine in enumerate(machines, 1)]
        trusted = {"api.insecure": "true", **(settings or {})}
        self.nodes = [MachineNode(number, machine, members, folder, trusted)
                      for number, machine in enumerate(machines, 1)]
