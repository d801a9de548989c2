"""The overview shows what the group cannot decide."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from conftest import PICTURES
from playwright.sync_api import Page, expect
from stack import Cluster, call, register_participant


def test_waits_show_their_commands(tmp_path: Path, look: Callable[..., Page]) -> None:
    with Cluster(1, tmp_path) as group:
        [node] = group.nodes
        group.start()
        register_participant(group, "stock", node.url)

        def ask(_: Page) -> None:
            for number in range(4):
                url = f"{node.url}/v1/g/{'a' * 16}-{'b' * 16}/v1/inquiry/order-{number}"
                assert call("GET", url, headers={"Concordat-Branch": "1 stock"}).status == 421

        page = look(f"{node.url}/console/", ask)
        expect(page.locator(".verdict")).to_have_text("4 blocked items may need an operator")
        card = page.get_by_role("region", name="The cluster cannot decide these alone")
        expect(card).to_contain_text("Branch: stock:1. Another cluster prepared the branch.")
        card.locator("summary").click()
        expect(card.locator("pre")).to_contain_text([f"concordat txn resolve order-{number} " for number in range(4)])
        expect(page.locator("main")).not_to_contain_text("No transaction is stuck")
        page.screenshot(path=PICTURES / "undecidable.png")

        page.route("**/v1/waits", lambda route: route.abort())
        expect(card).to_have_count(0)
        expect(page.locator(".verdict")).to_have_class("verdict warn")
