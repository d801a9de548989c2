"""The Django app, and its system checks."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from django.apps import AppConfig  # type: ignore[import-untyped]
from django.conf import settings  # type: ignore[import-untyped]
from django.core import checks  # type: ignore[import-untyped]
from django.db import connections  # type: ignore[import-untyped]
from django.db.models import signals  # type: ignore[import-untyped]

from concordat_sdk.django import schema
from concordat_sdk.django.store import DjangoStore
from concordat_sdk.participants import Participants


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
        checks.register(check_settings)
        checks.register(check_middleware)
        checks.register(check_databases, checks.Tags.database)
        signals.pre_migrate.connect(schema.before_migrate, sender=self)
        signals.post_migrate.connect(schema.after_migrate, sender=self)


def check_settings(**_: Any) -> list[Any]:
    """Warns if no database can take part in transactions."""
    aliases = [alias for alias in connections if schema.has_tables(alias)] or ["default"]
    problems = [DjangoStore(alias).configuration_problem() for alias in aliases]
    return [checks.Warning(problem, id="concordat.W001") for problem in problems] if all(problems) else []


def check_middleware(**_: Any) -> list[Any]:
    """Warns if endpoints are listed, but the middleware is missing or cannot see whether the view runs."""
    has_endpoints = any(getattr(settings, f"CONCORDAT_{name}", None) for name in ("JOINS", "INDEPENDENT", "ISOLATION"))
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
