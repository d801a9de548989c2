from dataclasses import dataclass
from decimal import Decimal

from concordat_sdk import Client, Participants, Refused
from concordat_sdk.django import DjangoStore, release_connection
from django.conf import settings
from django.db import transaction

from bank.models import Account
from bank.notifications import notify

service = Participants(DjangoStore(), **settings.CONCORDAT)
client = Client(settings.CONCORDAT["coordinators"], reserve_retry_xids=True)


@dataclass
class Posting:
    account: str
    amount: Decimal


@service.on("bank")
def book(_connection, posting: Posting):
    account = Account.objects.select_for_update().get(id=posting.account)
    account.balance += posting.amount
    if account.balance < 0:
        raise Refused("insufficient funds")
    account.save()
    transaction.on_commit(lambda: notify(account.id))


def transfer(xid, source, target, amount):
    branches = [
        {"participant": "bank", "payload": Posting(source, -amount)},
        {"participant": "other-bank", "payload": Posting(target, amount)},
    ]
    release_connection()  # returns this thread's connection to the pool, because the branch needs one
    return client.submit(xid, branches=branches, conflict_retries=3)
