"""Applies the entries of deliberate_changes.toml to the breaks that a comparison has found."""

import re


def complaints(found: list[str], entries: list[dict], versions: list[str], changelog: str) -> list[str]:
    """`versions` are the release that was compared, and all later ones."""
    excused, wrong = set(), []
    for entry in (entry for entry in entries if entry["after"] in versions):
        heading = f"### Upgrading from {entry['after']}"
        steps = re.split(r"\n#{1,3} ", changelog.partition(heading + "\n")[2])[0]
        step = " ".join(entry["upgrade_step"].split())
        if entry["reason"].strip() and step and step in " ".join(steps.split()):
            excused.update(entry["breaks"])
        else:
            wrong.append(f"an entry needs a reason, and its upgrade step under '{heading}' in CHANGELOG.md")
        if entry["after"] == versions[0]:
            wrong += [f"listed, but not found: {line}" for line in entry["breaks"] if line not in found]
    return wrong + [line for line in found if line not in excused]
