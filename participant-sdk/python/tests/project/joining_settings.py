"""The project as docs/sdk/joining-python.md sets it up. Its URLs and its callee do not mention the library."""

import os

from settings import *

ROOT_URLCONF = "bank.views"

INSTALLED_APPS = ["concordat_sdk.django", "bank"]
MIDDLEWARE = [
    "concordat_sdk.django.JoiningMiddleware",  # the first entry
    "django.middleware.common.CommonMiddleware",
    "concordat_sdk.django.JoinedViewMiddleware",  # the last entry
]
CONCORDAT = {
    "name": "bank",
    "coordinators": os.environ["CONCORDAT_COORDINATORS"].split(","),
    "url": os.environ.get("SERVICE_URL"),
    "instance_url": os.environ.get("INSTANCE_URL"),
    "secret_file": os.environ.get("CONCORDAT_SECRET_FILE"),
}
CONCORDAT_JOINS = ["POST /accounts/<account_id>/debit"]
