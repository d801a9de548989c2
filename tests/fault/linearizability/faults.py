"""What happens to the nodes while clients are at work: each fault is done, lasts a moment, and is undone.

Threads: the owner's; nothing here is shared.
"""

from __future__ import annotations

import random
import shutil
import threading
from collections.abc import Callable

from machines import MachineCluster, MachineNode, join_all, separate
from stack import StackFailure, call, wait_until


class Faults:
    """Faults for one group. begin() returns what undoes the fault."""

    def __init__(self, cluster: MachineCluster, rng: random.Random) -> None:
        self.cluster = cluster
        self.rng = rng
        self.done: dict[str, int] = {}
        self._kinds: dict[str, Callable[[], Callable[[], None]]] = {
            "kill": self._kill, "kill the leader": self._kill_the_leader, "kill all": self._kill_all,
            "pause": self._pause, "partition": self._partition, "cut off the leader": self._cut_off_the_leader,
            "one way only": self._one_way, "replace": self._replace}

    def run(self, until: threading.Event, longest_break: float = 1.0) -> None:
        """One fault after the other, with short breaks."""
        while not until.wait(self.rng.uniform(0.1, longest_break)):
            name = self.rng.choice(list(self._kinds))
            undo = self._kinds[name]()
            self.done[name] = self.done.get(name, 0) + 1
            until.wait(self.rng.uniform(0.2, 3.0))
            try:
                undo()
            except StackFailure as failure:
                raise StackFailure(f"after {name!r}: {failure}\n{self._views()}\n{self.cluster.log_tails()}") from failure
        self.cluster.restart_the_dead()
        self.cluster.wait_for_leader()

    def _views(self) -> str:
        """What each node believes of the group."""
        return "\n".join(call("GET", f"{node.url}/v1/cluster", timeout=5).text for node in self.cluster.nodes)

    def _some(self) -> MachineNode:
        return self.rng.choice(self.cluster.nodes)

    def _leader(self) -> MachineNode:
        return self.cluster.leader() or self._some()  # type: ignore[return-value]

    def _restart(self) -> None:
        self.cluster.restart_the_dead()

    def _kill(self) -> Callable[[], None]:
        self._some().kill()
        return self._restart

    def _kill_the_leader(self) -> Callable[[], None]:
        self._leader().kill()
        return self._restart

    def _kill_all(self) -> Callable[[], None]:
        for node in self.cluster.nodes:
            node.kill()
        return self._restart

    def _pause(self) -> Callable[[], None]:
        node = self.rng.choice((self._some(), self._leader()))
        node.pause()
        return node.resume

    def _partition(self) -> Callable[[], None]:
        machines = [node.machine for node in self.cluster.nodes]
        self.rng.shuffle(machines)
        middle = self.rng.randrange(1, len(machines))
        separate(machines[:middle], machines[middle:])
        return join_all

    def _cut_off_the_leader(self) -> Callable[[], None]:
        leader = self._leader()
        separate([leader.machine], [node.machine for node in self.cluster.nodes if node is not leader])
        return join_all

    def _one_way(self) -> Callable[[], None]:
        node = self.rng.choice((self._some(), self._leader()))
        separate([node.machine], [other.machine for other in self.cluster.nodes if other is not node], both_ways=False)
        return join_all

    def _replace(self) -> Callable[[], None]:
        """A member leaves, and another one with an empty disk takes its place."""
        leaving = self._some()
        others = [node for node in self.cluster.nodes if node is not leaving]

        def is_accepted(method: str, path: str, body: dict | None = None) -> bool:
            answer = call(method, f"{self.rng.choice(others).url}/v1/cluster/members{path}", body, timeout=10)
            return answer.status in (200, 202) or "does not belong to the cluster" in answer.text

        def is_back() -> bool:
            """Asks each time, because a new leader forgets the request, and at first takes the old member for alive."""
            is_accepted("POST", "", {"id": leaving.number})
            return call("GET", f"{leaving.url}/readyz", timeout=5).status == 200

        def come_back() -> None:
            leaving.kill()
            shutil.rmtree(leaving.data)
            leaving.start()
            wait_until(is_back, f"{leaving.name} is taken in again", explain=self.cluster.log_tails)

        wait_until(lambda: is_accepted("DELETE", f"/{leaving.number}"), f"{leaving.name} may go",
                   explain=self.cluster.log_tails)
        return come_back
