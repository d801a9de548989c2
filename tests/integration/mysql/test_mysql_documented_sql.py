"""A participant that follows the page for other languages passes the contract's check, also beside the C++ SDK."""

import json
import subprocess

import pytest
from mysql_branches import work
from page_service import page_service
from stack import SOURCE, program

CHECKS = json.loads((SOURCE / "participant-sdk/contract/vectors.json").read_text(encoding="utf-8"))["checks"]


@pytest.mark.parametrize("company", ["alone", "beside_the_sdk"])
@pytest.mark.sampled("company")
def test_the_page_passes_the_check(database, page, pool, company):
    def findings(options):
        command = [program("concordat"), "-o", "json", "participant", "check", url, "--no", '{"vote": "no"}']
        command += ["--count", database.count_command(), *options]
        done = subprocess.run(command, capture_output=True, text=True, timeout=400, check=False)
        found = json.loads(done.stdout or "[]")
        assert done.returncode == 0, ([one for one in found if one["verdict"] == "wrong"], done.stderr)
        return found

    item = work("$id", result="7")
    runs = [
        ["--yes", json.dumps({"confirm": item["steps"]} if page.reserves else work("$id"))],
        ["--yes", json.dumps(item), "--steps", "--undo", json.dumps({"steps": item["release"]})],
    ]
    with page_service(page, None if company == "alone" else database.service().url) as url:
        others = {one["check"] for found in pool.map(findings, runs) for one in found if one["verdict"] != "right"}
    skipped = {check["name"] for check in CHECKS if check.get("needs") in ("secret", "restart")}
    # The page's service stores no result, but it repeats one if the first call has reached the SDK.
    assert others == skipped | {"result"} or (company == "beside_the_sdk" and others == skipped)
    alarms = {kind for (kind,) in database.execute("SELECT kind FROM concordat_alarm")}
    assert alarms == {"heuristic_outcome", "prepared_branch_lost"}


def test_the_sdk_and_the_page_agree(database, page):
    sdk = database.service()
    assert page.answer("prepare", "a", payload=work("a"), capability="first", epoch=5)["vote"] == "yes"
    assert page.answer("prepare", "a", payload=work("a"), capability="second", epoch=6)["vote"] == "yes"
    assert [sdk.state("a", capability) for capability in ("first", "second")] == [403, "prepared"]
    assert sdk.ask("prepare", "a", work("a"), epoch=5).status == 409
    assert sdk.ask("commit", "a").outcome == "committed"

    assert sdk.ask("prepare", "b", work("b")).vote == "yes"
    assert [one["xid"] for one in page.in_doubt()] == ["b"]
    assert page.answer("abort", "b")["outcome"] == "aborted"
    assert sdk.ask("prepare", "b", work("b")).vote == "no"

    for xid, undoing in (("c", page.answer), ("d", sdk.ask)):
        step = work(xid, result="7")
        assert page.answer("commit-one-phase", xid, payload=step)["outcome"] == "committed"
        assert sdk.ask("seal", xid).body["result"] == 7
        undo = {"compensates": "step", "branch": 0, "payload": {"steps": step["release"]}, "result": 7}
        undoing("commit-one-phase", xid, branch=32768, payload=undo)
        assert (sdk.ask("seal", xid).reason, page.answer("seal", xid)["kind"]) == ("undone", "undone")
    assert ([database.count(name) for name in "abcd"], database.undecided()) == ([1, 0, 0, 0], [])
