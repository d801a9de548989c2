"""Who needs large text reads all of it: the rules 1.4.4, 1.4.10 and 1.4.12 of WCAG 2.2, and pictures for people to look at."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from conftest import PICTURES, Night, wait_for_content
from playwright.sync_api import Page, expect

# The spacing that 1.4.12 wants a page to bear.
SPACING = """* { line-height: 1.5 !important; letter-spacing: .12em !important; word-spacing: .16em !important; }
p { margin-bottom: 2em !important; }"""

# What is out of the page, cut off, or over something else. `thead` is for readers who hear a table.
CROWDED = """() => {
  const wrong = [];
  const { clientWidth, scrollWidth } = document.documentElement;
  if (scrollWidth > clientWidth) {
    wrong.push(`the page is ${scrollWidth} wide`);
  }
  const seen = (element) => element.checkVisibility() && !element.closest(".unseen, .skip, thead")
    && (!document.querySelector("dialog[open]") || element.closest("dialog"));
  const pieces = [];
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const text = texts.currentNode;
    if (text.data.trim() && seen(text.parentElement)) {
      const range = document.createRange();
      range.selectNodeContents(text);
      pieces.push(...[...range.getClientRects()].filter((box) => box.width > 1).map((box) => ({ text, box })));
    }
  }
  for (const [place, { text, box }] of pieces.entries()) {
    if (box.left < -1 || box.right > clientWidth + 1) {
      wrong.push(`out of the page: ${text.data}`);
    }
    for (const other of pieces.slice(place + 1)) {
      const across = Math.min(box.right, other.box.right) - Math.max(box.left, other.box.left);
      const down = Math.min(box.bottom, other.box.bottom) - Math.max(box.top, other.box.top);
      if (text !== other.text && across > 2 && down > box.height / 3) {
        wrong.push(`over each other: ${text.data} and ${other.text.data}`);
      }
    }
  }
  for (const element of document.querySelectorAll("body :not(input)")) {
    if (seen(element) && element.clientWidth > 0 && element.scrollWidth > element.clientWidth + 1 && getComputedStyle(element).overflowX !== "visible") {
      wrong.push(`cut off: ${element.outerHTML.slice(0, 200)}`);
    }
  }
  return wrong;
}"""


PAGES = {"": "Overview", "transactions?search=order": "Transactions", "transactions/order-30": "order-30", "participants": "Participants", "locks": "Locks",
         "transactions/checkout-1": "checkout-1", "group": "Cluster stack", "check": "Check", "actions": "Audit trail"}


@pytest.mark.parametrize(("name", "style", "options"), [
    ("text-200", "", {"font_size": 32}),
    ("text-200-phone", "", {"font_size": 32, "viewport": {"width": 360, "height": 740}, "color_scheme": "dark"}),
    ("zoom-400", "", {"viewport": {"width": 320, "height": 256}}),
    ("spacing", SPACING, {"viewport": {"width": 360, "height": 740}, "color_scheme": "dark"}),
    ("spacing-wide", SPACING, {}),
])
@pytest.mark.sampled("name", "style", "options")
def test_nothing_is_cut_off(night: Night, look: Callable[..., Page], name: str, style: str, options: dict) -> None:
    PICTURES.mkdir(parents=True, exist_ok=True)
    night.contend()
    # The spacing comes as a style, which the page's own policy would not let in.
    page = look(f"{night.url}/console/", bypass_csp=True, **options)
    if style:
        page.add_style_tag(content=style)
    for place, heading in PAGES.items():
        if place == "locks":
            night.contend()
        page.evaluate("place => { location.hash = `#/${place}`; }", place)
        expect(page.locator("main h1")).to_have_text(heading)
        wait_for_content(page, place)
        page.screenshot(path=PICTURES / f"{name}-{place.split('?')[0].replace('/', '-') or 'overview'}.png", full_page=True)
        assert page.evaluate(CROWDED) == [], place
    page.evaluate("location.hash = '#/participants'")
    page.get_by_role("button", name="Edit…").first.click()
    page.screenshot(path=PICTURES / f"{name}-dialog.png")
    assert page.evaluate(CROWDED) == [], "dialog"
