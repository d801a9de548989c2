"""All seeded bugs, in the order of their numbers."""

from __future__ import annotations

from catalogue_core import CORE
from catalogue_cuts import CUTS
from catalogue_database import DATABASE
from catalogue_histories import HISTORIES
from catalogue_locks import LOCKS
from catalogue_log import LOG
from catalogue_parts import OPEN_PARTS
from catalogue_places import HOT_ROWS
from catalogue_sagas import SAGAS
from catalogue_sdk import SDK
from mutant import Mutant

MUTANTS: list[Mutant] = [*CORE, *SAGAS, *LOCKS, *LOG, *SDK, *DATABASE, *CUTS, *HISTORIES, *HOT_ROWS, *OPEN_PARTS]
