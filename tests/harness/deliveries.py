"""What the records of a topic say about loss, repeats and order."""

import re

from relay_process import header


def first_deliveries(found):
    """event id → its first record, in the order of the partitions; what Kafka holds twice is there once."""
    first = {}
    for record in sorted(found, key=lambda entry: (entry["partition"], entry["offset"])):
        first.setdefault(header(record, "id"), record)
    return first


def values_by_key(found):
    """key → values in the order of their offsets."""
    out = {}
    for record in sorted(found, key=lambda entry: (entry["partition"], entry["offset"])):
        out.setdefault(record["key"], []).append(record["value"])
    return out


def assert_in_order(found, count):
    """publish_many's rows: every one, once, each key in order."""
    seen = []
    for values in values_by_key(found).values():
        numbers = [int(re.match(r"\d+", value).group()) for value in values]
        assert numbers == sorted(numbers)
        seen += numbers
    assert sorted(seen) == list(range(count))


def out_of_order(delivered, found):
    """First deliveries of each key must be 1, 2, 3, ... Returns the records around the first gap of each key."""
    evidence = {}
    for key, values in values_by_key(delivered.values()).items():
        numbers = [int(value.split(":")[1]) for value in values]
        wrong = next((at for at, number in enumerate(numbers, 1) if number != at), None)
        if wrong is None:
            continue
        near = {f"{key}:{number}" for number in range(wrong - 3, wrong + 6)}
        evidence[key] = [
            record
            for record in sorted(found, key=lambda entry: entry["offset"])
            if record["key"] == key and record["value"] in near
        ]
    return evidence
