"""Follows the two pages on Kubernetes without a cluster: each helm command is rendered, with their values."""

import re
import shlex

import manual
import yaml
from rendering import SOURCE, named, pods, render

PAGES = ("docs/operating/kubernetes.md", "docs/operating/kubernetes-operations.md")
NEED_A_CLUSTER = ("--wait", "--reset-then-reuse-values")


def blocks(language: str) -> list[str]:
    return [block for page in PAGES for block in manual.blocks(page, language)]


def commands(verb: str) -> list[list[str]]:
    """Returns the chart and the options of each command with this verb."""
    script = "".join(blocks("sh")).replace("\\\n", "")
    lines = re.findall(rf"^helm {verb} shop (.*)", script, re.MULTILINE)
    assert lines
    return [[word for word in shlex.split(line) if word not in NEED_A_CLUSTER] for line in lines]


def test_the_installation_takes_each_block_of_values() -> None:
    for chart, *options in commands("install"):
        alone = render({}, *options, chart=SOURCE / chart)
        assert named(alone, "StatefulSet")["spec"]["replicas"] == 3
        for values in map(yaml.safe_load, blocks("yaml")):
            assert dict(pods(render(values, *options, chart=SOURCE / chart))) != dict(pods(alone)), values


def test_each_upgrade_changes_the_release() -> None:
    """An upgrade reuses the earlier values."""
    chart, *options = commands("install")[0]
    values = {"image": {"tag": "earlier"}}
    before = render(values, *options, chart=SOURCE / chart)
    for chart, *more in commands("upgrade"):
        options += more
        after = render(values, *options, chart=SOURCE / chart)
        assert after != before, more
        before = after
