"""Which participants answer, as the leader has met with them."""

from __future__ import annotations

import subprocess

from fake_participant import answer
from stack import program, wait_until


def test_the_leader_tells_who_answers(api, make_participant, xid):
    good, busy, broken, idle = (make_participant() for _ in range(4))
    busy.script("prepare", answer(503, retry_after_ms=60000))
    broken.script("prepare", answer(500))
    branches = [{"participant": one.name, "payload": {}} for one in (good, busy, broken)]
    # The branches of an interactive transaction prepare in parallel.
    api("PUT", f"/v1/transactions/{xid}", {"mode": "interactive", "branches": branches, "timeout": "30s"})
    api("POST", f"/v1/transactions/{xid}/commit", {}, {"Prefer": "respond-async"})

    def health():
        return {one["name"]: one["health"] for one in api("GET", "/v1/participants?health=true").json["participants"]}

    wait_until(lambda: {health()[one.name]["state"] for one in (good, busy, broken)} == {"ok", "refusing", "failing"}, "all have been called")
    states = health()
    assert [states[one.name]["state"] for one in (good, busy, broken, idle)] == ["ok", "refusing", "failing", "unused"]
    assert "500" in states[broken.name]["last_error"]
    assert [states[one.name]["waiting"] for one in (good, busy, broken, idle)] == [0, 1, 1, 0]
    assert "since" in states[good.name] and "since" not in states[idle.name]
    broken.script("prepare", answer(200, vote="yes"))
    wait_until(lambda: health()[broken.name]["state"] == "ok", "it works again")
    assert "500" in health()[broken.name]["last_error"]
    api("POST", f"/v1/transactions/{xid}/abort", {})
    assert "health" not in api("GET", "/v1/participants").json["participants"][0]
    assert api("GET", f"/v1/participants/{good.name}?health=true").json["health"]["state"] == "ok"
    api.problem("GET", "/v1/participants?health=yes", 400, "invalid-request")
    table = subprocess.run([program("concordat"), "--server", api.url, "participant", "list", "--health"], capture_output=True, text=True,
                           timeout=30, check=True).stdout
    assert [line for line in table.splitlines() if broken.name in line and "500" in line]
