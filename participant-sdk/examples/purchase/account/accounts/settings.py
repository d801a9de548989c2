"""The only file of this service that knows of Concordat."""

import os

ALLOWED_HOSTS = ["127.0.0.1"]
ROOT_URLCONF = "accounts.urls"
DATABASES = {
    "default": {  # psycopg also reads PGHOST, PGPORT and PGUSER
        "ENGINE": "django.db.backends.postgresql",
        "NAME": os.environ["PGDATABASE"],
        "OPTIONS": {"pool": {"min_size": 2, "max_size": 10}},
    }
}

INSTALLED_APPS = ["concordat_sdk.django", "accounts"]
MIDDLEWARE = ["concordat_sdk.django.JoiningMiddleware"]
CONCORDAT = {
    "name": "account",
    "url": f"http://127.0.0.1:{os.environ.get('PORT', '8083')}",
    "coordinators": os.environ["CONCORDAT_COORDINATORS"].split(","),
    "token": os.environ.get("CONCORDAT_TOKEN"),
    "secret_file": os.environ.get("CONCORDAT_SECRET_FILE"),
    "batches": True,
}
CONCORDAT_REQUIRED = ["POST /accounts/<customer>/debit/<int:amount>"]
