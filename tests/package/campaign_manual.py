"""scripts/manual: the site works in Chromium from its files alone.

CONCORDAT_RELEASE names a folder with the site's archive. Without it the test builds the site.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tomllib
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

import pytest
import yaml
from needs import SOURCE
from playwright.sync_api import Browser, Page, sync_playwright

pytestmark = pytest.mark.timeout(1200)
PICTURES = SOURCE / "build/results/manual"


@pytest.fixture(scope="module")
def site(tmp_path_factory) -> Path:
    if release := os.environ.get("CONCORDAT_RELEASE"):
        folder = tmp_path_factory.mktemp("manual")
        (archive,) = Path(release).glob("concordat-manual-*.tar.gz")
        subprocess.run(["tar", "-xf", archive, "--strip-components=1", "-C", folder], check=True)
        return folder
    subprocess.run([SOURCE / "scripts/manual"], check=True)
    return SOURCE / "build/manual"


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--disable-gpu"])


@pytest.fixture
def page(browser, site, request) -> Iterator[Page]:
    """Fails the test after an error of a script, or a request for anything but the site's files."""
    problems = []
    with browser.new_context(offline=True, base_url=f"{site.as_uri()}/") as context:
        opened = context.new_page()
        opened.on("pageerror", lambda error: problems.append(error.message))
        opened.on("console", lambda message: message.type == "error" and problems.append(message.text))
        opened.on("request", lambda sent: sent.url.startswith(site.as_uri()) or problems.append(sent.url))
        yield opened
        opened.screenshot(path=PICTURES / f"{request.node.name}.png", animations="disabled")
    assert not problems


def test_each_link_leads_to_a_file_and_an_anchor(site):
    texts = {file: file.read_text("utf-8") for file in site.rglob("*.html")}
    broken = []
    for file, text in texts.items():
        assert not re.search(r'<(script|link|img)\b[^>]*="(https?:)?//', text), file
        for path, anchor in set(re.findall(r'<\w[^<>]* (?:href|src)="([^":#?]*)(?:#([^"]*))?["?]', text)):
            target = (file.parent / unquote(path)).resolve() if path else file
            if not target.is_file() or (anchor and f'id="{unquote(anchor)}"' not in texts[target]):
                broken.append(f"{file.relative_to(site)}: {path}#{anchor}")
    assert not broken


def test_the_site_has_the_licences_of_what_it_bundles(site):
    text = (site / "licences.html").read_text("utf-8")
    for name in ("sphinx/sphinx-", "sphinx/furo-", "sphinx/pygments-", "mermaid/@mermaid-js/tiny/", "mermaid/d3/"):
        assert f"==== {name}" in text


@pytest.mark.parametrize(
    ("words", "found"),
    [
        ("fencing token", "guides/locks"),
        ("transaction stuck", "operating/trouble"),
        ("disk full", "operating/trouble"),
        ("error 1205", "guides/mysql"),
        ("9464", "operating/relay"),
    ],
    ids=["words", "stuck", "disk", "word_and_number", "number"],
)
def test_search_finds_a_page(page, words, found):
    page.goto("concepts.html")
    page.get_by_placeholder("Search").fill(words)
    page.keyboard.press("Enter")
    page.locator(f'#search-results a[href^="{found}.html"]').first.wait_for()


@pytest.mark.parametrize(
    ("words", "section"),
    [
        ("fencing token", "#fencing-tokens"),
        ("node.drain_notice", "concordatd.yaml.html#nodedrain_notice"),
        ("max_prepared_transactions", "postgresql.html#prepared-transactions"),
        ("Getting started", "start.html#tutorial"),
        ("the call was never sent", "trouble.html#transactions-abort-or-are-slow"),
        ("xid-reused", "errors.html#codes"),
        ("change transaction timeout", "faq.html#what-are-the-time-outs-and-limits"),
    ],
    ids=["heading", "setting", "repeated_name", "keyword", "message", "code", "question"],
)
def test_search_puts_the_section_of_a_subject_first(page, words, section):
    page.goto(f"search.html?q={words}")
    assert page.locator("#search-results a").first.get_attribute("href").endswith(section)


def test_each_keyword_names_a_section(site):
    for place in tomllib.loads((SOURCE / "scripts/manual_site/keywords.toml").read_text("utf-8")):
        name, anchor = place.split("#")
        assert f'<section id="{anchor}">' in (site / f"{name}.html").read_text("utf-8"), place


def test_the_site_has_the_reference_of_cpp(page):
    page.goto("sdk/cpp.html")
    page.get_by_role("link", name="the reference", exact=True).click()
    page.get_by_text("Concordat for C++").first.wait_for()


def test_each_setting_has_a_heading(page):
    sample = yaml.safe_load((SOURCE / "docs/reference/concordatd.yaml").read_text("utf-8"))
    page.goto("reference/concordatd.yaml.html")
    headings = [text.removesuffix("¶") for text in page.locator("article h2").all_text_contents()]
    assert headings == [f"{section}.{name}" for section, names in sample.items() for name in names]


def test_each_diagram_is_drawn(page, site):
    files = [file for file in sorted(site.rglob("*.html")) if 'class="mermaid"' in file.read_text("utf-8")]
    assert site / "concepts.html" in files
    for file in files:
        page.goto(file.as_uri())
        for diagram in page.locator("pre.mermaid").all():
            diagram.locator("> svg:has(.node, .actor)").scroll_into_view_if_needed()


def test_a_narrow_screen_has_a_menu_and_does_not_scroll_sideways(page):
    page.set_viewport_size({"width": 375, "height": 800})
    page.goto("index.html")
    for name in ("start.html", "guarantees.html", "concepts.html", "reference/configuration.html"):
        page.locator(".nav-overlay-icon").click()
        page.locator(f'.sidebar-tree a[href="{name}"]').click()
        page.wait_for_url(f"**/{name}")
        assert page.evaluate("document.documentElement.scrollWidth") <= 375, name
    page.locator("article table").first.scroll_into_view_if_needed()
