"""The demo's chapter on sagas: a trip whose payment fails, while the leader dies in the middle of undoing it."""

from __future__ import annotations

import contextlib
import threading
from pathlib import Path

import psycopg
from agency import Agency  # type: ignore[import-not-found]
from cards import FUNCTIONS, CardProvider
from shop import Shop  # type: ignore[import-not-found]
from stack import Answer, call, wait_until  # type: ignore[import-not-found]
from voice import chapter, done, expect

PLACES = {"the-grand": ("hotels", 5), "to-rome": ("flights", 9)}
BALANCES = {"ivy": 2000, "jack": 100}
PRICE = 900


class TripChapter:
    """Owns the three services. close() also after a play() that failed."""

    def __init__(self, shop: Shop, folder: Path) -> None:
        self.cluster = shop.cluster
        self.agency = Agency(shop.cluster, shop.postgres, folder, shop.certificates)
        self.answer: Answer | None = None

    def play(self) -> None:
        chapter("A trip is a saga: hotel and flight are booked at once, and cancelled when the payment fails")
        self.agency.start(PLACES, BALANCES)
        done("hotels, flights and payments join, each with its own database; nothing is locked while a trip is booked")
        booked = self.agency.book("ivy", "the-grand", "to-rome", PRICE)
        expect(booked.status == 201, f"ivy books a room, a seat, and pays {PRICE}")
        self._fail_half_way()
        self._go_on_under_the_next_leader()
        self._pay_at_a_plain_service()
        for name, service in self.agency.services.items():
            call("DELETE", f"{self.cluster.wait_for_leader().url}/v1/participants/{name}")
            service.terminate()

    def close(self) -> None:
        self.agency.close()

    def _fail_half_way(self) -> None:
        hotels = self.agency.services["hotels"]
        customer = threading.Thread(target=self._book_for_jack, daemon=True)
        with psycopg.connect(self.agency.postgres.url("payments")) as lock:
            lock.execute("LOCK TABLE account")  # until both bookings are there
            customer.start()
            wait_until(lambda: len(self.agency.bookings()) == 4, "both are booked", explain=self.agency.log_tails)
            done(f"jack has {BALANCES['jack']}: his room and his seat are booked, the payment is pending")
            hotels.pause()
            lock.rollback()
        wait_until(lambda: self.agency.bookings().count("to-rome") == 1, "the seat is given back", explain=self.agency.log_tails)
        done("out of money: the seat is given back, but the hotels do not answer (SIGSTOP)")
        leader = self.cluster.wait_for_leader()
        leader.kill()
        done(f"kill -9 {leader.name}, the leader, in the middle of the undoing")
        self.cluster.wait_for_leader()
        hotels.resume()
        customer.join(60)
        expect(self.answer is not None and self.answer.status == 409, "jack, who has been waiting, is told that the trip is off")

    def _go_on_under_the_next_leader(self) -> None:
        wait_until(lambda: len(self.agency.bookings()) == 2, "the room is given back", explain=self.agency.log_tails)
        expect(self.agency.left() == {"the-grand": 4, "to-rome": 8, "ivy": 2000 - PRICE, "jack": BALANCES["jack"]},
               "the next leader gives the room back as well: only ivy's trip is left, and jack has his money")
        self.cluster.restart_the_dead()

    def _pay_at_a_plain_service(self) -> None:
        url = self.cluster.wait_for_leader().url
        with contextlib.closing(CardProvider()) as cards:
            call("PUT", f"{url}/v1/participants/cards", {"base_url": cards.url, "plain": FUNCTIONS})
            done("a card provider that knows nothing of Concordat is registered as an external HTTP API")
            trip = call("PUT", f"{url}/v1/transactions/trip-jack", {"protocol": "saga", "wait_for": "completion", "steps": [
                {"name": "hotel", "participant": "hotels", "payload": {"place": "the-grand"}, "compensation": {}},
                {"name": "flight", "participant": "flights", "payload": {"place": "to-rome"}, "compensation": {}, "after": []},
                {"name": "payment", "participant": "cards", "payload": {"amount": PRICE}, "pivot": True}]})
            expect(trip.member("outcome") == "committed" and cards.requests > 1 and list(cards.charges.values()) == [PRICE],
                   "jack pays by card, and the answer is lost: the call is retried with its idempotency key, and he is charged once")
            call("DELETE", f"{url}/v1/participants/cards")

    def _book_for_jack(self) -> None:
        self.answer = self.agency.book("jack", "the-grand", "to-rome", PRICE)
