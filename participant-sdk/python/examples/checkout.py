"""Starts a transaction: python checkout.py XID SKU QUANTITY"""

import os
import sys

from concordat_sdk import Aborted, Client, OutcomeUnknown

transactions = Client(os.environ["CONCORDAT_COORDINATORS"].split(","))
xid, sku, quantity = sys.argv[1], sys.argv[2], int(sys.argv[3])
try:
    transactions.submit(
        xid,
        branches=[
            {"participant": "orders", "payload": {"order": xid, "quantity": quantity}},
            {"participant": "inventory", "payload": {"sku": sku, "quantity": quantity}},
        ],
    )
    print("committed")
except Aborted as error:
    sys.exit(f"aborted: {error}")
except OutcomeUnknown as error:  # the same call may be made again
    print(f"unknown: {error}")
    sys.exit(2)
