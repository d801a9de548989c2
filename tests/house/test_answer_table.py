"""The table from which the tests of all languages learn whether a consumer waits after an answer."""

import json
from pathlib import Path

import yaml

SOURCE = Path(__file__).resolve().parents[2]


def test_each_problem_code_has_one_row():
    api = yaml.load((SOURCE / "openapi.yaml").read_text(encoding="utf-8"), yaml.CSafeLoader)
    vectors = json.loads((SOURCE / "participant-sdk/contract/event-vectors.json").read_text(encoding="utf-8"))
    codes = [row["code"] for row in vectors["answers"] if row.get("code") not in (None, "of-a-later-version")]
    assert sorted(codes) == sorted(api["components"]["schemas"]["ProblemCode"]["x-known-values"])
