"""The manual lists exactly the stores that the scenes run against, with each scene that they leave out."""

import json
import re
from collections import defaultdict
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
TITLES = {"cpp": "C++", "go": "Go", "java": "Java", "python": "Python", "typescript": "TypeScript"}
DATABASES = json.loads((SOURCE / "tests/scenes/databases.json").read_text(encoding="utf-8"))
FEATURES = {
    "before-commit hooks": "what_the_orm_does_before_a_commit_is_prepared",
    "commit hooks": "commit_hooks_of_the_orm_follow_the_outcome",
    "rollback hooks": "rollback_hooks_of_the_orm_follow_the_outcome",
    "optimistic locking": "optimistic_locking_gives_a_conflict",
}


def stores():
    for path in sorted(SOURCE.glob("tests/languages/*/scenes.json")):
        for store in json.loads(path.read_text(encoding="utf-8"))["stores"].values():
            yield TITLES[path.parent.name], store


def database_of(store):
    return DATABASES[store["database"]]["title"] if "database" in store else "PostgreSQL"


def rows_of_stores():
    yield "| language | adapter | tested on | its own features |"
    yield "|---|---|---|---|"
    rows = defaultdict(list)
    for language, store in stores():
        features = tuple(name for name, scene in FEATURES.items() if scene not in store.get("without", {}))
        rows[language, store["title"], features].append(database_of(store))
    for (language, title, features), databases in rows.items():
        tested = "all three" if len(set(databases)) > len(DATABASES) else ", ".join(dict.fromkeys(databases))
        yield f"| {language} | {title} | {tested} | {summary(features)} |"


def summary(features):
    hooks = [name.removesuffix(" hooks") for name in features if name.endswith(" hooks")]
    others = [name for name in features if not name.endswith(" hooks")]
    named = "all" if len(hooks) == sum(name.endswith(" hooks") for name in FEATURES) else " and ".join(hooks)
    return ", ".join([f"{named} hooks", *others] if hooks else others)


def rows_of_exceptions():
    yield "| where | exceptions to the guides |"
    yield "|---|---|"
    groups = defaultdict(list, {one["title"]: list(one["without"]) for one in DATABASES.values() if one["without"]})
    places = defaultdict(dict)
    for language, store in stores():
        database = database_of(store)
        for scene, reason in store.get("without", {}).items():
            if scene not in FEATURES.values():
                places[language, reason][database] = None
    for (language, reason), databases in places.items():
        is_everywhere = len(databases) > len(DATABASES)
        groups[language if is_everywhere else f"{language} on {' and '.join(databases)}"].append(reason)
    for where, reasons in groups.items():
        yield f"| {where} | {' '.join(dict.fromkeys(reasons))} |"


def test_the_pages_have_the_tables_of_the_scenes():
    for page, rows in (("tests/scenes/README.md", rows_of_stores), ("docs/sdk/README.md", rows_of_exceptions)):
        table = "\n".join(rows())
        assert f"\n\n{table}\n\n" in (SOURCE / page).read_text(encoding="utf-8") + "\n", f"{page} must have:\n{table}"


def test_only_scenes_and_vectors_that_exist_are_left_out():
    scenes = "".join(path.read_text(encoding="utf-8") for path in SOURCE.glob("tests/scenes/test_*.py"))
    vectors = json.loads((SOURCE / "participant-sdk/contract/client-vectors.json").read_text(encoding="utf-8"))
    names = {*re.findall(r"^def test_(\w+)", scenes, re.MULTILINE), *(case["name"] for case in vectors["cases"])}
    names |= {path.name for path in SOURCE.glob("tests/scenes/test_*.py")}
    assert {name for _, store in stores() for name in store.get("without", {})} <= names
    assert {name for one in DATABASES.values() for listed in one["without"].values() for name in listed} <= names
