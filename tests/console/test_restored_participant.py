"""What an operator does after a participant's database was restored: pause, recheck, clear and resume."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

from conftest import PICTURES, Shop, violations
from playwright.sync_api import Locator, Page, expect
from stack import call, register_participant

Look = Callable[..., Page]


def confirm(place: Locator, label: str) -> None:
    """Presses a button, and confirms its dialog with a reason."""
    place.get_by_role("button", name=label).click()
    dialog = place.page.get_by_role("dialog")
    dialog.get_by_role("textbox").fill("restored")
    dialog.get_by_role("textbox").press("Enter")
    expect(dialog).to_have_count(0)


def row_of(page: Page, name: str) -> Locator:
    return page.locator(f"tr[data-key={name}]")


def go_to(page: Page, title: str) -> None:
    page.get_by_role("navigation").get_by_role("link", name=title).click()


def expect_audited(page: Page, *actions: str) -> None:
    go_to(page, "Audit trail")
    for action in actions:
        expect(page.get_by_role("row", name=re.compile(f" {action} inventory restored$"))).to_be_visible()


def test_lost_commits_are_an_alarm_until_it_is_cleared(calm: Shop, look: Look) -> None:
    calm.participants["inventory"].lost.add("order-16")
    page = look(f"{calm.url}/console/#/participants")
    confirm(row_of(page, "inventory"), "Scan…")
    expect(row_of(page, "inventory").locator(".badge.bad")).to_have_text("lost commits")

    go_to(page, "Overview")
    page.reload()  # the alarm does not depend on the tab that has started the recheck
    expect(page.locator(".verdict.bad span").first).to_have_text("1 commit is lost at inventory")
    card = page.get_by_role("region", name="Scan of inventory")
    expect(card).to_contain_text(re.compile(r"has finished\. It has checked \d commits?\. Losses before \d{4}-"))
    card.locator("summary").click()
    expect(card.get_by_role("link", name="order-16")).to_have_attribute("href", "#/transactions/order-16")

    confirm(card, "Clear…")
    expect(page.locator(".verdict")).not_to_contain_text("lost")
    expect(card).to_have_count(0)
    expect_audited(page, "recheck", "clear-recheck")


def test_sagas_wait_under_a_paused_participant(calm: Shop, look: Look) -> None:
    page = look(f"{calm.url}/console/#/participants")
    confirm(row_of(page, "inventory"), "Pause…")
    step = {"name": "reserve", "participant": "inventory", "payload": {}, "compensation": None}
    for xid in ("trip-1", "trip-2"):
        calm.put(xid, {"protocol": "saga", "timeout": "1h", "steps": [step]}, {"Prefer": "respond-async"})
    expect(row_of(page, "inventory").locator(".badge.warn")).to_have_text("paused")

    go_to(page, "Overview")
    expect(page.locator(".verdict")).to_contain_text("inventory is paused")
    cause = page.locator(".cause", has_text="inventory is paused")
    expect(cause.locator(".count")).to_have_text("2")
    confirm(cause, "Resume…")
    expect(page.locator(".cause")).to_have_count(0)
    expect_audited(page, "pause-participant", "resume-participant")


def test_a_pause_by_the_leader_names_the_loss_and_the_way_out(calm: Shop, look: Look) -> None:
    people = [{"name": "inventory", "paused": True, "pause_cause": "lost_commits", "health": {"state": "ok"}}]
    people.append({"name": "orders", "paused": True, "pause_cause": "lost_cluster", "health": {"state": "ok"}})
    page = look(
        f"{calm.url}/console/",
        lambda page: page.route("**/v1/participants*", lambda route: route.fulfill(json={"participants": people})),
    )
    expect(page.locator(".verdict.bad")).to_contain_text(re.compile("earlier cluster is missing.*are paused"))
    for name, way_out in (("inventory", "participant recheck inventory"), ("orders", "--restore")):
        cause = page.locator(".cause", has_text=f"{name} is paused")
        expect(cause).to_contain_text(way_out)
        expect(cause.get_by_role("button", name="Resume…")).to_be_visible()


def test_a_recheck_shows_its_progress_and_does_not_vanish_silently(calm: Shop, look: Look) -> None:
    calm.lose("orders")
    page = look(f"{calm.url}/console/#/participants")
    confirm(row_of(page, "orders"), "Scan…")
    card = page.get_by_role("region", name="Scan of orders")
    expect(card).to_contain_text(re.compile("is running, with 1 to go.*Last error: "))
    assert call("DELETE", f"{calm.url}/v1/participants/orders/recheck").status == 200
    expect(card).to_contain_text("The leader no longer has the scan of orders")
    register_participant(calm.cluster, "orders", calm.participants["orders"].url)
    confirm(card, "Scan…")
    expect(card).to_contain_text("No lost commit was found at orders")


def test_a_short_recheck_and_a_repair_do_not_read_as_no_loss(calm: Shop, look: Look) -> None:
    report = {"state": "finished", "checked": 0, "remaining": 0, "complete_since": "2026-01-31T16:00:00Z"}
    report |= {"lost_count": 0, "lost": [], "reaches_back": False}
    page = look(
        f"{calm.url}/console/#/participants",
        lambda page: page.route("**/recheck", lambda route: route.fulfill(json=report)),
    )
    confirm(row_of(page, "orders"), "Scan…")
    card = page.get_by_role("region", name="Scan of orders")
    expect(card).to_contain_text("orders may have lost older commits")
    report |= {"reaches_back": True, "repaired_count": 2}
    confirm(card, "Scan…")
    expect(card).to_contain_text(re.compile("of orders are repaired.*2 commits are recorded as repaired"))


def test_a_transaction_names_its_caller_as_text(calm: Shop, look: Look) -> None:
    named = call("GET", f"{calm.url}/v1/transactions/order-16").json | {"caller": "<b>shop"}
    page = look(
        f"{calm.url}/console/#/transactions/order-16",
        lambda page: page.route("**/v1/transactions/order-16*", lambda route: route.fulfill(json=named)),
    )
    expect(page.locator(".chips")).to_contain_text("begun by <b>shop")


def test_a_viewer_reads_a_long_list_in_chinese_on_a_phone(calm: Shop, look: Look, packages: Path) -> None:
    time = "2026-01-31T16:00:00Z"
    lost = [{"xid": f"order-{n}", "branch": 0, "decided_at": time} for n in range(10_000)]
    progress = {"state": "finished", "checked": 50_000, "remaining": 0, "complete_since": time}
    people = {"participants": [{"name": "inventory", "paused": True, "health": {"state": "ok", "lost": 12_000}}]}

    def prepare(page: Page) -> None:
        page.route("**/v1/caller", lambda route: route.fulfill(json={"name": "ada", "roles": ["viewer"]}))
        page.route("**/v1/participants*", lambda route: route.fulfill(json=people))
        page.route("**/recheck", lambda route: route.fulfill(json={**progress, "lost_count": 12_000, "lost": lost}))

    phone = {"width": 360, "height": 740}
    page = look(f"{calm.url}/console/", prepare, bypass_csp=True, locale="zh-CN", viewport=phone, color_scheme="dark")
    card = page.locator(".recheck")
    expect(card).to_contain_text(re.compile("inventory 丢失了 12,000 个提交.*已检查 50,000 个"))
    expect(page.locator("main button:disabled")).to_have_text(["复查…", "清除…", "恢复…"])
    page.add_script_tag(path=packages / "node_modules/axe-core/axe.min.js")
    assert violations(page) == []
    card.locator("summary").click()
    expect(card.locator("a")).to_have_count(200)
    expect(card).to_contain_text("仅显示前 200 个")
    assert page.evaluate("document.documentElement.scrollWidth") <= phone["width"]
    page.screenshot(path=PICTURES / "phone-lost.png")
