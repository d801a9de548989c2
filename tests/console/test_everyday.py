"""What operators expect of any console: dates, text that can be copied, filters, export, several retries, their language."""

from __future__ import annotations

import csv
import hashlib
import json
import signal
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

from conftest import Night, Shop, open_causes
from fake_participant import answer
from playwright.sync_api import Page, expect
from stack import Cluster, call, wait_until

Look = Callable[..., Page]
XIDS = "tbody td:first-child a"


def test_a_time_has_its_date_and_zone(night: Night, look: Look) -> None:
    """In the browser's zone, or in UTC by a button. The filter takes times in the same zone."""
    decided = datetime.fromisoformat(call("GET", f"{night.url}/v1/transactions/order-16").json["decided_at"]).astimezone(UTC)
    there = decided + timedelta(hours=5, minutes=30)
    page = look(f"{night.url}/console/#/transactions?search=order-16", timezone_id="Asia/Kolkata")
    for start, found in ((there + timedelta(seconds=1), []), (there, ["order-16"])):
        page.get_by_label("From").evaluate("(field, value) => { field.value = value; }", f"{start:%Y-%m-%dT%H:%M:%S}")
        page.get_by_role("button", name="Apply").click()
        expect(page.locator("main")).to_contain_text("Committed at" if found else "No transaction matches")
        expect(page.locator(XIDS)).to_have_text(found)
    page.locator(XIDS).click()
    expect(page.locator(".sentence")).to_have_text(f"Committed at {there:%Y-%m-%d %H:%M:%S} UTC+5:30.")
    page.get_by_role("button", name="Show UTC").click()
    expect(page.locator(".sentence")).to_have_text(f"Committed at {decided:%Y-%m-%d %H:%M:%S} UTC.")


def test_selected_text_stays_while_the_page_goes_on(night: Night, look: Look) -> None:
    """The sentence has an age that grows. An open list stays open too."""
    page = look(f"{night.url}/console/")
    page.get_by_text("Values as a table").click()
    expect(page.locator(".cause .count")).to_contain_text(["1", "1", "2", "1"])  # the rows have their final order
    page.locator(".what", has_text="inventory has answered with errors").select_text()
    selected = page.evaluate("getSelection().toString()")
    assert "the database is read-only" in selected
    for path in ("participants", "participants", "history"):
        with page.expect_request_finished(lambda request, path=path: f"/v1/{path}" in request.url, timeout=60_000):
            pass
    assert page.evaluate("getSelection().toString()") == selected
    expect(page.get_by_role("table", name="Trend")).to_be_visible()


def test_a_list_is_exported_with_all_its_pages(night: Night, look: Look) -> None:
    """A client's text that looks like a formula or a number stays text in a spreadsheet."""
    page = look(f"{night.url}/console/#/transactions?search=batch%3Dbulk")
    expect(page.locator(XIDS)).to_have_count(50)
    page.get_by_role("button", name="More").click()
    expect(page.locator(XIDS)).to_have_count(100)

    def exported(kind: str) -> str:
        with page.expect_download() as download:
            page.get_by_role("button", name=f"Export {kind}").click()
        return download.value.path().read_text(encoding="utf-8-sig")

    newest_first = [f"{number:04}" for number in reversed(range(Night.BULK))]
    assert sorted((one["xid"] for one in json.loads(exported("JSON"))), reverse=True) == newest_first
    rows = list(csv.DictReader(exported("CSV").splitlines(keepends=True)))
    assert sorted((row["xid"] for row in rows), reverse=True) == [f"'{xid}" for xid in newest_first]
    assert {row["metadata"] for row in rows} == {"'=1+1=\"订单\",2\nbatch=bulk"}


def test_several_transactions_are_retried_at_once(shop: Shop, look: Look) -> None:
    shop.participants["inventory"].script("commit", answer(500))
    for xid in ("late-1", "late-2", "late-3"):
        shop.order(xid, "orders", "inventory")
    page = look(f"{shop.cluster.follower().url}/console/#/transactions?search=late-")
    page.get_by_label("Select late-2").uncheck()
    page.get_by_role("button", name="Retry selected…").click()
    expect(page.get_by_role("dialog").get_by_role("heading")).to_have_text("Retry 2 transactions")
    page.keyboard.type("inventory is repaired\n")
    expect(page.get_by_role("dialog")).to_be_hidden()

    def trail() -> set[tuple[str, str]]:
        return {(one["object"], one["reason"]) for one in call("GET", f"{shop.url}/v1/audit").json["actions"] if one["action"] == "retry"}

    wait_until(lambda: trail() == {("late-1", "inventory is repaired"), ("late-3", "inventory is repaired")}, "both are in the audit trail")


def test_editing_a_participant_keeps_its_limits(shop: Shop, look: Look) -> None:
    target = f"{shop.url}/v1/participants/orders"
    page = look(f"{shop.url}/console/#/participants")
    page.get_by_role("row", name="orders").get_by_role("button", name="Edit…").click()
    call("PUT", target, {"base_url": shop.participants["orders"].url, "call_timeout": "7s", "max_concurrent_calls": 3})  # while the dialog is open
    page.get_by_label("Base URL").fill(shop.participants["payments"].url)
    page.keyboard.press("Enter")
    changed = wait_until(lambda: (now := call("GET", target).json)["base_url"] == shop.participants["payments"].url and now, "the URL has changed")
    assert (changed["call_timeout"], changed["max_concurrent_calls"]) == ("7s", 3)


def test_editing_an_external_api_keeps_its_operations(shop: Shop, look: Look) -> None:
    target, url = f"{shop.url}/v1/participants/cards", shop.participants["payments"].url
    plain = {"do": {"path": "/do", "body": {"account": 1541815603606036481}, "answers": {"202": "done", "html": "unknown"}}}
    assert call("PUT", target, {"base_url": f"{url}/v1", "plain": plain}).status == 200
    page = look(f"{shop.url}/console/#/participants")
    page.get_by_role("row", name="cards").get_by_role("button", name="Edit…").click()
    page.get_by_label("Base URL").fill(url)
    page.keyboard.press("Enter")
    assert wait_until(lambda: (now := call("GET", target).json)["base_url"] == url and now, "the URL has changed")["plain"] == plain


def test_the_beginning_of_an_xid_opens_no_transaction(night: Night, look: Look) -> None:
    page = look(f"{night.url}/console/#/search?q=zz-900")
    expect(page.get_by_role("link", name="zz-9001")).to_be_visible()
    expect(page.get_by_role("heading", level=1)).not_to_have_text("zz-9001")


def test_chinese_by_the_browser_or_by_a_button(night: Night, look: Look) -> None:
    page = look(f"{night.url}/console/", locale="zh-CN")
    expect(page.locator("html")).to_have_attribute("lang", "zh-Hans")
    expect(page.get_by_role("region", name="集群")).to_contain_text("全部 3 个节点正常")
    open_causes(page)
    expect(page.get_by_role("row", name="order-31")).to_contain_text("尚未决定：正在等待 shipping")
    page.get_by_role("button", name="English").click()
    expect(page.get_by_role("region", name="Cluster")).to_contain_text("All 3 nodes work")
    page.reload()
    expect(page.get_by_role("region", name="Cluster")).to_be_visible()
    page.get_by_role("button", name="中文").click()
    expect(page.get_by_role("link", name="审计日志")).to_be_visible()


def test_a_token_ends_while_the_page_is_open(tmp_path: Path, look: Look) -> None:
    """The page asks for another one, and goes on with the roles of that one."""
    callers = tmp_path / "callers"
    callers.write_text(f"token viewer eve {hashlib.sha256(b'first').hexdigest()}\n")
    with Cluster(1, tmp_path, {"api.access_file": str(callers)}) as cluster:
        node = cluster.nodes[0]
        node.start()
        node.wait_until_ready()
        page = look(f"{node.url}/console/#/group")
        page.get_by_label("Token").press_sequentially("first\n")
        expect(page.get_by_role("button", name="Add node…")).to_be_disabled()
        callers.write_text(f"token operator ops {hashlib.sha256(b'second').hexdigest()}\n")
        node.send_signal(signal.SIGHUP)
        expect(page.get_by_role("dialog")).to_contain_text("The node rejects the token")
        page.keyboard.press("Escape")
        page.get_by_label("Token").press_sequentially("second\n")
        expect(page.locator("#caller")).to_have_text("ops (operator)")
        expect(page.get_by_role("button", name="Add node…")).to_be_enabled()
        page.get_by_role("button", name="Sign out").click()
        expect(page.get_by_label("Token")).to_be_visible()
        assert page.evaluate("sessionStorage.length") == 0
