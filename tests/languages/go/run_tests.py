"""run_tests.py REPORT OPTION...: runs the library's tests under the race detector, and writes a JUnit file."""

import json
import os
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from xml.etree import ElementTree

TESTS = Path(__file__).parents[3] / "participant-sdk/go/tests"

report, *options = sys.argv[1:]
done = subprocess.run(
    ["go", "test", "-C", TESTS, "-json", "-race", "-count=1", "-vet=off", *options, "."],
    env=os.environ | {"CGO_ENABLED": "1", "CC": "gcc"},
    stdout=subprocess.PIPE,
    check=False,
)
outputs, last_events = defaultdict(str), {}
for event in map(json.loads, done.stdout.splitlines()):
    outputs[event.get("Test")] += event.get("Output", "")
    if "Test" in event and event["Action"] in ("run", "pass", "fail", "skip"):
        last_events[event["Test"]] = event

suite = ElementTree.Element("testsuite", name="go")
for name, event in last_events.items():
    case = ElementTree.SubElement(suite, "testcase", classname="go", name=name, time=str(event.get("Elapsed", 0)))
    if event["Action"] != "pass":  # after a crash the last event is "run"
        ElementTree.SubElement(case, "skipped" if event["Action"] == "skip" else "failure")
        print(outputs[name])
ElementTree.ElementTree(suite).write(report, encoding="utf-8")
print(outputs[None])
sys.exit(done.returncode)
