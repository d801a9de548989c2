"""The Django project of docs/sdk/python.md."""

import os

SECRET_KEY = "only for tests"
ALLOWED_HOSTS = ["127.0.0.1"]
ROOT_URLCONF = "urls"

INSTALLED_APPS = ["concordat_sdk.django", "bank"]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": os.environ["PGDATABASE"],
        "OPTIONS": {"pool": {"min_size": 2, "max_size": 10, "timeout": 5}},
    }
}
CONCORDAT = {
    "coordinators": os.environ["CONCORDAT_COORDINATORS"].split(","),
    "url": os.environ.get("SERVICE_URL"),
    "secret_file": os.environ.get("CONCORDAT_SECRET_FILE"),
    "batches": True,
}
