"""Several groups that `concordat group add` joins, and the rule by which they share the requests."""

import hashlib
import itertools
from contextlib import ExitStack

from checks import concordat
from stack import Cluster, call, wait_until

_numbers = itertools.count()


def ranking(stem, names):
    """The names by falling score. The first is the home."""
    return "".join(sorted(names, key=lambda name: hashlib.sha256(f"{name}:{stem}".encode()).digest(), reverse=True))


def stem_for(order, form="order-{}"):
    """A new xid or key, for which the groups have this order."""
    return next(stem for stem in map(form.format, _numbers) if ranking(stem, order) == order)


def placed(stem, name):
    return stem if name == "a" else f"{stem}._{name}"


class Installation(ExitStack):
    """Each group runs, and is alone until it is added."""

    def __init__(self, folder, names="abc", nodes=1, settings=None):
        super().__init__()
        self.groups = {}
        for name in names:
            (folder / name).mkdir()
            cluster = self.groups[name] = self.enter_context(Cluster(nodes, folder / name, settings))
            for node in cluster.nodes:
                if nodes == 1:  # a node tells its URL only if it is a named member
                    node.command += ["--member", node.members[0], "--peer-listen", node.members[0].split(",")[1]]
                node.start()
        for cluster in self.groups.values():
            cluster.wait_until_ready()

    def __getitem__(self, name):
        return self.groups[name]

    def url(self, name):
        return self[name].urls[0]

    def command(self, *words, at="a"):
        return concordat(self[at].urls, *words)

    def add(self, *names):
        for name in names:
            done = self.command("group", "add", name, *self[name].urls)
            assert done.returncode == 0, done.stderr

    def entry(self, name):
        return {"name": name, "id": call("GET", f"{self.url(name)}/v1/groups").json["id"], "urls": self[name].urls}

    def store_list(self, names, at):
        """What an interrupted `concordat group add` leaves behind."""
        body = {"groups": [self.entry(name) for name in names]}
        for name in at:
            assert call("PUT", f"{self.url(name)}/v1/groups", body).status == 200
        wait_until(
            lambda: all("concordat-group" in call("GET", f"{self.url(name)}/livez").headers for name in at),
            "they route",
        )

    def log_tails(self):
        return "\n".join(f"group {name}\n{cluster.log_tails()}" for name, cluster in self.groups.items())
