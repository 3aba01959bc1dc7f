"""The calls with which a failback counts and saves a stopped server's diverged transactions.

They are apart from patroni_diverged.py, so that a change of the protocol does not restart the services that import it.
"""

from __future__ import annotations

import fcntl
import json
import os
from abc import abstractmethod
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any

from playbooks.host.backup.restore_types import PostgresCall
from playbooks.host.calls import Channel, Failed, Reply
from playbooks.host.database.patroni_diverged import SaveError, StoppedServer, answer_request
from playbooks.host.paths import DATA, PROGRAMS

BUSY, NOT_SAVED, NO_SPACE = "busy", "not-saved", "no-space"
"""The causes of a failure. The detail of NO_SPACE is the bytes that are needed and those that are free."""


@dataclass(frozen=True)
class Divergence:
    """What a server with the timelines `history` wrote after `fork_lsn`. `path` is its saved copy, if there is one.

    The count is not `exact` if some of that WAL is gone. `tail` identifies the end of the server's WAL.
    """

    history: list[list[int]]
    fork_lsn: str
    wal_bytes: int
    transactions: int
    exact: bool
    tail: dict[str, Any] | None = None
    path: str = ""
    size_bytes: int = 0


@dataclass(frozen=True)
class DivergenceCall(PostgresCall[Reply]):
    """A call that compares with `reference`, the new primary's timelines with the WAL position at which each begins.

    If the controller stops waiting, the call still completes. Later calls fail with BUSY until then.
    """

    reference: list[list[int]]
    is_recovery = True

    def run(self, _: Channel, /) -> Reply:
        os.umask(0o077)
        folder = DATA.parents[1] / "diverged"
        folder.mkdir(exist_ok=True)
        failure, busy = folder / ".failure", Failed("an earlier call is still working", BUSY)
        with (folder / ".lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise busy from None
            if failure.exists():
                text = failure.read_text()
                failure.unlink()
                raise Failed(json.loads(text)["error"] if text else "the disk is full", NOT_SAVED)
            try:
                return self.apply(StoppedServer(PROGRAMS, DATA, lock.fileno()), folder)
            except (SaveError, OSError) as error:
                # Lack of space is detected immediately, and a full disk could not store it.
                if isinstance(error, SaveError) and "needed" in error.facts:
                    raise Failed("{needed} {free}".format_map(error.facts), NO_SPACE) from error
                # The next call reports the failure, because the controller may no longer wait for this one.
                failure.write_text(json.dumps({"error": str(error)}))
                raise busy from error

    @abstractmethod
    def apply(self, server: StoppedServer, folder: Path, /) -> Reply: ...


@dataclass(frozen=True)
class CountDiverged(DivergenceCall[Divergence | None]):
    """Counts the diverged transactions and, with `saves`, copies the data. The reply is None if there is no data."""

    saves: bool = False

    def apply(self, server: StoppedServer, folder: Path, /) -> Divergence | None:
        timelines = [(one, at) for one, at in self.reference]
        found = answer_request(server, "save" if self.saves else "count", timelines, folder)
        known = {one.name: found[one.name] for one in fields(Divergence) if one.name in found}
        return Divergence(**known) if known else None


@dataclass(frozen=True)
class MarkSaved(DivergenceCall[None]):
    """Tells the host's catch-up service that the WAL up to `tails` is saved (patroni_wal.py)."""

    tails: list[dict[str, Any]]

    def apply(self, server: StoppedServer, folder: Path, /) -> None:
        (folder / ".saved").write_text(json.dumps({"reference": self.reference, "tails": self.tails}))
        server.run("sync", folder / ".saved", folder)
