"""The Django app, and its system checks."""

from __future__ import annotations

import difflib
import logging
from collections.abc import Sequence
from typing import Any

from django.apps import AppConfig  # type: ignore[import-untyped]
from django.conf import settings  # type: ignore[import-untyped]
from django.core import checks  # type: ignore[import-untyped]
from django.core.exceptions import ImproperlyConfigured  # type: ignore[import-untyped]
from django.db import connections  # type: ignore[import-untyped]
from django.db.models import signals  # type: ignore[import-untyped]

from concordat_sdk._internal.adapters.django_bystanders import outside_aliases
from concordat_sdk._internal.participants import Participants
from concordat_sdk.django import schema
from concordat_sdk.django.store import DjangoStore
from concordat_sdk.options import Options

_ENDPOINTS = ("JOINS", "INDEPENDENT", "ISOLATION", "REQUIRED")
_SETTINGS = ("SERVICE", "OUTSIDE_DATABASES", *_ENDPOINTS)  # each follows CONCORDAT_


class ConcordatConfig(AppConfig):  # type: ignore[misc]
    """Lets `migrate` install and upgrade Concordat's tables.

    It does so in each database that the routers allow for the app `concordat`, and never drops them. Meanwhile it ends
    the branches of dead processes. While services run, migrate with `PGOPTIONS="-c lock_timeout=2s"`.
    """

    name = "concordat_sdk.django"
    label = schema.LABEL
    verbose_name = "Concordat"

    def ready(self) -> None:
        """Registers the checks, and the receivers for `migrate`."""
        if not set(outside_aliases()) <= set(connections):
            raise ImproperlyConfigured("CONCORDAT_OUTSIDE_DATABASES must be a list of aliases in DATABASES")
        _warn_of_misspellings()
        checks.register(check_settings)
        checks.register(check_middleware)
        checks.register(check_databases, checks.Tags.database)
        signals.pre_migrate.connect(schema.before_migrate, sender=self)
        signals.post_migrate.connect(schema.after_migrate, sender=self)


def _warn_of_misspellings() -> None:
    """Logs instead of adding a system check, because gunicorn and uvicorn run no checks."""
    unset = {name: f"CONCORDAT_{name}" for name in _SETTINGS if not hasattr(settings, f"CONCORDAT_{name}")}
    if not hasattr(settings, "CONCORDAT_SERVICE"):  # a project's own service may read settings of any name
        given = {"strict", *(getattr(settings, "CONCORDAT", None) or ())}
        unset |= {name.upper(): f"CONCORDAT[{name!r}]" for name in Options.__annotations__ if name not in given}
    for setting in dir(settings):
        prefix, _, name = setting.partition("_")
        if prefix == "CONCORDAT" and (similar := difflib.get_close_matches(name, unset, cutoff=0.85)):
            text = "the library ignores the setting %s: did you mean %s?"
            logging.getLogger("concordat").warning(text, setting, unset[similar[0]])


def check_settings(**_: Any) -> list[Any]:
    """Warns if no database can take part in transactions."""
    aliases = [alias for alias in connections if schema.has_tables(alias)] or ["default"]
    problems = [DjangoStore(alias).configuration_problem() for alias in aliases]
    return [checks.Warning(problem, id="concordat.W001") for problem in problems] if all(problems) else []


def check_middleware(**_: Any) -> list[Any]:
    """Warns if endpoints are listed, but the middleware is missing or cannot see whether the view runs."""
    has_endpoints = any(getattr(settings, f"CONCORDAT_{name}", None) for name in _ENDPOINTS)
    names = [entry.rpartition(".")[2] for entry in settings.MIDDLEWARE]
    if not has_endpoints or (
        "JoiningMiddleware" in names and names[-1] in ("JoiningMiddleware", "JoinedViewMiddleware")
    ):
        return []
    text = (
        "endpoints that join need concordat_sdk.django.JoiningMiddleware in MIDDLEWARE, and JoinedViewMiddleware last"
    )
    return [checks.Warning(text, id="concordat.W003")]


def check_databases(databases: Sequence[str] | None = None, **_: Any) -> list[Any]:
    """Warns about the server, the role and the isolation level of each database that has the functions."""
    given = getattr(settings, "CONCORDAT", {})
    options = {name: given[name] for name in ("prepared_transactions", "ignored_tables") if name in given}
    problems = {
        alias: Participants(DjangoStore(alias), max_prepares=1, **options).problem()
        for alias in databases or ()
        if schema.has_tables(alias) and schema.is_installed(alias)
    }
    return [checks.Warning(text, obj=alias, id="concordat.W002") for alias, text in problems.items() if text]
