"""What a restore is asked for, and what each database engine answers after comparing."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from operations.restore.service import RestoreService


@dataclass(frozen=True)
class RestoreRequest:
    """What to restore, and as of when. If `database` and `table` are empty, the whole cluster is restored.

    `path` selects files of an application, and `beside` copies its earlier files to a new directory.
    """

    at: datetime
    database: str = ""
    table: str = ""
    put_back: bool = False
    keep: bool = False
    approval: Path | None = None
    path: str = ""
    beside: bool = False


@dataclass(frozen=True)
class ComparedDatabase:
    """A restored copy: the hash of the changes that make the live data match it, and the call that makes them."""

    digest: str | None
    put_back: Callable[[], None]


def build_no_primary_error(service: RestoreService) -> OutsideFailed:
    fix = Text(
        f"run `govcloud recover {service.path}`; if all members are lost: govcloud restore {service.path} --rebuild",
        f"govcloud recover {service.path}；若所有节点均已丢失：govcloud restore {service.path} --rebuild",
    )
    return OutsideFailed(
        Text("no primary is reachable", "没有可达的主库"), code="primary-unreachable", where=service.name, fix=fix
    )
