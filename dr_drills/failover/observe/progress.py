"""Detects whether database servers are making progress, so that a wait fails on a stall and not after a fixed time."""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from math import inf
from threading import Thread
from typing import Any

from dr_drills.failover.observe.nodes import CAUGHT_UP_LAG_BYTES
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text, join_texts
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from health.probes.patroni import PORT, parse_patroni_status
from inventories.fleet import Host
from playbooks.controller.connections import HostConnections
from playbooks.host.database.patroni_activity import Activity, ListActivities

SAMPLE_INTERVAL_S = 2.0
RESPONSE_TIMEOUT_S = 4.0
"""Timeout for a host to report its progress. It is long because a host that is copying or replaying responds slowly."""
REPORT_INTERVAL_S = 10.0
MIN_BYTES = 256 << 10
"""The least I/O per sample that counts as progress. A process that only polls for a missing file reads less."""
MAX_RESTARTS = 3
"""How often work such as pg_rewind may restart and still count as progress. More restarts mean a crash loop."""
ACTIVITIES = {
    "rewind": Text("pg_rewind", "pg_rewind 回退"),
    "base-backup": Text("base backup", "基础备份"),
    "recovery": Text("WAL recovery", "WAL 恢复"),
    "checkpoint": Text("checkpoint", "检查点"),
    "wal-scan": Text("reading WAL", "读取 WAL"),
    "copy": Text("copying data", "复制数据"),
    "verify": Text("verifying data", "校验数据"),
    "archive": Text("archiving WAL", "归档 WAL"),
    "flush": Text("flushing to disk", "写入磁盘"),
}


@dataclass(frozen=True)
class ReplayStatus:
    """The WAL replay of a standby: its position, and the bytes by which it trails the most advanced server."""

    position: int
    lag: int
    paused: bool = False

    def describe(self, host: str) -> Text:
        size = format_bytes(self.lag)
        if self.paused:
            return Text(
                f"WAL replay is paused on {host}, {size} behind; run SELECT pg_wal_replay_resume() there",
                f"{host} 的 WAL 回放已暂停，落后 {size}；请在该主机执行 SELECT pg_wal_replay_resume()",
            )
        return Text(f"{host} is {size} behind in WAL replay", f"{host} 的 WAL 回放落后 {size}")


@dataclass(frozen=True)
class ProgressSample:
    """One progress measurement, by host: each standby's WAL replay, and long-running work such as pg_rewind."""

    replays: Mapping[str, ReplayStatus] = field(default_factory=dict)
    activities: Mapping[str, Sequence[Activity]] = field(default_factory=dict)


def format_bytes(count: int) -> str:
    """Return a size in the largest binary unit in which it is at least 1."""
    for unit, shift in (("GB", 30), ("MB", 20), ("kB", 10)):
        if count >> shift:
            return f"{count / (1 << shift):.1f} {unit}"
    return f"{count} B"


def read_replays(client: ProbeClient, servers: Sequence[Host]) -> dict[str, ReplayStatus]:
    """Return the WAL replay position and lag of each standby that responds, by host name."""
    answers = call_parallel(
        {server.name: partial(_read_status, client, server) for server in servers}, RESPONSE_TIMEOUT_S
    )
    documents = {host: answer for host, answer in answers.items() if not isinstance(answer, Unknown)}
    readings = {host: parse_patroni_status(document, datetime.now(UTC)) for host, document in documents.items()}
    written = [reading.written for reading in readings.values() if reading.written]
    newest = max(
        written or [max(reading.received or 0, reading.replayed or 0) for reading in readings.values()], default=0
    )
    return {
        host: ReplayStatus(
            reading.replayed, max(0, newest - reading.replayed), bool(documents[host]["xlog"].get("paused"))
        )
        for host, reading in readings.items()
        if reading.replayed is not None
    }


def _read_status(client: ProbeClient, server: Host) -> dict[str, Any]:
    return dict(client.get(f"https://{server.address}:{PORT}/patroni").parse_json())


def sample_progress(
    client: ProbeClient, hosts: HostConnections | None, servers: Sequence[Host], watched: Sequence[Host]
) -> ProgressSample:
    """Measure WAL replay and long-running work on the `watched` servers. All `servers` are read to compute lag."""
    names = [server.name for server in watched]
    probes: dict[str, Callable[[], Any]] = {"": partial(read_replays, client, servers)}
    if hosts is not None:
        probes |= {host: partial(hosts.call, host, ListActivities(), RESPONSE_TIMEOUT_S) for host in names}
    answers = {
        key: answer
        for key, answer in call_parallel(probes, RESPONSE_TIMEOUT_S + 1).items()
        if not isinstance(answer, Unknown)
    }
    replays = {host: replay for host, replay in answers.pop("", {}).items() if host in names}
    return ProgressSample(replays, answers)


class ProgressWatch:
    """Tracks whether database servers make progress while a step waits, and reports that progress through `note`.

    Samples are taken in the background and only once the wait has lasted a while, so a fast step is not delayed.
    """

    def __init__(
        self, sample: Callable[[], ProgressSample] = ProgressSample, note: Callable[[Text], None] = lambda _: None
    ) -> None:
        self._sample, self._note = sample, note
        self._last = ProgressSample()
        self._lowest_lag: dict[str, int] = {}
        self._pids: dict[tuple[str, str], set[int]] = {}
        self._advances, self._polled = 0, 0
        self._due_s, self._reported_s = time.monotonic() + SAMPLE_INTERVAL_S / 2, -inf
        self._sampler: Thread | None = None

    def has_advanced(self) -> bool:
        """Return whether any watched server has made progress since the last call. Never blocks."""
        if time.monotonic() >= self._due_s and not (self._sampler and self._sampler.is_alive()):
            self._due_s = time.monotonic() + SAMPLE_INTERVAL_S
            self._sampler = Thread(target=lambda: self.record(self._sample()), daemon=True)
            self._sampler.start()
        before, self._polled = self._polled, self._advances
        return self._polled > before

    def record(self, sample: ProgressSample) -> None:
        """Compare a progress sample with the previous sample, and count and report any progress between them."""
        advancing = [*self._compare_replays(sample), *self._compare_activities(sample)]
        # A host that missed this sample is compared with its last answer next time.
        self._last = ProgressSample(sample.replays, {**self._last.activities, **sample.activities})
        if advancing:
            self._advances += 1
            if time.monotonic() >= self._reported_s + REPORT_INTERVAL_S:
                self._reported_s, text = time.monotonic(), join_texts(*advancing)
                self._note(Text(f"in progress: {text.en}", f"进行中：{text.zh}"))

    @property
    def is_paused(self) -> bool:
        """Whether a watched standby's replay is paused, in which case waiting does not help."""
        return any(replay.paused for replay in self._last.replays.values())

    def describe_stall(self) -> Text:
        """Return a message that names the standbys whose replay is paused or far behind; empty if there are none."""
        replays = self._last.replays.items()
        descriptions = [
            replay.describe(host) for host, replay in replays if replay.paused or replay.lag > CAUGHT_UP_LAG_BYTES
        ]
        return join_texts(*descriptions)

    def _compare_replays(self, sample: ProgressSample) -> Iterator[Text]:
        """Yield a message for each standby whose lag is shrinking. A constant lag does not count as progress."""
        for host, now in sample.replays.items():
            before, lowest = self._last.replays.get(host), self._lowest_lag.get(host, now.lag)
            self._lowest_lag[host] = min(lowest, now.lag)
            if before is None or now.position <= before.position:
                continue
            if now.lag < lowest or CAUGHT_UP_LAG_BYTES < now.lag < before.lag:
                yield now.describe(host)

    def _compare_activities(self, sample: ProgressSample) -> Iterator[Text]:
        for host, processes in sample.activities.items():
            earlier = {one.pid: one for one in self._last.activities.get(host, ())}
            for now in processes:
                before = earlier.get(now.pid)
                if before is None or not _is_working(before, now):
                    continue
                pids = self._pids.setdefault((host, now.kind), set())
                if len(pids) <= MAX_RESTARTS:
                    pids.add(now.pid)
                if now.pid in pids:
                    name, size = ACTIVITIES[now.kind], format_bytes(now.moved)
                    yield Text(f"{name.en} on {host}, {size} of I/O", f"{host}：{name.zh}，已读写 {size}")


def watch_servers(
    keys: ProbeCredentials,
    hosts: HostConnections | None,
    servers: Sequence[Host],
    watched: Sequence[Host],
    note: Callable[[Text], None],
) -> ProgressWatch:
    """Return a tracker that detects progress on the `watched` subset of a database service's `servers`."""
    return ProgressWatch(partial(sample_progress, ProbeClient(keys, RESPONSE_TIMEOUT_S), hosts, servers, watched), note)


def _is_working(before: Activity, now: Activity) -> bool:
    """Return whether a process made progress. An fsync moves no counted bytes, but shows as context switches."""
    return now.moved - before.moved >= MIN_BYTES or (now.on_disk and now.switches > before.switches)
