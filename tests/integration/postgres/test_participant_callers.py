"""Who may have branches prepared, committed and aborted: coordinators that show the participant's own secret."""

from __future__ import annotations

import subprocess
from pathlib import Path

from branch_process import Database
from stack import Cluster, call, program, register_participant, wait_until

GROUP_SECRET = "a secret of the whole group"


def secret_of(participant: str, group_secret: Path) -> str:
    done = subprocess.run(
        [program("concordat"), "participant", "secret", participant, "--group-secret-file", group_secret],
        check=True, capture_output=True, text=True)
    return done.stdout.strip()


def test_only_coordinators_end_branches(tmp_path: Path, databases: list[Database]) -> None:
    """A stranger who reaches a service must move no money; the group it belongs to must."""
    group_secret = tmp_path / "group-secret"
    group_secret.write_text(GROUP_SECRET + "\n")
    with Cluster(1, tmp_path, {"participants.secret_file": str(group_secret)}) as cluster:
        cluster.start()
        services = {}
        for name, database in zip(("orders", "stock"), databases, strict=False):
            secret = tmp_path / f"{name}-secret"
            secret.write_text(secret_of(name, group_secret))
            services[name] = database.service(secret_file=secret)
            register_participant(cluster, name, services[name].base_url)
        url = f"{cluster.nodes[0].url}/v1/transactions"
        branches = [{"participant": name, "payload": {}} for name in services]
        assert call("PUT", f"{url}/both", {"branches": branches}).member("outcome") == "committed"
        assert call("PUT", f"{url}/one", {"branches": branches[:1]}).member("outcome") == "committed"

        orders = services["orders"]
        for stranger in ({"Authorization": ""}, {"Authorization": "Bearer " + secret_of("stock", group_secret)}):
            answer = orders.operation("prepare", "stolen", headers=stranger)
            assert (answer.status, answer.body["code"]) == (401, "unauthenticated")
        known = {"Authorization": "Bearer " + secret_of("orders", group_secret)}
        assert orders.operation("prepare", "known", headers=known, payload={"steps": []}).vote == "yes"

        # Secrets are replaced in both places while everything runs.
        (tmp_path / "orders-secret").write_text("a secret that no node has")
        wait_until(lambda: orders.operation("commit", "known", headers=known).status == 401, "the old secret ends")
        refused = call("PUT", f"{url}/late", {"branches": branches, "timeout": "4s"})
        assert refused.member("outcome") == "aborted"
        assert "orders: the service rejected the coordinator's credentials (HTTP 401)" in refused.member("detail")
        assert "the nodes need that FILE as participants.secret_file" in refused.member("detail")
        orders.process.kill()
        assert orders.process.stderr.read().count("secret_rejected") == 1
