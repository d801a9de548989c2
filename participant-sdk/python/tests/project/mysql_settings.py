"""The same project on MySQL, as docs/sdk/python.md describes it."""

import os

from settings import *

DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.mysql",
        "HOST": os.environ["MYSQL_HOST"],
        "PORT": os.environ["MYSQL_TCP_PORT"],
        "USER": "shop",
        "PASSWORD": os.environ["MYSQL_PWD"],
        "NAME": "stock",
        "CONN_MAX_AGE": 600,
        "CONN_HEALTH_CHECKS": True,
        "OPTIONS": {"charset": "utf8mb4", "init_command": "SET innodb_lock_wait_timeout = 5"},
    }
}
