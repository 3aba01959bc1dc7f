"""Break-glass resume: continues a run from a single etcd member's data when etcd has lost quorum.

Two people must sign for it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import Protocol

from dr_drills.evidence.journal.clock import Clock
from dr_drills.evidence.journal.elsewhere import HEADS, Met, open_heads
from dr_drills.evidence.journal.event import JSON, Event, EventKind, canonical
from dr_drills.evidence.journal.file import Journal, for_resuming, settle
from dr_drills.evidence.journal.joining import Joined, join
from dr_drills.evidence.journal.local import JOURNAL, FileStore
from dr_drills.evidence.journal.quorum import Quorum, Row
from dr_drills.evidence.journal.relay import Reach
from dr_drills.evidence.journal.shared import LOCK, events_under, lines_in, sound
from govcloud.errors import GateRefused
from govcloud.parallel import NoAnswer
from govcloud.text import Text

SIGNATURES = 2


class Signed(Protocol):
    """A verified signature: the signer, the signing key and the signed digest in hexadecimal."""

    @property
    def who(self) -> str: ...
    @property
    def key(self) -> str: ...
    @property
    def digest(self) -> str: ...


@dataclass(frozen=True)
class Seen:
    """A run's events as one etcd member has them; `revision` is that member's latest revision."""

    address: str
    revision: int
    events: tuple[Event, ...]


def last_seen(quorum: Quorum, run: str) -> Seen:
    """Read a run from the most up-to-date reachable etcd member, without needing quorum. Raises NoAnswer."""
    found = [
        Seen(address, revision, sound(lines_in(rows), f"{address}:{events_under(run)}"))
        for address, revision, rows in _remembered(quorum, events_under(run))
    ]
    if not found:
        what = Text(
            f"no member of etcd cluster {quorum.name} is reachable", f"etcd 集群 {quorum.name} 的所有成员均不可达"
        )
        raise NoAnswer(what, code="journal-etcd-unavailable")
    return max(found, key=lambda seen: seen.revision)


def open_runs(quorum: Quorum) -> tuple[str, ...]:
    """Return the unfinished runs known to any reachable etcd member; empty if no member is reachable."""
    return tuple(dict.fromkeys(run for _, _, heads in _remembered(quorum, HEADS) for run in open_heads(heads)))


def _remembered(quorum: Quorum, prefix: str) -> Iterator[tuple[str, int, tuple[Row, ...]]]:
    """Yield each reachable member's address, revision and local key-value pairs under a prefix."""
    for address in quorum.addresses:
        with suppress(NoAnswer):
            yield address, *quorum.remembered(address, prefix)


def digest_to_sign(run: str, last: Event | None) -> str:
    """Return the digest that two people sign to let this run continue from this event without the shared etcd."""
    return sha256(canonical({"break-glass": run, "after": last.digest if last else ""})).hexdigest()


def break_glass(
    folder: Path, quorum: Quorum, signed: Sequence[Signed], facts: Mapping[str, JSON], clock: Clock | None = None
) -> Journal:
    """Open a local journal from the newest events that an etcd member has, or from the local file if that is longer.

    The journal is local only: nothing is replicated to etcd until the run is resumed with quorum restored.

    Raises:
        GateRefused: etcd has quorum, the run is unknown, or fewer than two people signed `digest_to_sign`.
        NoAnswer: no etcd member is reachable.
        InputInvalid: the stored journal is corrupt or was modified.
    """
    run = folder.name
    _refuse_majority(quorum)
    seen = last_seen(quorum, run)
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    store = FileStore(folder, f"drill {run}")
    try:
        here, torn = for_resuming(folder) if (folder / JOURNAL).is_file() else ((), b"")
        joined = join(here, seen.events)
        names = _signers(run, joined, signed, quorum.name)
        aside = settle(store, joined, here, torn=bool(torn))
    except BaseException:
        store.close()
        raise
    journal = Journal(store, Met(None, joined, 0, Reach.AWAY), clock or Clock())
    told = {"store": quorum.name, "member": seen.address, "revision": seen.revision, "seen": len(seen.events)}
    journal.append(EventKind.BREAK_GLASS, "", **told, signed=list(names), digest=digest_to_sign(run, joined.last))
    journal.tell_resumed(joined.aside, torn, {**aside, **facts})
    return journal


def _refuse_majority(quorum: Quorum) -> None:
    try:
        quorum.row(LOCK)
    except NoAnswer:
        return
    raise GateRefused(
        Text("etcd has quorum, so --break-glass is not needed", "etcd 仍有多数派，无需应急接管"),
        code="break-glass-unnecessary",
        where=quorum.name,
        fix=Text("run `govcloud drill resume` without --break-glass", "请用 govcloud drill resume，不带 --break-glass"),
    )


def _signers(run: str, joined: Joined, signed: Sequence[Signed], where: str) -> tuple[str, ...]:
    if joined.last is None:
        what = Text(
            f"run {run} was not found locally or on any reachable etcd member",
            f"本地和可达的 etcd 成员上均没有演练 {run} 的记录",
        )
        raise GateRefused(what, code="break-glass-run-unknown", where=where)
    digest = digest_to_sign(run, joined.last)
    true = [one for one in signed if one.digest == digest and one.who]
    names = tuple(dict.fromkeys(one.who for one in true))
    if min(len(names), len({one.key for one in true})) < SIGNATURES:
        have = ", ".join(names) or "-"
        raise GateRefused(
            Text(
                f"two people must sign to continue without etcd quorum; signed so far: {have}",
                f"etcd 失去多数派时须两人签署才能继续；已签署：{have}",
            ),
            code="break-glass-signatures-missing",
            where=f"{run} {joined.last.seq}",
            fix=Text(
                f"fence the active sites, then have each person sign {digest}",
                f"确认生产中心已隔离后，各自签署 {digest}",
            ),
        )
    return names
