"""Places an order as a saga: python checkout_saga.py XID SKU QUANTITY"""

import os
import sys

from concordat_sdk import SAME_PAYLOAD, Aborted, Client, Saga

transactions = Client(os.environ["CONCORDAT_COORDINATORS"].split(","))
xid, sku, quantity = sys.argv[1], sys.argv[2], int(sys.argv[3])


def checkout(saga: Saga) -> None:
    saga.step("orders", {"order": xid, "quantity": quantity}, compensation=SAME_PAYLOAD)
    saga.step("inventory", {"sku": sku, "quantity": quantity}, compensation=SAME_PAYLOAD)


try:
    transactions.saga(xid, checkout, timeout=300)
    print("committed")
except Aborted as error:
    sys.exit(f"aborted: {error}")
