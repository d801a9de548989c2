"""What people see and do at /console/, in a real browser and without a mouse."""

from __future__ import annotations

import hashlib
import re
import urllib.request
import zlib
from collections.abc import Callable
from pathlib import Path

import pytest
from certificates import Certificates
from conftest import PICTURES, Night, Shop, violations, wait_for_content
from fake_participant import answer
from playwright.sync_api import Browser, Page, Route, expect
from stack import Cluster, Program, call, free_ports, metric, trust, wait_until

Look = Callable[..., Page]
CALM = "No transaction is stuck."
MOMENT = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC"


def press(page: Page, *keys: str) -> None:
    for key in keys:
        page.keyboard.press(key)


def test_a_developer_finds_out_why(calm: Shop, look: Look) -> None:
    """From the node's address, with what stands in his own request."""
    page = look(calm.url)
    expect(page).to_have_url(re.compile(r"/console/$"))
    press(page, "/")
    page.keyboard.type("order=17")
    press(page, "Enter")
    expect(page.locator(".sentence")).to_contain_text("payments said no: card declined.")
    expect(page.get_by_role("heading", level=1)).to_have_text("order-17")


def test_an_operator_sees_whose_fault_it_is(shop: Shop, look: Look) -> None:
    """On a phone, at once, and also when it is over."""
    page = look(f"{shop.url}/console/", viewport={"width": 360, "height": 740})
    expect(page.locator("main")).to_contain_text(CALM)
    shop.participants["inventory"].script("commit", answer(500))
    shop.order("order-18", "orders", "inventory", order="18")
    expect(page.get_by_text("inventory has answered with errors for")).to_be_in_viewport()
    shop.participants["inventory"].script("commit", answer(200, outcome="committed"))
    expect(page.get_by_text("inventory has answered with errors for")).to_be_hidden()
    expect(page.locator("main")).to_contain_text(CALM)


def test_somebody_with_a_customer_on_the_line(calm: Shop, look: Look) -> None:
    page = look(f"{calm.url}/console/")
    press(page, "/")
    page.keyboard.type("16")
    press(page, "Enter")
    expect(page.locator(".sentence")).to_contain_text(re.compile(rf"^Committed at {MOMENT}\.$"))


def test_a_page_goes_on_when_the_leader_dies(shop: Shop, look: Look) -> None:
    """What it shows stays, and is brought up to date by the next one."""
    shop.participants["inventory"].script("commit", answer(500))
    shop.order("order-19", "orders", "inventory")
    leader = shop.cluster.wait_for_leader()
    follower = next(node for node in shop.cluster.nodes if node is not leader)
    page = look(f"{follower.url}/console/#/transactions/order-19")
    expect(page.locator("main")).to_contain_text("inventory has not confirmed it yet")
    leader.kill()
    shop.participants["inventory"].script("commit", answer(200, outcome="committed"))
    expect(page.locator(".sentence")).to_have_text(re.compile(rf"^Committed at {MOMENT}\.$"), timeout=30_000)


def test_a_node_that_is_gone_is_told_with_the_time(shop: Shop, look: Look) -> None:
    follower = next(node for node in shop.cluster.nodes if node is not shop.cluster.wait_for_leader())
    page = look(f"{follower.url}/console/#/participants")
    expect(page.get_by_role("cell", name="inventory", exact=True)).to_be_visible()
    follower.kill()
    expect(page.locator("#old")).to_have_text(re.compile(rf"Not up to date since {MOMENT}: this node does not answer"))
    expect(page.get_by_role("cell", name="inventory", exact=True)).to_be_visible()
    follower.start()
    expect(page.locator("#old")).to_be_hidden()


REFUSAL = {"status": 503, "content_type": "application/problem+json", "body": '{"status":503,"title":"No leader is known"}'}
LOGIN = {"status": 200, "content_type": "text/html", "body": "<h1>Log in</h1>"}
# What comes instead of the answer of a node, and what is said about it; None: the connection is refused.
INSTEAD = [
    (REFUSAL, "No leader is known"),
    ({"status": 403, "content_type": "application/problem+json", "body": '{"status":403,"title":"The role may not do this"}'}, "The role may not do this"),
    (LOGIN, "a proxy answers instead of this node: 200 OK"),
    ({"status": 502, "content_type": "text/html", "body": "<h1>Bad Gateway</h1>"}, "a proxy answers instead of this node: 502 Bad Gateway"),
    ({"status": 502, "json": {"message": "no upstream"}}, "a proxy answers instead of this node: 502 Bad Gateway"),
    ({"status": 302, "headers": {"Location": "/login"}}, "a proxy in front of this node redirects, perhaps to a login"),
    (None, "this node does not answer"),
]


def give(instead: dict | None) -> Callable[[Route], None]:
    return lambda route: route.fulfill(**instead) if instead else route.abort("connectionrefused")


def test_a_first_request_that_fails_is_told(calm: Shop, look: Look) -> None:
    """With its cause, where the page would be; then that comes by itself."""
    for place, asked, instead, told in [*(("", "v1/caller", *one) for one in INSTEAD), ("participants", "v1/participants*", *INSTEAD[0])]:
        page = look(f"{calm.url}/console/#/{place}", lambda page, asked=asked, instead=instead: page.route(f"**/{asked}", give(instead)))
        expect(page.locator("main")).to_contain_text(told)
        expect(page.locator("#old")).to_be_hidden()
        page.unroute(f"**/{asked}")
        expect(page.get_by_role("link", name="inventory", exact=True).last).to_be_visible()
        expect(page.locator("#node")).to_have_text(re.compile(r"stack node \d of 3"))
        expect(page.locator("#caller")).not_to_be_empty()
        page.close()  # an open page goes on polling


def test_a_part_of_the_overview_that_fails_hides_no_other(calm: Shop, look: Look) -> None:
    """Nor does the page claim that nothing waits."""
    page = look(f"{calm.url}/console/")
    expect(page.locator("main")).to_contain_text(CALM)
    page.route("**/v1/summary*", give(LOGIN))
    expect(page.get_by_role("region", name="Waiting")).to_contain_text("This cannot be read: a proxy answers instead of this node")
    expect(page.locator("main")).not_to_contain_text(CALM)
    expect(page.locator(".verdict")).to_contain_text("Waiting transactions are unknown")
    expect(page.get_by_role("region", name="Cluster")).to_contain_text("All 3 nodes work")


def test_a_node_that_does_not_tell_its_name(calm: Shop, look: Look) -> None:
    page = look(f"{calm.url}/console/#/actions", lambda page: page.route("**/v1/cluster", give(REFUSAL)))
    expect(page.locator("#node")).to_have_text("node unknown")
    expect(page.locator("#old")).to_contain_text("No leader is known")
    expect(page.get_by_role("heading", name="Audit trail")).to_be_visible()
    page.unroute("**/v1/cluster")
    expect(page.locator("#node")).to_have_text(re.compile(r"stack node \d of 3"))
    expect(page.locator("#old")).to_be_hidden()


def test_without_scripts_it_says_so(calm: Shop, look: Look) -> None:
    expect(look(f"{calm.url}/console/", java_script_enabled=False).locator("main")).to_contain_text("needs JavaScript")


def test_only_the_script_and_the_style_of_the_page_apply(calm: Shop, browser: Browser) -> None:
    def with_others(route: Route) -> None:
        page = route.fetch()
        others = "<script>window.hasRun = true</script><style>main { display: none }</style>"
        route.fulfill(response=page, body=page.text().replace("</head>", f"{others}</head>"))

    with browser.new_context() as context:
        page = context.new_page()
        page.route("**/console/", with_others)
        page.goto(f"{calm.url}/console/")
        expect(page.locator(".verdict")).to_be_visible()
        expect(page.locator(".verdict")).to_have_css("display", "flex")
        assert page.evaluate("window.hasRun") is None


def test_what_is_shown_is_said_to_be_old(calm: Shop, look: Look) -> None:
    """A page stays while the node refuses to bring it up to date, and it is brought up to date as soon as that is over."""
    page = look(f"{calm.url}/console/#/participants")
    expect(page.get_by_role("cell", name="inventory", exact=True)).to_be_visible()
    page.route("**/v1/participants*", give(REFUSAL))
    expect(page.locator("#old")).to_have_text(re.compile(rf"Not up to date since {MOMENT}: No leader is known"))
    expect(page.get_by_role("cell", name="inventory", exact=True)).to_be_visible()
    page.unroute("**/v1/participants*")
    expect(page.locator("#old")).to_be_hidden()


def test_a_hidden_tab_asks_for_nothing(calm: Shop, look: Look) -> None:
    """Its stream of events ends, and comes back with somebody who looks."""
    page = look(f"{calm.url}/console/")
    page.get_by_text("Live decisions").click()
    wait_until(lambda: metric(calm.url, "concordat_event_streams") == 1, "it hears events")
    turn = """hidden => {
      Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }"""
    page.evaluate(turn, True)
    wait_until(lambda: metric(calm.url, "concordat_event_streams") == 0, "it hears none")
    page.evaluate(turn, False)
    wait_until(lambda: metric(calm.url, "concordat_event_streams") == 1, "it hears them again")


def test_a_late_answer_does_not_draw_over_the_next_page(calm: Shop, look: Look) -> None:
    """Who leaves a page takes back what it asks."""
    call("PUT", f"{calm.url}/v1/transactions/open-2", {"mode": "interactive", "timeout": "5m"})
    page = look(f"{calm.url}/console/#/transactions/open-2")
    page.get_by_role("button", name="Abort…").click()
    page.get_by_role("dialog").get_by_label("Reason").fill("it was a test")
    held: list[Route] = []
    page.route(re.compile("/v1/transactions/open-2$"), lambda route: held.append(route))
    page.get_by_role("dialog").get_by_role("button", name="Abort open-2").click()
    expect(page.get_by_role("dialog")).to_be_hidden()
    with page.expect_event("requestfailed", lambda request: held and request == held[0].request):
        page.evaluate("location.hash = '#/actions'")
    expect(page.get_by_role("heading", name="Audit trail")).to_be_visible()


def test_an_abort_needs_a_reason_and_leaves_it(calm: Shop, look: Look) -> None:
    call("PUT", f"{calm.url}/v1/transactions/open-1", {"mode": "interactive", "timeout": "5m"})
    page = look(f"{calm.url}/console/#/transactions/open-1")
    page.get_by_role("button", name="Abort…").focus()
    press(page, "Enter")
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_label("Reason")).to_be_focused()
    press(page, "Enter")
    expect(dialog).to_be_visible()
    assert call("GET", f"{calm.url}/v1/transactions/open-1").member("outcome") is None
    page.keyboard.type("its program is gone")
    expect(dialog.locator("code")).to_contain_text("its program is gone")
    press(page, "Enter")
    expect(page.locator(".sentence")).to_contain_text("an operator aborted it: its program is gone.")
    page.goto(f"{calm.url}/console/#/actions")
    expect(page.get_by_role("row", name=re.compile("abort.*open-1.*its program is gone"))).to_be_visible()


def test_texts_of_others_stay_texts(shop: Shop, look: Look) -> None:
    """Nor do they make a page wider."""
    hostile = "<img src=x onerror=\"document.title='gone'\">'\"&\u202e" + "x" * 180
    shop.participants["payments"].script("prepare", answer(200, vote="no", reason=hostile[:400]))
    assert shop.order("order-20", "orders", "payments", note=hostile).status == 200
    shop.participants["inventory"].script("commit", answer(500, {"Content-Type": "application/problem+json"}, detail=hostile))
    shop.order("order-22", "orders", "inventory", **{hostile[:60]: hostile})
    for place in ("transactions/order-20", "transactions/order-22", "transactions", "participants", "", f"search?q={hostile[:40]}"):
        page = look(f"{shop.url}/console/#/{place}", viewport={"width": 360, "height": 740})
        expect(page.locator("main table, main .none, .cause").first).to_be_visible()
        if not place.startswith("search"):
            expect(page.locator("main")).to_contain_text("<img src=x")
        assert page.locator("main img").count() == 0
        assert page.evaluate("document.documentElement.scrollWidth") <= 360, place
        assert "gone" not in page.title()
        page.close()


def test_behind_a_prefix_with_a_token(tmp_path: Path, look: Look) -> None:
    """All addresses are relative, and who may only look is told who may do more."""
    callers = tmp_path / "callers"
    callers.write_text(f"token viewer eve {hashlib.sha256(b'secret').hexdigest()}\ntoken operator ops {hashlib.sha256(b'more').hexdigest()}\n")
    with Cluster(1, tmp_path, {"api.access_file": str(callers)}) as cluster:
        node = cluster.nodes[0]
        node.start()
        node.wait_until_ready()
        [port] = free_ports(1)
        (tmp_path / "nginx.conf").write_text(
            f"daemon off; pid {tmp_path}/pid; error_log stderr; events {{}}\nhttp {{ access_log off; "
            + " ".join(f"{kind}_temp_path {tmp_path}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
            + f" server {{ listen 127.0.0.1:{port}; location /tools/concordat/ {{ proxy_pass {node.url}/; proxy_redirect off; }} }} }}")
        proxy = Program("nginx", ["/usr/sbin/nginx", "-e", "stderr", "-p", tmp_path, "-c", tmp_path / "nginx.conf"], tmp_path / "nginx.log")
        proxy.start()
        try:
            url = f"http://127.0.0.1:{port}/tools/concordat/"
            wait_until(lambda: call("GET", f"{url}livez").status == 200, "nginx passes on", explain=proxy.log_tail)
            page = look(url)
            page.get_by_label("Token").press_sequentially("wrong")
            press(page, "Enter")
            page.get_by_label("Token").press_sequentially("secret")
            press(page, "Enter")
            expect(page.locator("#caller")).to_have_text("eve (viewer)")
            page.goto(f"{url}console/#/group")
            expect(page.get_by_role("button", name="Drain this node…")).to_be_disabled()
            assert "secret" not in page.evaluate("JSON.stringify([document.cookie, {...localStorage}, location.href])")
        finally:
            proxy.terminate()


def test_over_tls_with_a_token_or_a_certificate(tmp_path: Path, look: Look) -> None:
    """The browser shows the certificate by itself: nobody is asked for a token, and what is done has its name."""
    made = Certificates(tmp_path / "certificates")
    settings = made.settings()
    made.issue("ops", "clientAuth")
    callers = tmp_path / "callers"
    callers.write_text(f"certificate operator ops\ntoken client,viewer eve {hashlib.sha256(b'secret').hexdigest()}\n")
    trust(made.trust())
    try:
        with Cluster(1, tmp_path, {**settings, "api.access_file": str(callers)}, scheme="https") as cluster:
            node = cluster.nodes[0]
            node.start()
            node.wait_until_ready()
            call("PUT", f"{node.url}/v1/transactions/open-3", {"mode": "interactive", "timeout": "5m"}, headers={"Authorization": "Bearer secret"})
            by_token = look(f"{node.url}/console/#/transactions/open-3", ignore_https_errors=True)
            by_token.get_by_label("Token").press_sequentially("secret")
            press(by_token, "Enter")
            expect(by_token.locator("#caller")).to_have_text("eve (client, viewer)")
            expect(by_token.locator(".sentence")).to_contain_text("its client has neither committed nor aborted it yet")
            shown = {"origin": node.url, "certPath": made.certificate, "keyPath": made.key}
            page = look(f"{node.url}/console/#/transactions/open-3", ignore_https_errors=True, client_certificates=[shown])
            expect(page.locator("#caller")).to_have_text("ops (operator)")
            page.get_by_role("button", name="Abort…").click()
            page.get_by_role("dialog").get_by_label("Reason").press_sequentially("its program is gone")
            press(page, "Enter")
            expect(by_token.locator(".sentence")).to_contain_text("an operator aborted it: its program is gone.")
            page.goto(f"{node.url}/console/#/actions")
            expect(page.get_by_role("row", name=re.compile("ops.*open-3.*its program is gone"))).to_be_visible()
    finally:
        trust(None)


def test_it_can_be_switched_off(tmp_path: Path) -> None:
    with Cluster(1, tmp_path, {"api.console": "false"}) as cluster:
        cluster.start()
        assert call("GET", f"{cluster.nodes[0].url}/console/").status == 404


def test_files_are_small_safe_and_asked_for_once(calm: Shop) -> None:
    """The files are served as they are, and at most 90 kB travel to a browser, with a policy that lets nothing else in."""
    size = 0
    for file in (Path(__file__).parents[2] / "coordinator/console").iterdir():
        name = file.name.removesuffix("index.html")
        with urllib.request.urlopen(f"{calm.url}/console/{name}", timeout=10) as got:
            plain = got.read()
            assert plain == file.read_bytes()
            assert "default-src 'none'" in got.headers["Content-Security-Policy"]
            tag = got.headers["ETag"]
        with urllib.request.urlopen(urllib.request.Request(f"{calm.url}/console/{name}", headers={"Accept-Encoding": "gzip, deflate"}), timeout=10) as got:
            packed = got.read()
            assert zlib.decompress(packed) == plain
            size += len(packed)
        for known in (tag, f'"other", W/{tag}'):  # proxies that compress make tags weak
            with pytest.raises(urllib.error.HTTPError, match="304"):
                urllib.request.urlopen(urllib.request.Request(f"{calm.url}/console/{name}", headers={"If-None-Match": known}), timeout=10)
    assert size < 90_000


@pytest.mark.parametrize(("name", "options"), [
    ("wide", {}), ("phone", {"viewport": {"width": 360, "height": 740}}), ("dark", {"color_scheme": "dark"}),
    ("forced", {"forced_colors": "active"}), ("chinese", {"locale": "zh-CN"})])
@pytest.mark.sampled("name", "options")
def test_everybody_can_read_it(night: Night, look: Look, packages: Path, name: str, options: dict) -> None:
    """By the rules of axe-core; the pictures are for people to look at."""
    PICTURES.mkdir(parents=True, exist_ok=True)
    night.contend()
    # The rules come as a script, which the page's own policy would not let in.
    page = look(f"{night.url}/console/", bypass_csp=True, **options)
    page.add_script_tag(path=packages / "node_modules/axe-core/axe.min.js")
    for place in ("", "transactions?newer_than=1h&search=order", "transactions/order-30", "transactions/trip-7", "transactions/checkout-1",
                  "participants", "locks", "group", "check", "actions"):
        if place == "locks":
            night.contend()
        if place:
            before = page.title()
            page.evaluate("place => { location.hash = `#/${place}`; }", place)
            expect(page).not_to_have_title(before)
        wait_for_content(page, place)
        page.screenshot(path=PICTURES / f"{name}-{place.split('?')[0].replace('/', '-') or 'overview'}.png", full_page=True)
        assert violations(page) == [], place
