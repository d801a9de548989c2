"""Chapters of the demo in situations that the whole story meets only on a slow machine."""

import importlib
import json
import shlex
import subprocess

import manual
import psycopg
import pytest
import stack
from needs import SOURCE
from shop import Order


@pytest.fixture
def story(monkeypatch, tmp_path):
    monkeypatch.syspath_prepend(SOURCE / "scripts/story")
    story = importlib.import_module("story").Story(tmp_path, keep=False)
    try:
        story.start()
        yield story
    finally:
        story.close()
        stack.trust(None)


def test_three_phase_commit_is_shown_after_a_lock_timeout(story):
    """After a lock conflict, the leader prepares branches in turn, so a stopped service delays later votes."""
    shop = story.shop
    with psycopg.connect(shop.postgres.url(shop.INVENTORY)) as holder:
        holder.execute("SELECT FROM stock WHERE sku = 'lamp' FOR UPDATE")
        assert shop.submit(Order("blocked", "ada", "lamp", 1)) == "aborted"
    story.coordinators_die()
    assert set(shop.orders_placed()) == {"order-hana-gift"}


def test_the_kept_demo_prints_the_request_of_the_readme(story):
    printed = story.request_of_readme(story.cluster.urls[0])
    shown = manual.block("README.md", "order-17")
    assert json.loads(shlex.split(printed)[-1]) == json.loads(shown.split("'")[1])
    answer = subprocess.run(printed, shell=True, capture_output=True, check=True).stdout
    assert json.loads(answer)["outcome"] == "committed"
