import io
from contextlib import suppress
from unittest import mock

import requests
from asgiref.sync import async_to_sync
from concordat_sdk import Aborted, NotBegun
from concordat_sdk.django import apps, get_service, global_transaction
from concordat_sdk.testing import RECEIPT, JoinedRehearsal
from django.db import IntegrityError, transaction
from django.http import HttpResponse, HttpResponseRedirect, StreamingHttpResponse
from django.test import TransactionTestCase, modify_settings, override_settings
from django.urls import path
from django.utils.deprecation import MiddlewareMixin

from bank.models import Account
from bank.opening import open_account

JOINING = "concordat_sdk.django.JoiningMiddleware"


class DebitTest(TransactionTestCase):
    def test_a_debit_waits_for_the_commit(self):
        Account.objects.create(id="anna", balance=100)
        with JoinedRehearsal(get_service()) as rehearsal:
            self.client.post("/accounts/anna/debit", headers=rehearsal.headers)
            self.assertEqual(Account.objects.get().balance, 100)
            rehearsal.commit()
        self.assertEqual(Account.objects.get().balance, 90)


class CallerTest(TransactionTestCase):
    def open_account(self, name, headers):
        response = requests.Response()
        response.status_code, response.raw = 200, io.BytesIO(b'{"amount": 5}')
        response.headers.update(headers)
        with JoinedRehearsal(get_service()), mock.patch("requests.adapters.HTTPAdapter.send", return_value=response):
            open_account(name, "http://127.0.0.1/bonus?key=secret")

    def test_a_caller_commits_only_with_the_receipt(self):
        self.open_account("anna", RECEIPT)
        with self.assertRaisesRegex(Aborted, "^POST /bonus answered 200 without a receipt"):
            self.open_account("ben", {})
        self.assertEqual(Account.objects.get().id, "anna")

    def test_a_caller_inside_atomic_gets_the_remedy(self):
        with transaction.atomic(), self.assertRaisesRegex(NotBegun, "non_atomic_requests"):
            global_transaction()(self.fail)()


class Lenient(MiddlewareMixin):
    def process_view(self, request, *_):
        return HttpResponse("please log in") if request.path == "/private" else None

    def process_exception(self, *_):
        return HttpResponse("sorry")


def stream(_request):
    response = StreamingHttpResponse(Account.objects.create(id=name, balance=0).id for name in "ab")
    response.set_cookie("visit", "1")
    return response


async def create(_request):
    return HttpResponse((await Account.objects.acreate(id="c", balance=0)).id)


@transaction.atomic
def create_twice(_request):
    Account.objects.create(id="a", balance=0)
    with suppress(IntegrityError):
        Account.objects.create(id="a", balance=0)
    return HttpResponse()


@transaction.atomic
def mark_for_rollback(_request):
    Account.objects.create(id="b", balance=0)
    transaction.set_rollback(True)
    return HttpResponse()


urlpatterns = [
    path("twice", create_twice),
    path("marked", mark_for_rollback),
    path("stream", stream),
    path("private", stream),
    path("async", create),
    path("error", lambda _: Account.objects.create(id="a", balance=0).missing),
    path("login", lambda _: HttpResponseRedirect("/")),
]


@override_settings(ROOT_URLCONF=__name__, CONCORDAT_INDEPENDENT=["/{view}"])
@override_settings(MIDDLEWARE=[JOINING, f"{__name__}.Lenient", "concordat_sdk.django.JoinedViewMiddleware"])
class MiddlewareTest(TransactionTestCase):
    def test_streams_and_async_views_run_in_the_part(self):
        with JoinedRehearsal(get_service()) as rehearsal:
            response = self.client.post("/stream", headers=rehearsal.headers)
            self.assertEqual((b"".join(response), response.cookies["visit"].value), (b"ab", "1"))
            async_to_sync(self.async_client.post)("/async", headers=rehearsal.headers)
            self.assertEqual(Account.objects.count(), 0)
            rehearsal.commit()
        self.assertEqual(Account.objects.count(), 3)

    def test_a_success_without_the_work_has_no_receipt(self):
        with JoinedRehearsal(get_service()) as rehearsal:
            for url, status in (("/private", 200), ("/error", 200), ("/login", 302)):
                response = self.client.post(url, headers=rehearsal.headers)
                self.assertEqual((response.status_code, response.get("Concordat-Steps")), (status, None))

    @override_settings(MIDDLEWARE=[f"{__name__}.Lenient", JOINING])
    def test_the_middleware_still_works_as_the_last_entry(self):
        self.assertEqual(apps.check_middleware(), [])
        self.test_a_success_without_the_work_has_no_receipt()

    def test_a_silent_rollback_of_the_outermost_block_fails_the_work(self):
        with JoinedRehearsal(get_service()) as rehearsal:
            for url in ("/twice", "/marked"):
                self.assertContains(self.client.post(url, headers=rehearsal.headers), "set_rollback", status_code=409)
            try:
                raise LookupError
            except LookupError:  # an earlier error does not explain the rollback
                with self.assertRaisesRegex(Aborted, "set_rollback"), global_transaction():
                    mark_for_rollback(None)

    def test_work_goes_on_after_a_caught_error_or_a_nested_rollback(self):
        with JoinedRehearsal(get_service()), global_transaction():
            Account.objects.create(id="a", balance=0)
            with suppress(IntegrityError), transaction.atomic():  # as in get_or_create()
                Account.objects.create(id="a", balance=0)
            with transaction.atomic():
                mark_for_rollback(None)
        self.assertEqual(Account.objects.get().id, "a")

    def test_a_server_without_threads_gets_the_remedy(self):
        with JoinedRehearsal(get_service()) as rehearsal:
            response = self.client.post(
                "/stream", headers=rehearsal.headers, **{"gunicorn.socket": None, "wsgi.multiprocess": False}
            )
        self.assertContains(response, "--threads", status_code=503)

    def test_one_of_the_middlewares_must_be_last(self):
        self.assertEqual(apps.check_middleware(), [])
        with modify_settings(MIDDLEWARE={"append": "django.middleware.gzip.GZipMiddleware"}):
            self.assertEqual([one.id for one in apps.check_middleware()], ["concordat.W003"])
