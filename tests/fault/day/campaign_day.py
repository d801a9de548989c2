"""A day of production in an hour. README.md in this folder says what it checks, and how to repeat a part of it."""

import contextlib
import itertools
import os
import random
import time
from collections import defaultdict

import released
from day_picture import picture
from day_plan import SAGA_ROUNDS, draw_rounds, parse_rounds, text_of
from declarations import LIMIT, Occurrence, complaint
from language import LANGUAGES
from machines import in_own_network
from process_watch import poll
from reference_installation import NODES, fetch_packages
from routine_events import ACTION, LASTING
from run_seed import SEED
from shared_installation import MOST_CONNECTIONS, SharedInstallation
from stack import SOURCE
from teams import Teams
from watched_console import WatchedConsole

MINUTES = float(os.environ.get("CONCORDAT_MINUTES", "60"))
ROUNDS = os.environ.get("CONCORDAT_EVENTS", "")
RELEASE = os.environ.get("CONCORDAT_RELEASE", "")
PICTURE = SOURCE / f"build/results/day-{SEED}.svg"
WARM_UP = 20  # seconds before the first event
SHORT = 20  # seconds between the two halves of an action, such as a promotion and the return of the old primary
GREEN = "All is well"
GREEN_AGAIN = 150  # seconds. The banner reports aborts for two minutes, and repeats its check every 20 seconds.


def let_run_until(moment):
    time.sleep(max(0, moment - time.time()))


def excesses(level, used, requests):
    """Yields what has not returned to its level. Pools keep what they have opened, and nodes remember transactions."""
    for (what, where), count in used.items():
        before = level.get((what, where), 0)
        most = {
            "old prepared branches": 0,
            "relays without a share": 0,
            "connections": MOST_CONNECTIONS if where.endswith("_service") else before + 2,
            "files": before + 100,
            "MiB": 1.5 * before + 50 + (requests / 500 if where in NODES else 0),
        }
        if count > most[what]:
            yield f"{where} has {count} {what}, and had {before} before the events"


class Day:
    def __init__(self, site, teams):
        self.site, self.teams, self.console = site, teams, WatchedConsole(site)
        self.occurrences, self.findings, self.level = [], [], {}
        self.began = self.judged_until = time.time()

    def say(self, words):
        minutes, seconds = divmod(round(time.time() - self.began), 60)
        print(f"{minutes:3}:{seconds:02} {words}", flush=True)

    def find(self, rounds, words):
        self.findings.append(f"{rounds}: {words}")
        self.say(f"FOUND: {words}")

    def steady_requests(self):
        requests = [one for one in self.teams.requests if one.stream.rate]
        return requests + self.site.events_of(requests)

    def play(self, chosen):
        label, current = text_of(chosen), []
        self.say(label)
        with contextlib.ExitStack() as causes:
            for choice in sorted(chosen, key=lambda one: one.event.kind):
                current.append(one := Occurrence(str(choice), choice.event.declaration, choice.target, time.time()))
                self.occurrences.append(one)
                with contextlib.ExitStack() as cause:
                    cause.callback(lambda one=one: setattr(one, "ended", time.time()))
                    cause.enter_context(choice.event.play(self.site, self.teams, choice.target))
                    if choice.event.kind == ACTION:
                        let_run_until(time.time() + SHORT * bool(one.declaration.seconds))
                    else:
                        causes.enter_context(cause.pop_all())
                        let_run_until(one.began + 10 * (len(chosen) - len(current)))
            if lasting := [one for one in current if one.ended > time.time()]:
                let_run_until(lasting[-1].began + LASTING - 10)
                self.judge_banner(label, lasting)
                let_run_until(lasting[-1].began + LASTING)
        let_run_until(max(max(one.recovered, one.ended + 5) for one in current) + 2 * LIMIT)
        with self.console.banner() as read:
            if not poll(lambda: GREEN in read(), GREEN_AGAIN, 1):
                self.find(label, f"the banner still says: {read()}")
        self.judge_until_right(label, lambda: excesses(self.level, self.site.usage(), len(self.teams.requests)))
        self.judge_requests(label)

    def judge_banner(self, label, lasting):
        """The banner names two services at most, so an event that stops all clients hides the other one."""
        named = [one for one in lasting if one.declaration.who == "all clients"] or lasting
        words = [one.declaration.word_for(one.target) for one in named if one.declaration.banner]
        if not words and all(one.declaration.who == "nobody" for one in lasting):
            words = [GREEN]
        if words:
            with self.console.banner() as read:
                if not poll(lambda: all(word in read() for word in words), 10, 1):
                    self.find(label, f"the banner lacks {words}: {read()}")
                self.say(f"the banner says: {read()}")

    def judge_requests(self, label):
        """Judges the new requests that are older than LIMIT."""
        self.teams.raise_errors()
        now, found = time.time(), defaultdict(list)
        requests = self.teams.requests + self.site.events_of(self.teams.requests)
        requests = [one for one in requests if self.judged_until < one.sent <= now - LIMIT]
        self.judged_until = now - LIMIT
        for request in requests:
            if wrong := complaint(request, self.occurrences, now):
                found[request.stream, wrong].append(request)
        for (stream, wrong), some in found.items():
            longest = max((one.answered or now) - one.sent for one in some)
            first, last = (one.sent - self.occurrences[-1].began for one in (some[0], some[-1]))
            when = f"sent {first:.0f} to {last:.0f} s after the last event began; the longest took {longest:.1f} s"
            self.find(label, f"{len(some)} of the {stream.name} of {stream.team} {wrong} ({when})")

    def judge_until_right(self, label, problems):
        """Idle connections of HTTP close after a minute, and the last commits and events are still on their way."""
        deadline = time.time() + 120
        while (found := list(problems())) and time.time() < deadline:
            time.sleep(2)
        for problem in found:
            self.find(label, problem)


@in_own_network
def live_through(folder, language, release, rounds):
    with SharedInstallation(folder, language, release) as site, Teams(site) as teams:
        day = Day(site, teams)
        try:
            let_run_until(day.began + WARM_UP)
            day.judged_until, day.level = time.time(), site.usage()
            for chosen in itertools.takewhile(lambda _: ROUNDS or time.time() < day.began + 60 * MINUTES, rounds):
                day.play(chosen)
            teams.stop()
            day.judge_until_right("at the end", lambda: site.disagreements(teams.requests))
            for pause in site.pauses_by_leaders():
                day.find("at the end", pause)
        finally:
            PICTURE.parent.mkdir(parents=True, exist_ok=True)
            PICTURE.write_text(picture(day.steady_requests(), day.occurrences), encoding="utf-8")
            day.say(f"{len(teams.requests)} requests, {len(day.occurrences)} events; the picture is {PICTURE}")
    repeat = f"CONCORDAT_SEED={SEED} CONCORDAT_RELEASE={RELEASE} CONCORDAT_EVENTS='ROUND' scripts/campaign day"
    assert not day.findings, "\n".join([*day.findings, f"This plays a round alone: {repeat}"])


def test_an_event_affects_only_the_clients_that_the_manual_names(tmp_path):
    rng = random.Random(SEED)
    language, upgrades = rng.choice(LANGUAGES), rng.random() < 1 / 3 and not RELEASE
    first_rounds = parse_rounds("upgrade " * upgrades + SAGA_ROUNDS)
    rounds = parse_rounds(ROUNDS) or itertools.chain(first_rounds, draw_rounds(rng))
    if "upgrade" in ROUNDS or (upgrades and not ROUNDS):
        release = released.RELEASES[-1].commit
    else:
        release = RELEASE and released.commit_of(RELEASE)
    print(f"\nCONCORDAT_SEED={SEED}: the inventory and the consumer are written in {language}", flush=True)
    fetch_packages(language)
    if release:
        fetch_packages(language, release=release)
    live_through(tmp_path, language, release, rounds)
