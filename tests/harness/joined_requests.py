"""The caller of endpoints whose parts stay open, and coordinators with a secret for the participants `a` and `b`."""

import contextlib
import subprocess
import uuid

from stack import Cluster, call, program, wait_until


@contextlib.contextmanager
def group_with_secrets(folder):
    """The secrets are the files `a` and `b` in `folder`."""
    (folder / "group").write_text(uuid.uuid4().hex, encoding="ascii")
    for name in "ab":
        command = [program("concordat"), "participant", "secret", name, "--group-secret-file", folder / "group"]
        (folder / name).write_bytes(subprocess.run(command, check=True, capture_output=True, timeout=60).stdout)
    with Cluster(1, folder, {"log.fsync": "false", "participants.secret_file": str(folder / "group")}) as group:
        group.start()
        yield group


class Chain:
    """The requests of one transaction, as its caller sends them."""

    def __init__(self, group):
        self.xid, self.tickets, self.steps = uuid.uuid4().hex, "-", set()
        self.url = f"{group.urls[0]}/v1/transactions/{self.xid}"
        assert (
            call("PUT", self.url, {"protocol": "saga", "mode": "interactive", "joined": True, "timeout": "5m"}).status
            == 201
        )

    @property
    def counts(self):
        return {one.split("~")[1]: int(one.split("~")[2]) for one in self.tickets.split(",") if one != "-"}

    def send(self, url, **body):
        answer = call(
            "POST" if body else "GET",
            url,
            body or None,
            90,
            {"Concordat-Transaction": self.xid, "Concordat-Open": self.tickets},
        )
        self.tickets = answer.headers.get("concordat-open", self.tickets)
        self.steps |= set(answer.headers.get("concordat-steps", "-").split(",")) - {"-"}
        return answer

    def end(self, verb):
        receipts = {"steps": sorted(self.steps), "counts": self.counts} if verb == "commit" else {}
        call("POST", f"{self.url}/{verb}", receipts, 90)
        ends = {"committed": "committed", "aborted": "aborted"}
        return wait_until(lambda: ends.get(call("GET", self.url).member("state")), "the end")
