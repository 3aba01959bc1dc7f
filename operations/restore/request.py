"""What a restore is asked for, and what each database engine answers after comparing."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path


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

    def list_put_back_options(self) -> list[str]:
        """Return the options that repeat this restore. An approval cannot be used twice."""
        selection = {"--database": self.database, "--table": self.table, "--path": self.path}
        return [
            *(word for pair in selection.items() if pair[1] for word in pair),
            "--at",
            self.at.isoformat(),
            "--put-back",
        ]


@dataclass(frozen=True)
class ComparedDatabase:
    """A restored copy: the hash of the changes that make the live data match it, and the call that makes them.

    The optional argument of `put_back` is called before a live database is replaced, as late as the engine allows.
    """

    digest: str | None
    put_back: Callable[..., None]
