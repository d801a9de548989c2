"""An action reports what has happened, and only for the person who has confirmed it."""

import hashlib
import re

import pytest
from plain_service import PlainService
from playwright.sync_api import expect
from stack import Cluster, call, register_participant, wait_until


def confirm(page, label, reason="it is stuck"):
    page.get_by_role("button", name=label).click()
    page.get_by_role("dialog").get_by_role("textbox").last.fill(reason)
    page.keyboard.press("Enter")


def sign_in(page, token):
    page.get_by_label("Token", exact=True).fill(token)
    page.keyboard.press("Enter")
    expect(page.locator("#caller")).to_contain_text(token)


def test_an_abort_that_is_only_accepted_is_not_done(calm, look):
    with PlainService() as cards:
        register_participant(calm.cluster, "cards", cards.url, plain={"do": {"path": "/do"}})
        cards.script("held")
        steps = [{"name": "pay", "participant": "cards", "payload": {}, "pivot": True}]
        calm.put("pay-1", {"protocol": "saga", "timeout": "10m", "steps": steps}, {"Prefer": "respond-async"})
        wait_until(lambda: cards.calls, "the request has arrived")
        page = look(f"{calm.url}/console/#/transactions/pay-1")
        with page.expect_response("**/abort") as answered:
            confirm(page, "Abort…")
        assert answered.value.status == 202
        expect(page.locator("#said")).to_have_text("Abort pay-1: requested")
        expect(page.locator(".sentence")).to_contain_text("can still commit")
        cards.release()
        expect(page.locator(".sentence")).to_contain_text("Committed")


def test_spaces_are_no_reason(calm, look):
    call("PUT", f"{calm.url}/v1/transactions/open-6", {"mode": "interactive", "timeout": "5m"})
    page = look(f"{calm.url}/console/#/transactions/open-6")
    confirm(page, "Abort…", "   ")
    expect(page.locator("[name=reason]:invalid")).to_have_count(1)
    page.keyboard.type("stuck")
    page.keyboard.press("Enter")
    expect(page.locator(".sentence")).to_contain_text("an operator aborted it")


def test_cancel_takes_no_request_back(calm, look):
    call("PUT", f"{calm.url}/v1/transactions/open-7", {"mode": "interactive", "timeout": "5m"})
    held = []
    page = look(
        f"{calm.url}/console/#/transactions/open-7",
        lambda page: page.route("**/abort", lambda route: held.append(route)),
    )
    with page.expect_request("**/abort"):
        confirm(page, "Abort…")
    page.get_by_role("button", name="Cancel").click()
    expect(page.get_by_role("dialog")).to_contain_text("may still take effect")
    page.get_by_role("button", name="Cancel").click()
    expect(page.get_by_role("dialog")).to_be_hidden()
    [request] = held
    request.continue_()
    expect(page.locator(".sentence")).to_contain_text("an operator aborted it")


def test_a_registration_is_not_overwritten(calm, look):
    before = call("GET", f"{calm.url}/v1/participants/orders").json
    page = look(f"{calm.url}/console/#/participants")
    page.get_by_role("button", name="Register participant").click()
    page.get_by_label("Name", exact=True).fill("orders")
    page.get_by_label("Base URL").fill(calm.participants["payments"].url)
    page.keyboard.press("Enter")
    expect(page.get_by_role("dialog")).to_contain_text("This participant is registered")
    assert call("GET", f"{calm.url}/v1/participants/orders").json == before


class Guarded:
    """A node whose callers change. Each one's token is its name."""

    def __init__(self, folder):
        self.file = folder / "callers"
        self.admit(ada="operator", bo="operator")
        self.cluster = Cluster(1, folder, {"api.access_file": str(self.file)})
        self.url = self.cluster.urls[0]

    def admit(self, **roles):
        fresh = self.file.with_suffix(".new")
        fresh.write_text(
            "".join(
                f"token {role} {name} {hashlib.sha256(name.encode()).hexdigest()}\n" for name, role in roles.items()
            )
        )
        fresh.replace(self.file)

    def ask(self, name, method, path, body=None):
        return call(method, f"{self.url}/v1/{path}", body, headers={"Authorization": f"Bearer {name}"})


@pytest.fixture
def guarded(tmp_path):
    made = Guarded(tmp_path)
    with made.cluster as cluster:
        cluster.nodes[0].start()
        cluster.nodes[0].wait_until_ready()
        made.ask("bo", "PUT", "transactions/open-1", {"mode": "interactive", "timeout": "5m"})
        yield made


def test_an_action_is_not_sent_again_for_the_next_person(guarded, look):
    held = []
    page = look(
        f"{guarded.url}/console/#/transactions/open-1",
        lambda page: page.route("**/abort", lambda route: held.append(route), times=1),
    )
    sign_in(page, "ada")
    with page.expect_request("**/abort"):
        confirm(page, "Abort…")
    guarded.admit(bo="operator")
    wait_until(lambda: guarded.ask("ada", "GET", "caller").status == 401, "the token is revoked")
    expect(page.get_by_label("Token", exact=True)).to_be_visible()
    held[0].continue_()
    expect(page.get_by_text("Nothing has changed")).to_be_attached()
    sign_in(page, "bo")
    expect(page.get_by_role("dialog")).to_have_count(0)
    assert guarded.ask("bo", "GET", "transactions/open-1").member("outcome") is None


def test_a_page_that_asks_nothing_follows_the_roles(guarded, look):
    page = look(f"{guarded.url}/console/#/transactions")
    sign_in(page, "ada")
    retry = page.get_by_role("button", name="Retry selected")
    expect(retry).to_be_enabled()
    guarded.admit(ada="viewer", bo="operator")
    expect(retry).to_be_disabled()


def test_a_page_says_that_its_token_is_revoked(guarded, look):
    page = look(f"{guarded.url}/console/#/transactions")
    sign_in(page, "ada")
    retry = page.get_by_role("button", name="Retry selected")
    expect(retry).to_be_enabled()
    guarded.admit(bo="operator")
    expect(page.locator("#old")).to_have_text(re.compile("Not up to date since .*: you are signed out"))
    sign_in(page, "bo")
    expect(page.locator("#old")).to_be_hidden()
    expect(retry).to_be_enabled()
