from django.db import transaction
from django.db.models import F
from django.http import JsonResponse
from django.urls import path

from bank.models import Account


@transaction.atomic
def debit(_request, account_id):
    Account.objects.filter(id=account_id).update(balance=F("balance") - 10)
    return JsonResponse({"balance": Account.objects.get(id=account_id).balance})


urlpatterns = [path("accounts/<account_id>/debit", debit)]
