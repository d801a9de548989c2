import requests
from concordat_sdk.django import global_transaction
from concordat_sdk.requests import instrument

from bank.models import Account

http = instrument(requests.Session())


def open_account(name, bonus_url):
    with global_transaction():
        response = http.post(bonus_url, json={"customer": name}, timeout=15)
        response.raise_for_status()
        return Account.objects.create(id=name, balance=response.json()["amount"])
