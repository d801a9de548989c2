"""Submits each line of its input through `Groups`, and prints the outcome. PYTHONPATH chooses the library's version."""

import json
import sys

from concordat_sdk import Aborted, Group, Groups, NotBegun, OutcomeUnknown

for line in sys.stdin:
    order = json.loads(line)
    client = Groups([Group(**group) for group in order["groups"]], deadline=10)
    try:
        client.submit(order["xid"], key=order["key"], **order["body"])
        outcome = "committed"
    except Aborted:
        outcome = "aborted"
    except NotBegun, OutcomeUnknown:
        outcome = ""
    sys.stdout.write(outcome + "\n")
    sys.stdout.flush()
