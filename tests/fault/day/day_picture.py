"""Draws each team's commits and latency over a day, with the events, as SVG."""

import math
from collections import defaultdict
from xml.sax.saxutils import escape

from teams import EVENTS, TEAMS

WIDTH, LEFT, TOP, PANEL, GAP = 1000, 115, 170, 90, 25
STEP = 5  # seconds of one point
MOST_RATE, FASTEST, SLOWEST = 20, 0.01, 100  # The scale of the latency is logarithmic.
COMMITS, LATENCY = "#1c6e3d", "#b4451f"


def _text(x, y, words, more=""):
    return f'<text x="{x:.0f}" y="{y:.0f}" {more}>{escape(words)}</text>'


def _line(points, colour):
    joined = " ".join(f"{x:.0f},{y:.0f}" for x, y in points)
    return f'<polyline points="{joined}" fill="none" stroke="{colour}"/>'


def _panel(title, requests, began, steps, top):
    commits, slowest = defaultdict(int), defaultdict(float)
    for request in (one for one in requests if one.answered):
        commits[(request.answered - began) // STEP] += request.outcome == "committed"
        step = (request.sent - began) // STEP
        slowest[step] = max(slowest[step], request.answered - request.sent)

    def points(share_of):
        return [(LEFT + WIDTH * (n + 0.5) / steps, top + PANEL * (1 - min(1, share_of(n)))) for n in range(steps)]

    decades = math.log10(SLOWEST / FASTEST)
    yield f'<rect x="{LEFT}" y="{top}" width="{WIDTH}" height="{PANEL}" fill="none" stroke="#999"/>'
    yield _text(4, top + PANEL / 2, title, 'font-weight="bold"')
    for share in (0, 0.5, 1):
        y = top + PANEL * (1 - share) + 4
        yield _text(LEFT - 4, y, f"{MOST_RATE * share:g}/s", f'text-anchor="end" fill="{COMMITS}"')
        yield _text(LEFT + WIDTH + 4, y, f"{FASTEST * 10 ** (decades * share):g} s", f'fill="{LATENCY}"')
    yield _line(points(lambda n: math.log10(max(slowest[n], FASTEST) / FASTEST) / decades), LATENCY)
    yield _line(points(lambda n: commits[n] / STEP / MOST_RATE), COMMITS)


def picture(requests, occurrences):
    """`requests` are those of the steady streams, and the events of the orders."""
    began = min(one.sent for one in requests)
    steps = max(1, int((max(one.sent for one in requests) - began) // STEP))
    panels = {team: [one for one in requests if one.stream.team == team and one.stream is not EVENTS] for team in TEAMS}
    panels["events"] = [one for one in requests if one.stream is EVENTS]
    bottom = TOP + len(panels) * (PANEL + GAP) - GAP

    def x_of(time):
        return LEFT + WIDTH * min(1, (time - began) / STEP / steps)

    parts, free = [], 0
    for one in occurrences:
        x, width = x_of(one.began), max(2, x_of(one.ended) - x_of(one.began))
        parts.append(f'<rect x="{x:.0f}" y="{TOP}" width="{width:.0f}" height="{bottom - TOP}" opacity="0.08"/>')
        free = max(free + 14, x + 6)  # so that the labels of two events do not overlap
        parts.append(_text(free, TOP - 6, one.label, f'transform="rotate(-70 {free:.0f} {TOP - 6})"'))
    for number, (title, some) in enumerate(panels.items()):
        parts += _panel(title, some, began, steps, TOP + number * (PANEL + GAP))
    for minute in range(0, steps * STEP // 60 + 1, max(1, steps * STEP // 600)):
        parts.append(_text(x_of(began + 60 * minute), bottom + 18, f"{minute} min", 'text-anchor="middle"'))
    parts.append(_text(LEFT, bottom + 40, "commits a second", f'fill="{COMMITS}"'))
    parts.append(_text(LEFT + 140, bottom + 40, f"the slowest request sent within {STEP} s", f'fill="{LATENCY}"'))
    size = f'viewBox="0 0 {LEFT + WIDTH + 60} {bottom + 50}" font-family="sans-serif" font-size="12"'
    background = '<rect width="100%" height="100%" fill="white"/>'
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" {size}>', background, *parts, "</svg>", ""])
