"""The stop switch: while it is set, running drills end and no drill starts, on any operator's machine.

Each stop request has its own ID, and lifting records the IDs that it lifts. The switch is set while any request is
not lifted. So the copies in etcd and on operators' machines can be merged in any order, without comparing clocks.
"""

from __future__ import annotations

import json
import socket
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from threading import Event, Thread
from typing import Any, Protocol
from uuid import uuid4

from dr_drills.drills.guards.running import announce_run
from dr_drills.evidence.approvals.operator_identity import get_operator_name
from dr_drills.evidence.journal.clock import format_utc_now
from dr_drills.evidence.journal.etcd_client import EtcdClient, build_etcd_clients, build_put_op
from dr_drills.evidence.journal.etcd_store import DRILLS_PREFIX
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from govcloud.parallel import Unknown, call_parallel
from govcloud.polling import poll
from govcloud.text import Text, make_printable
from health.probes.credentials import ProbeCredentials
from health.probes.etcd import encode_base64
from inventories.fleet import Fleet

STOP_PREFIX = f"{DRILLS_PREFIX}stop/"
REQUESTS_PREFIX, LIFTS_PREFIX = f"{STOP_PREFIX}requests/", f"{STOP_PREFIX}lifts/"
STOP_FOLDER = "drill-stop"
ETCD_PATIENCE_S = 10.0
"""Long enough for etcd to elect a leader after the loss of a site."""
MEMBER_TIMEOUT_S = 2.5
"""Longer than for the journal: an operator stops drills when the cloud is in trouble, and perhaps slow."""
ETCD_CALL_TIMEOUT_S = 13.0
"""Enough to try five members in turn."""
POLL_INTERVAL_S = 1.0
UNREADABLE_LIMIT_S = 30.0
"""A drill on production stops when it could not read the switch for this long, since nobody could stop it."""
NO_ETCD = Text("this machine has no access to the cloud's etcd", "本机无法访问该云的 etcd")


@dataclass(frozen=True)
class StopRequest:
    """One operator's request to stop all drills. `at` is a UTC time in ISO 8601."""

    id: str
    operator: str
    host: str
    at: str
    reason: str

    @classmethod
    def create(cls, reason: str) -> StopRequest:
        return cls(uuid4().hex, get_operator_name(), socket.gethostname(), format_utc_now(), make_printable(reason))

    @classmethod
    def parse(cls, request_id: str, text: str) -> StopRequest:
        """Read a stored request. A damaged one still stops drills, and can be lifted like any other."""
        try:
            data = json.loads(text)
            return cls(request_id, *(make_printable(str(data[key])) for key in ("operator", "host", "at", "reason")))
        except (ValueError, TypeError, KeyError):
            return cls(request_id, "?", "?", "?", "")

    def describe(self) -> Text:
        if not self.id:
            return Text(
                f"the stop switch could not be read for {UNREADABLE_LIMIT_S:g} s",
                f"已有 {UNREADABLE_LIMIT_S:g} 秒无法读取演练停止开关",
            )
        who = f"{self.operator}@{self.host}"
        return Text(
            f"{who} stopped all drills at {self.at}" + (f": {self.reason}" if self.reason else ""),
            f"{who} 于 {self.at} 停止了所有演练" + (f"：{self.reason}" if self.reason else ""),
        )

    def document(self) -> dict[str, str]:
        return asdict(self)


@dataclass(frozen=True)
class SwitchReading:
    """The stop requests in force, oldest first. `unknown` says why there may be others that could not be read."""

    requests: tuple[StopRequest, ...]
    unknown: Text | None = None


class StopSwitch:
    """A cloud's stop switch. The first of `clusters` is the etcd that all sites share; the others hold spare copies."""

    def __init__(self, state_directory: StateDirectory, clusters: Sequence[EtcdClient]) -> None:
        self.cloud, self.folder = state_directory.cloud, state_directory.folder / STOP_FOLDER
        self.clusters = tuple(EtcdClient(one.name, one.addresses, one.keys, MEMBER_TIMEOUT_S) for one in clusters)

    @property
    def shared(self) -> EtcdClient | None:
        return self.clusters[0] if self.clusters else None

    def store_locally(self, request: StopRequest) -> None:
        """Set the switch on this machine. Raises OSError."""
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(self.folder / f"{request.id}.json", json.dumps(request.document()))

    def share(self, requests: Iterable[StopRequest]) -> Text | None:
        """Set the switch in etcd. Return None once the shared cluster has stored the requests, else the reason."""
        return self._write([build_put_op(REQUESTS_PREFIX + one.id, json.dumps(one.document())) for one in requests])

    def read(self, patience_s: float | None = None) -> SwitchReading:
        """Return the requests in force. Tries for `patience_s` to reach the shared etcd."""
        for _ in poll(ETCD_PATIENCE_S if patience_s is None else patience_s, POLL_INTERVAL_S):
            reading = self._read_once()
            if reading.unknown is None or not self.clusters:
                break
        return reading

    def lift(self) -> tuple[StopRequest, ...]:
        """Lift all requests in force and return them. Raises OutsideFailed if the shared etcd cannot be used."""
        reading = self.read()
        lifter = json.dumps({"operator": get_operator_name(), "host": socket.gethostname(), "at": format_utc_now()})
        for one in reading.requests if reading.unknown is None else ():
            delete = {"requestDeleteRange": {"key": encode_base64(REQUESTS_PREFIX + one.id)}}
            if failure := self._write([build_put_op(LIFTS_PREFIX + one.id, lifter), delete]):
                raise self._build_lift_error(failure)
            self._remove_locally(one.id)
        if reading.unknown:
            raise self._build_lift_error(reading.unknown)
        return reading.requests

    def find_refusal(self, *, production: bool) -> GateRefused | None:
        """Return the error that refuses a drill if the switch is set or, on production, cannot be read."""
        reading = self.read(None if production else 0.0)
        if reading.requests:
            return GateRefused(
                reading.requests[-1].describe(),
                code="drills-stopped",
                where=self.cloud,
                fix=Text(
                    "once the reason no longer applies: govcloud drill allow TOPOLOGY",
                    "确认原因已消除后执行：govcloud drill allow 拓扑文件",
                ),
            )
        if reading.unknown and production:
            return GateRefused(
                Text(
                    f"cannot tell whether drills have been stopped: {reading.unknown.en}",
                    f"无法确认演练是否已被停止：{reading.unknown.zh}",
                ),
                code="stop-switch-unknown",
                where=self.cloud,
                fix=Text("check etcd with `govcloud status`", "请用 `govcloud status` 检查 etcd"),
            )
        return None

    def require_not_set(self, *, production: bool) -> None:
        """Raise GateRefused if the switch is set or, on production, cannot be read."""
        if refusal := self.find_refusal(production=production):
            raise refusal

    def _read_once(self) -> SwitchReading:
        calls = {index: partial(one.get_prefix, STOP_PREFIX) for index, one in enumerate(self.clusters)}
        answers = call_parallel(calls, ETCD_CALL_TIMEOUT_S)
        entries = [entry for answer in answers.values() if not isinstance(answer, Unknown) for entry in answer]
        lifted = {one.key.removeprefix(LIFTS_PREFIX) for one in entries if one.key.startswith(LIFTS_PREFIX)}
        texts = {
            one.key.removeprefix(REQUESTS_PREFIX): one.text for one in entries if one.key.startswith(REQUESTS_PREFIX)
        }
        for file in self.folder.glob("*.json"):
            if file.stem in lifted:
                self._remove_locally(file.stem)
            else:
                texts.setdefault(file.stem, _read_text(file))
        requests = (StopRequest.parse(key, text) for key, text in texts.items() if key not in lifted)
        shared = answers.get(0, Unknown(NO_ETCD))
        return SwitchReading(
            tuple(sorted(requests, key=lambda one: one.at)), shared.reason if isinstance(shared, Unknown) else None
        )

    def _write(self, operations: list[dict[str, Any]]) -> Text | None:
        calls = {index: partial(one.transact, [], operations) for index, one in enumerate(self.clusters)}
        for _ in poll(ETCD_PATIENCE_S if calls else 0.0, POLL_INTERVAL_S):
            shared = call_parallel(calls, ETCD_CALL_TIMEOUT_S).get(0, Unknown(NO_ETCD))
            if not isinstance(shared, Unknown):
                return None
            reason = shared.reason
        return reason

    def _remove_locally(self, request_id: str) -> None:
        with suppress(OSError):  # the record of the lift in etcd overrides a file that remains
            for file in self.folder.glob("*.json"):
                if file.stem == request_id:
                    file.unlink()

    def _build_lift_error(self, reason: Text) -> OutsideFailed:
        return OutsideFailed(
            Text(f"the stop cannot be lifted without etcd: {reason.en}", f"etcd 不可用，无法解除停止：{reason.zh}"),
            code="stop-switch-not-lifted",
            where=self.cloud,
            fix=Text("try again when `govcloud status` shows a quorum", "请在 `govcloud status` 显示有多数派后重试"),
        )


def _read_text(file: Path) -> str:
    try:
        return file.read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


class ConnectedCloud(Protocol):
    """The parts of a connection to a cloud that the stop switch needs."""

    @property
    def state_directory(self) -> StateDirectory: ...

    @property
    def fleet(self) -> Fleet: ...

    @property
    def credentials(self) -> ProbeCredentials: ...


def open_stop_switch(connection: ConnectedCloud) -> StopSwitch:
    return StopSwitch(connection.state_directory, build_etcd_clients(connection.fleet, connection.credentials))


@dataclass
class StopWatch:
    """What a running drill has seen of the stop switch. `request` is None until the drill must stop."""

    request: StopRequest | None = None


@contextmanager
def watch_stop_switch(
    switch: StopSwitch, run: str, on_stop: Callable[[StopRequest], None] = lambda _: None, *, production: bool = False
) -> Iterator[StopWatch]:
    """Poll the switch during the block, and let `drill stop` wait for the block to end.

    `on_stop` is called once, from another thread. With `production`, a switch that stays unreadable counts as set.
    """
    watch, ended = StopWatch(), Event()

    def follow() -> None:
        last_read = time.monotonic()
        for _ in poll(float("inf"), POLL_INTERVAL_S, ended):
            reading = switch.read(0.0)
            last_read = last_read if reading.unknown else time.monotonic()
            is_blind = production and time.monotonic() - last_read > UNREADABLE_LIMIT_S
            if (reading.requests or is_blind) and not ended.is_set():
                watch.request = next(iter(reading.requests), StopRequest("", "", "", format_utc_now(), ""))
                on_stop(watch.request)
                return

    with announce_run(switch.folder, switch.shared, run):
        Thread(target=follow, name="stop-switch", daemon=True).start()
        try:
            yield watch
        finally:
            ended.set()
