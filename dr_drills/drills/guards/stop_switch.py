"""The stop switch, a flag that `drill stop` sets: running drills end and none starts, on any operator's machine.

Each stop request has its own ID, and `drill allow` records the IDs of the requests that it lifts. The switch is set
while any request has not been lifted. The records in etcd and on operators' machines can therefore be merged in any
order, without comparing clocks.
"""

import json
import socket
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from threading import Event, Thread
from typing import Any
from uuid import uuid4

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.guards.running import observe_drills, register_running_drill
from dr_drills.drills.runs import get_drills_directory
from dr_drills.evidence.approvals.operator_identity import get_operator_name
from dr_drills.evidence.journal.clock import format_utc_now
from dr_drills.evidence.journal.etcd_client import EtcdClient, build_etcd_clients
from dr_drills.evidence.journal.etcd_store import DRILL_LOCK_KEY, DRILLS_PREFIX
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from govcloud.parallel import BackgroundCalls, Unknown, call_parallel
from govcloud.polling import poll
from govcloud.text import Text, make_printable
from govcloud.times import format_time
from playbooks.host.etcd_api import build_delete_op, build_put_op, build_range

LOOKUP_TIMEOUT_S = 2.0
STOP_PREFIX = f"{DRILLS_PREFIX}stop/"
REQUESTS_PREFIX, LIFTS_PREFIX = f"{STOP_PREFIX}requests/", f"{STOP_PREFIX}lifts/"
STOP_FOLDER = "drill-stop"
ETCD_RETRY_TIMEOUT_S = 10.0
"""How long to retry etcd: long enough for it to elect a leader after the loss of a site."""
MEMBER_TIMEOUT_S = 2.5
"""The timeout for one etcd member. It exceeds the journal's, because a cloud in trouble may be slow."""
ETCD_CALL_TIMEOUT_S = 13.0
"""The timeout for a request to one etcd cluster: enough to try five members in turn."""
POLL_INTERVAL_S = 1.0
UNREADABLE_LIMIT_S = 30.0
"""A drill on production ends if the stop switch is unreadable this long, as `drill stop` could not reach it."""
NO_ETCD = Text("this machine has no access to the cloud's etcd", "本机无法访问该云的 etcd")
ADD_ETCD = Text(
    "drills on production keep their stop switch and lock in etcd: add a service of kind etcd, and deploy",
    "生产演练的停止开关与锁保存在 etcd 中：请添加 etcd 类型的服务并部署",
)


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
        """Parse a stored stop request. A corrupt request still stops drills, and `drill allow` can lift it."""
        try:
            data = json.loads(text)
            return cls(request_id, *(make_printable(str(data[key])) for key in ("operator", "host", "at", "reason")))
        except ValueError, TypeError, KeyError:
            return cls(request_id, "?", "?", "?", "")

    def describe(self) -> Text:
        if not self.id:
            return Text(
                f"the stop switch could not be read for {UNREADABLE_LIMIT_S:g} s",
                f"已有 {UNREADABLE_LIMIT_S:g} 秒无法读取演练停止开关",
            )
        who = f"{self.operator}@{self.host}"
        return Text(
            f"{who} stopped all drills at {format_time(self.at)}" + (f": {self.reason}" if self.reason else ""),
            f"{who} 于 {format_time(self.at)} 停止了所有演练" + (f"：{self.reason}" if self.reason else ""),
        )

    def document(self) -> dict[str, str]:
        return asdict(self)


@dataclass(frozen=True)
class SwitchReading:
    """The active requests to stop drills, oldest first. If etcd could not be read, `unknown` has the reason."""

    requests: tuple[StopRequest, ...]
    unknown: Text | None = None


class StopSwitch:
    """A cloud's flag that stops all drills. `drill stop` sets it and `drill allow` clears it.

    It is stored on this machine and in each of `clusters`. The first is the cross-site etcd; the others are fallbacks.
    """

    def __init__(self, state_directory: StateDirectory, clusters: Sequence[EtcdClient]) -> None:
        self.cloud, self.folder = state_directory.cloud, state_directory.folder / STOP_FOLDER
        self.clusters = tuple(EtcdClient(one.name, one.addresses, one.keys, MEMBER_TIMEOUT_S) for one in clusters)

    @property
    def shared(self) -> EtcdClient | None:
        return self.clusters[0] if self.clusters else None

    def store_locally(self, request: StopRequest) -> None:
        """Save a stop request in this machine's state directory. Raises OSError."""
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(self.folder / f"{request.id}.json", json.dumps(request.document()))

    def share(self, requests: Iterable[StopRequest]) -> Text | None:
        """Write stop requests to etcd. Return None if the cross-site cluster stored them, else the error message."""
        return self._write([build_put_op(REQUESTS_PREFIX + one.id, json.dumps(one.document())) for one in requests])

    def read(self, retry_s: float | None = None) -> SwitchReading:
        """Return the active stop requests. Retries the cross-site etcd for `retry_s` seconds."""
        for _ in poll(ETCD_RETRY_TIMEOUT_S if retry_s is None else retry_s, POLL_INTERVAL_S):
            reading = self._read_once()
            if reading.unknown is None or not self.clusters:
                break
        return reading

    def lift(self) -> tuple[StopRequest, ...]:
        """Cancel all stop requests and return them. Raises OutsideFailed if the cross-site etcd is unavailable."""
        reading = self.read()
        lifter = json.dumps({"operator": get_operator_name(), "host": socket.gethostname(), "at": format_utc_now()})
        for one in reading.requests if reading.unknown is None else ():
            delete = build_delete_op(build_range(REQUESTS_PREFIX + one.id))
            if failure := self._write([build_put_op(LIFTS_PREFIX + one.id, lifter), delete]):
                raise self._build_lift_error(failure)
            self._remove_locally(one.id)
        if reading.unknown:
            raise self._build_lift_error(reading.unknown)
        return reading.requests

    def find_refusal(self, *, production: bool) -> GateRefused | None:
        """Return the error that refuses a drill if `drill stop` is in effect or, on production, etcd is unreadable."""
        reading = self.read(None if production else 0.0)
        if reading.requests:
            return GateRefused(
                reading.requests[-1].describe(),
                code="drills-stopped",
                where=self.cloud,
                fix=Text(
                    "once the reason for the stop is resolved, allow drills again: govcloud drill allow TOPOLOGY",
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
                fix=Text("check etcd with `govcloud status`", "请用 `govcloud status` 检查 etcd")
                if self.clusters
                else ADD_ETCD,
            )
        return None

    def require_not_set(self, *, production: bool) -> None:
        """Raise GateRefused if `drill stop` is in effect or, on production, if etcd cannot be read to check that."""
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
        for _ in poll(ETCD_RETRY_TIMEOUT_S if calls else 0.0, POLL_INTERVAL_S):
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
            Text(
                f"drills stay stopped because etcd is unavailable: {reason.en}",
                f"etcd 不可用，演练仍处于停止状态：{reason.zh}",
            ),
            code="stop-switch-not-lifted",
            where=self.cloud,
            fix=Text("try again when `govcloud status` shows a quorum", "请在 `govcloud status` 显示有多数派后重试"),
        )


def _read_text(file: Path) -> str:
    try:
        return file.read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def open_stop_switch(tools: FailoverTools) -> StopSwitch:
    return StopSwitch(tools.deployed.home, build_etcd_clients(tools.deployed.fleet, tools.credentials))


@dataclass
class StopWatch:
    """Holds the stop request that a running drill has received. `request` is None until the drill must stop."""

    request: StopRequest | None = None


@contextmanager
def watch_stop_switch(
    switch: StopSwitch, run: str, on_stop: Callable[[StopRequest], None] = lambda _: None, *, production: bool = False
) -> Iterator[StopWatch]:
    """Poll for a `drill stop` request during the block, and register the run so that `drill stop` waits for it.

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

    with register_running_drill(switch.folder, switch.shared, run):
        Thread(target=follow, name="stop-switch", daemon=True).start()
        try:
            yield watch
        finally:
            ended.set()


def list_running_drills(tools: FailoverTools) -> list[str]:
    """Return the drills that a live controller is executing on any machine. Recoveries are not drills."""
    switch = open_stop_switch(tools)
    etcd = _find_member_with_drill_lock(switch.shared) if switch.shared else None
    return sorted(observe_drills(switch.folder, get_drills_directory(tools.deployed.home), etcd).running)


def _find_member_with_drill_lock(etcd: EtcdClient) -> EtcdClient | None:
    """Return a client for the first etcd member that responds, or None if no process holds the drill lock.

    All members are queried in parallel, so that a recovery does not wait for the member at a lost site.
    """
    members = {address: EtcdClient(etcd.name, (address,), etcd.keys) for address in etcd.addresses}
    calls = BackgroundCalls({address: partial(one.get_key, DRILL_LOCK_KEY) for address, one in members.items()})
    while finished := calls.take_next(LOOKUP_TIMEOUT_S):
        if not isinstance(finished[1], Exception):
            return members[finished[0]] if finished[1] else None
    return None
