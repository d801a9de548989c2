"""Concordat for Django: a store, the views, the middleware, and an app that installs the tables.

Add "concordat_sdk.django" to INSTALLED_APPS.
"""

from concordat_sdk.django.client import release_connection
from concordat_sdk.django.middleware import BranchesMiddleware, JoinedViewMiddleware, JoiningMiddleware
from concordat_sdk.django.service import get_service, global_transaction
from concordat_sdk.django.store import DjangoStore
from concordat_sdk.django.views import readiness_view, view

__all__ = [
    "BranchesMiddleware",
    "DjangoStore",
    "JoinedViewMiddleware",
    "JoiningMiddleware",
    "get_service",
    "global_transaction",
    "readiness_view",
    "release_connection",
    "view",
]
