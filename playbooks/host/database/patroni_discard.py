"""Saves the commits that a rewind would discard if they may have been acknowledged, and reports on that as metrics."""

from __future__ import annotations

import fcntl
import json
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from playbooks.host.database.patroni_diverged import (
    MANIFEST,
    SaveError,
    StoppedServer,
    answer_request,
    fingerprint_wal,
    measure_space,
)
from playbooks.host.database.patroni_rest import PatroniNode, Refused, is_healthy
from playbooks.host.database.patroni_wal import (
    ALONE_FOLDER,
    LOSSLESS_FOLDER,
    SAVED_MARKER,
    WalHistory,
    are_writes_saved,
)
from playbooks.host.files import replace_file, replace_text, set_marker
from playbooks.host.metrics import format_sample
from playbooks.host.paths import DATA, METRICS_FOLDER, PROGRAMS
from playbooks.host.systemd import systemctl
from playbooks.host.wal_names import SEGMENT_BYTES, parse_forks, parse_lsn

FOLDER = SAVED_MARKER.parent
REFUSED_MARKER = FOLDER / ".refused"
REFUSED_FALLBACK = Path("/run/patroni/rewind-refused")
"""Takes the place of REFUSED_MARKER when the volume is too full to hold it."""
METRICS = METRICS_FOLDER / "govcloud_diverged.prom"
RETRY_SECONDS = 600
SOURCE_STATE = """SELECT system_identifier, timeline_id, pg_current_wal_flush_lsn()::text
FROM pg_control_system(), pg_control_checkpoint()"""
Query = Callable[[str], str]
"""Runs SQL on the server that this one will follow. Raises Refused."""


def query_source(conninfo: str, text: str) -> str:
    argv = [str(PROGRAMS / "psql"), "-qAtXw", "-d", conninfo, "-c", text]
    try:
        return subprocess.run(argv, capture_output=True, text=True, timeout=60, check=True).stdout.strip()
    except (subprocess.CalledProcessError, subprocess.TimeoutExpired) as error:
        raise Refused(f"cannot read the new primary's timeline history: {error.stderr or 'timeout'!s}") from None


def read_source_history(query: Query) -> WalHistory:
    """Return the source's history as pg_rewind will see it."""
    system, timeline, end = query(SOURCE_STATE).split("|")
    read = f"SELECT encode(pg_read_binary_file('pg_wal/{int(timeline):08X}.history'), 'escape')"
    return WalHistory(system, int(timeline), parse_lsn(end), parse_forks(query(read)) if timeline != "1" else {})


def is_tail_unacknowledged(local: WalHistory, source: WalHistory, query: Query) -> bool:
    """Return whether it is certain that no commit that this server has beyond the fork was acknowledged.

    That is so if the timeline ended with the promotion of a synchronous standby, which never confirmed those commits.
    """
    own, theirs = local.list_timelines(), source.list_timelines()
    if local.system != source.system or len(theirs) <= len(own) or theirs[: len(own)] != own:
        return False
    # The standby may have been promoted on an outdated sync key, after etcd was rebuilt from a single member.
    if (DATA.parent / ALONE_FOLDER / str(local.timeline)).exists():
        return False
    return str(theirs[len(own)][0]) in query(f"SELECT pg_ls_dir('{LOSSLESS_FOLDER}', true, false)").split()


def has_other_wal(local: WalHistory, source: WalHistory, query: Query) -> bool:
    """Return whether the two servers have different WAL where their histories say that they have the same.

    That is so if one of them was reverted and resumed on its old timeline. It cannot be seen once either has recycled
    the last shared segment.
    """
    end = local.find_shared_end(source)
    segment = (end - 1) // SEGMENT_BYTES
    if not end or not (file := DATA / "pg_wal" / local.file(segment)).exists():
        return False
    own = fingerprint_wal(file, end, SEGMENT_BYTES)
    return _hash_wal(source.file(segment), own["length"], query) not in {"", own["sha256"]}


def save_before_reseed(query: Query) -> None:
    """Return once this stopped server's data can be deleted without losing an acknowledged write. Raises Refused."""
    save_before_rewind(query, is_reseed=True)


def save_before_rewind(query: Query, *, is_reseed: bool = False) -> bool:
    """Return once this stopped server's data can be replaced without losing an acknowledged write. Raises Refused.

    The result says whether pg_rewind can do that. It takes the fork from the histories, so it cannot if they are wrong.
    """
    source = read_source_history(query)
    clear_refusal()
    try:
        FOLDER.mkdir(mode=0o700, exist_ok=True)
        with (FOLDER / ".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            server = StoppedServer(PROGRAMS, DATA, lock.fileno())
            local = _read_stopped_history(server)
            if has_other_wal(local, source, query) or (is_reseed and local.system != source.system):
                # A history without ancestors makes all WAL count, because the true fork is unknown.
                _save_copy(server, [(source.timeline, 0)])
                return False
            is_standby = server.read_control()["Database cluster state"] == "shut down in recovery"
            is_behind = is_reseed and is_standby and source.contains(local)
            if not (is_behind or is_tail_unacknowledged(local, source, query) or are_writes_saved(local, source)):
                _save_commits(server, source, query)
            return True
    except (SaveError, OSError) as error:
        facts = error.facts if isinstance(error, SaveError) else {"error": str(error)}
        record_refusal(facts)
        raise Refused(f"not rewound, because the commits that the primary lacks cannot be saved: {facts}") from error


def _read_stopped_history(server: StoppedServer) -> WalHistory:
    control = server.read_control()
    timelines, starts = zip(*server.read_history(control), strict=True)
    forks = dict(zip(timelines, starts[1:], strict=False))
    return WalHistory(control["Database system identifier"], timelines[-1], server.get_applied_lsn(control), forks)


def _has_same_wal(tail: dict[str, Any], query: Query) -> bool:
    """Return whether the source has this end of WAL, as when a standby caught up after Patroni chose to rewind it.

    Equal histories do not prove that, because two servers can be promoted at the same position.
    """
    return bool(_hash_wal(tail["file"], tail["length"], query) == tail["sha256"])


def _hash_wal(file: str, length: int, query: Query) -> str:
    """Return the checksum of the beginning of one of the source's WAL files; empty if it has no such file."""
    return query(f"SELECT encode(sha256(pg_read_binary_file('pg_wal/{file}', 0, {length}, true)), 'hex')")


def _save_copy(server: StoppedServer, reference: list[tuple[int, int]]) -> None:
    saved = answer_request(server, "save", reference, FOLDER)
    set_marker(Path(saved["path"], "automatic"), exists=True)
    print(f"saved {saved['transactions']} transactions that the primary may lack in {saved['path']}")


def _save_commits(server: StoppedServer, source: WalHistory, query: Query) -> None:
    reference = [(timeline, start) for timeline, start in source.list_timelines()]
    counted = answer_request(server, "count", reference, FOLDER)
    if list(map(tuple, counted["history"])) == reference and counted["tail"] and _has_same_wal(counted["tail"], query):
        return
    if counted["transactions"] or not counted["exact"]:
        _save_copy(server, reference)
    if counted["tail"]:  # This permits a re-seed if the rewind fails.
        replace_file(SAVED_MARKER, json.dumps({"reference": reference, "tails": [counted["tail"]]}), 0o600)


def record_refusal(facts: dict[str, Any]) -> None:
    clear_refusal()
    for marker in (REFUSED_FALLBACK, REFUSED_MARKER):
        with suppress(OSError), marker.open("x") as file:
            json.dump(facts, file)


def clear_refusal() -> None:
    for marker in (REFUSED_FALLBACK, REFUSED_MARKER):
        with suppress(OSError):
            marker.unlink()


def read_refusal() -> dict[str, Any]:
    """Return why this server's data may not be replaced, with the refusal's `age` in seconds; {} if they may."""
    for marker in (REFUSED_FALLBACK, REFUSED_MARKER):
        with suppress(OSError, ValueError):
            return {**json.loads(marker.read_text()), "age": time.time() - marker.stat().st_mtime}
    return {}


def retry_refused_rewind(node: PatroniNode, *, is_waiting: bool) -> None:
    """Restart Patroni, which tries a rewind only once, if a refused one may succeed now. Raises Refused if it did.

    `is_waiting` says whether this host is a standby that does not stream.
    """
    refusal = read_refusal()
    has_space = "needed" in refusal and shutil.disk_usage(FOLDER).free >= refusal["needed"]
    if not is_waiting:
        if is_healthy(node.status()):
            clear_refusal()
    elif has_space or refusal.get("age", 0) > RETRY_SECONDS:
        clear_refusal()
        systemctl("try-restart", "patroni")
        raise Refused("the refused rewind is being tried again")


def list_metrics() -> Iterator[str]:
    for copy in sorted(marker.parent for marker in FOLDER.glob(f"timeline-*/{MANIFEST}")):
        if not (copy / "reviewed").exists():
            count = int(json.loads((copy / MANIFEST).read_text())["transactions"])
            yield format_sample("govcloud_diverged_transactions", count, path=copy)
    if refusal := read_refusal():
        yield format_sample("govcloud_rewind_refused", 1, reason="no-space" if "needed" in refusal else "save-failed")


def list_space_metrics() -> Iterator[str]:
    with suppress(SaveError):  # There is no data directory.
        needed, free = measure_space(DATA, FOLDER)
        yield format_sample("govcloud_diverged_space_needed_bytes", needed)
        yield format_sample("govcloud_diverged_space_free_bytes", free)


def publish_metrics() -> None:
    with suppress(OSError):  # The previous metrics stay if the volume cannot be read.
        replace_text(METRICS, "".join([*list_metrics(), *list_space_metrics()]))
