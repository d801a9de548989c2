"""The rules by which the campaign `day` plans its events and judges requests. These tests start no process."""

import itertools
import random
from xml.etree import ElementTree

import pytest
from day_picture import picture
from day_plan import SAGA_ROUNDS, draw_rounds, fit_together, parse_rounds, text_of
from declarations import Occurrence, complaint, declarations
from routine_events import EVENTS
from teams import EVENTS as ORDER_EVENTS
from teams import LOADS, STEADY, Request

STREAMS = {stream.name: stream for stream in (*STEADY, *LOADS, ORDER_EVENTS)}
BEGAN, ENDED, NOW = 100, 170, 400


def occurrence(text):
    [[choice]] = parse_rounds(text)
    return Occurrence(text, choice.event.declaration, choice.target, BEGAN, ENDED)


def test_each_row_of_the_manual_is_one_event():
    assert sorted(event.row for event in EVENTS.values()) == sorted(declarations())


@pytest.mark.parametrize(
    ("event", "stream", "sent", "answered", "outcome", "wrong"),
    [
        ("dead-service:warehouse", "orders-2pc", 120, 121, "committed", None),
        ("dead-service:warehouse", "orders-2pc", 120, 126, "committed", "took over 5 s"),
        ("dead-service:warehouse", "orders-2pc", 120, 121, "aborted", "aborted"),
        ("dead-service:warehouse", "orders-2pc", 120, None, None, "took over 5 s"),
        ("dead-service:warehouse", "transfers-2pc", 99, 129, "aborted", None),
        ("dead-service:warehouse", "transfers-2pc", 90, 91, "aborted", "aborted"),
        ("dead-service:warehouse", "transfers-2pc", 120, 189, "committed", None),
        ("dead-service:warehouse", "transfers-2pc", 120, 191, "committed", "did not recover in time"),
        ("dead-service:warehouse", "transfers-2pc", 186, 187, "aborted", "aborted"),
        ("job", "single-branches", 120, 150, "aborted", None),
        ("job", "job", 120, 150, "committed", None),
        ("job", "job", 120, 150, "aborted", "aborted"),
        ("undos", "undos", 120, 150, "aborted", None),
        ("undos", "undos", 120, 150, "committed", "committed"),
        ("dead-service:inventory", "job", 120, 150, "aborted", None),
        ("job", "orders-3pc", 120, 150, "aborted", "aborted"),
        ("relay-without-kafka", "events", 110, 149, "committed", None),
        ("relay-without-kafka", "events", 110, 171, "committed", "did not recover in time"),
        ("relay-without-kafka", "accounts", 110, 120, "committed", "took over 5 s"),
    ],
)
def test_an_event_excuses_only_what_its_row_declares(event, stream, sent, answered, outcome, wrong):
    assert complaint(Request(STREAMS[stream], 0, sent, answered, outcome), [occurrence(event)], NOW) == wrong


@pytest.mark.parametrize("seed", range(5))
def test_each_event_comes_before_any_is_repeated(seed):
    rounds = list(itertools.islice(draw_rounds(random.Random(seed)), len(EVENTS)))
    names = [choice.event.name for chosen in rounds for choice in chosen]
    assert set(names[: len(EVENTS) - 1]) == EVENTS.keys() - {"upgrade"}
    assert parse_rounds(" ".join(map(text_of, rounds))) == rounds


@pytest.mark.parametrize(
    ("text", "fits"),
    [
        ("dump+failover", False),
        ("dump+migration", False),
        ("new-certificates+dead-service:order", False),
        ("new-certificates+lost-relay", False),
        ("slow-service:warehouse+dead-service:warehouse", False),
        ("batch+hand-over", True),
        ("paused-service:inventory+threefold-load", True),
        *((text, True) for text in SAGA_ROUNDS.split()),
    ],
)
def test_events_share_a_round_only_if_both_can_happen(text, fits):
    [[one, other]] = parse_rounds(text)
    assert (fit_together(one, other), fit_together(other, one)) == (fits, fits)


def test_the_picture_marks_the_events_and_has_two_lines_for_each_panel():
    requests = [Request(one, 0, sent, sent + 1, "committed") for one in STREAMS.values() for sent in range(200)]
    drawn = ElementTree.fromstring(picture(requests, [occurrence("dead-service:order")]))
    assert "dead-service:order" in [text.text for text in drawn.findall("{*}text")]
    assert len(drawn.findall("{*}polyline")) == 8
