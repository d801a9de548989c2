"""All pages tell the same story of an incident, and claim nothing that they cannot know."""

import pytest
from checks import DATABASE, ReportingService
from conftest import PICTURES
from fake_participant import FakeParticipant, answer
from playwright.sync_api import expect
from stack import Cluster, call, register_participant

LANGUAGES = pytest.mark.parametrize("locale", ["en-US", "zh-CN"])
CHINESE = {
    "Retry now": "立即重试",
    "Mark hotel as settled": "将 hotel 标记为已人工处理",
    "events as a list": "个事件的列表",
    "times until": "共",
    "no answer": "无响应",
    "No answer from stock": "stock 或其数据库没有应答",
    "reaches no leader": "联系不到领导者",
    "newer actions may be missing": "可能缺少较新的操作",
    "has not undone it yet": "尚未撤销",
    "sees no leader": "看不到领导者",
}


@pytest.fixture
def phone(look, locale):
    """phone(url): a narrow page in that language."""
    return lambda url: look(url, viewport={"width": 360, "height": 740}, locale=locale)


@pytest.fixture
def said(locale):
    return lambda english: english if locale == "en-US" else CHINESE[english]


def keep_picture(page, name):
    PICTURES.mkdir(parents=True, exist_ok=True)
    page.screenshot(path=PICTURES / f"{name}.png", full_page=True)
    assert page.evaluate("document.documentElement.scrollWidth") <= 360


@LANGUAGES
def test_a_stuck_saga_is_followed_to_its_end(shop, phone, said, locale):
    hotels = shop.participants["orders"]
    hotels.script(
        "commit-one-phase",
        answer(200, outcome="committed"),
        answer(200, outcome="aborted", reason="the booking is closed"),
    )
    shop.participants["payments"].script(
        "commit-one-phase", *[answer(500)] * 3, answer(200, outcome="aborted", reason="card declined")
    )
    steps = [
        {"name": step, "participant": name, "payload": {}, "compensation": {}}
        for step, name in (("hotel", "orders"), ("pay", "payments"))
    ]
    shop.put("trip-1", {"protocol": "saga", "steps": steps})
    page = phone(f"{shop.url}/console/#/transactions/trip-1")
    expect(page.locator(".sentence")).to_contain_text(said("has not undone it yet"))
    for action in ("Retry now", "Mark hotel as settled"):
        page.get_by_role("button", name=said(action)).click()
        page.get_by_role("dialog").get_by_role("textbox").fill("cancelled by phone")
        page.keyboard.press("Enter")
        expect(page.get_by_role("dialog")).to_be_hidden()
    page.get_by_text(said("events as a list")).click()
    events = page.locator("[data-key=events]")
    for shown in ("call_failed", said("times until"), "retry_requested", "step_settled", "ended"):
        expect(events).to_contain_text(shown)
    keep_picture(page, f"stuck-saga-{locale}")


@LANGUAGES
def test_a_dead_idle_service_and_then_a_lost_majority(shop, phone, said, locale):
    with ReportingService() as service:
        register_participant(shop.cluster, "stock", service.url, database=DATABASE)
    leader = shop.cluster.wait_for_leader()
    alone = shop.cluster.follower()
    page = phone(f"{alone.url}/console/#/participants")
    expect(page.get_by_role("row").filter(has_text="stock").last).to_contain_text(said("no answer"))
    page.goto(f"{alone.url}/console/#/")
    expect(page.locator(".verdict")).to_contain_text(said("No answer from stock"))
    expect(page.locator("a.tag", has_text="stock")).to_have_attribute("title", said("no answer"))
    keep_picture(page, f"dead-service-{locale}")

    finished = phone(f"{alone.url}/console/#/transactions/order-16")
    expect(finished.locator(".sentence")).to_be_visible()
    for node in {leader, *shop.cluster.nodes} - {alone}:
        node.pause()
    expect(page.locator(".verdict")).to_contain_text(said("sees no leader"))
    expect(page.locator(".verdict")).not_to_contain_text("stock")
    for one in (page, finished):
        expect(one.locator("#old")).to_contain_text(said("reaches no leader"))
    expect(page.locator(".nodes .badge.good")).to_have_count(1)
    keep_picture(page, f"lost-majority-{locale}")
    page.goto(f"{alone.url}/console/#/actions")
    expect(page.locator("main")).to_contain_text(said("newer actions may be missing"))
    for node in shop.cluster.nodes:
        node.resume()
    expect(page.locator("main")).not_to_contain_text(said("newer actions may be missing"))
    expect(finished.locator("#old")).to_be_hidden()


def test_a_lost_majority_drops_the_findings_of_the_last_check(shop, look):
    with ReportingService() as service:
        del service.facts["database"]
        service.facts["problem"] = "FATAL: sorry, too many clients already"
        register_participant(shop.cluster, "stock", service.url, database=DATABASE)
        alone = shop.cluster.follower()
        verdict = look(f"{alone.url}/console/#/").locator(".verdict")
        expect(verdict).to_contain_text("No free database connections for stock")
        for node in set(shop.cluster.nodes) - {alone}:
            node.pause()
        expect(verdict).to_contain_text("sees no leader")
        expect(verdict).not_to_contain_text("stock")


def test_a_drained_node_is_shown_as_such(shop, look):
    drained = shop.cluster.follower()
    call("POST", f"{drained.url}/v1/node/drain", {"reason": "new kernel"})
    page = look(f"{shop.url}/console/#/group")
    row = page.get_by_role("row", name=f"node {drained.number}")
    expect(row).to_contain_text("drained")
    expect(row.get_by_role("button", name="Make leader")).to_have_count(0)
    page.goto(f"{shop.url}/console/#/")
    expect(page.locator(".verdict")).to_contain_text(f"Node {drained.number} is drained")
    page.goto(f"{shop.url}/console/#/actions")
    expect(page.get_by_role("row", name="new kernel")).to_contain_text("drain")


def test_the_page_of_the_check_is_as_current_as_the_overview(tmp_path, look):
    with Cluster(1, tmp_path) as group, ReportingService() as service:
        group.start()
        register_participant(group, "stock", service.url, database=DATABASE)
        page = look(f"{group.urls[0]}/console/#/check", lambda page: page.clock.install())
        row = page.get_by_role("row").filter(has_text="Survives a crash")
        expect(row).to_contain_text("holds")
        service.facts["database"]["unsafe_tables"] = ["carts"]
        page.clock.fast_forward(20_000)
        expect(row).to_contain_text("carts", timeout=30_000)


def test_attempts_before_a_restart_are_unknown(tmp_path, look):
    with Cluster(1, tmp_path) as group, FakeParticipant() as stock:
        group.start()
        register_participant(group, "stock", stock.url)
        body = {"branches": [{"participant": "stock", "payload": {}}], "wait_for": "completion"}
        assert call("PUT", f"{group.urls[0]}/v1/transactions/order-1", body).member("state") == "committed"
        group.nodes[0].terminate()
        group.start()
        page = look(f"{group.urls[0]}/console/#/transactions/order-1")
        expect(page.locator("[data-label=Attempts]")).to_have_text("unknown")
