"""Sets, renews and removes drill faults on a host.

Every fault has a lease. Firewall rules stop matching when their set elements time out, and a transient systemd timer
runs `ExpireFault` to restore the services. A reboot also removes a leased fault completely.
"""

from __future__ import annotations

import errno
import fcntl
import json
import os
import signal
import subprocess
import time
from abc import abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from playbooks.host.calls import Channel, Failed, Reply, ResidentCall
from playbooks.host.files import replace_file

Record = dict[str, Any]
"""A fault on this host: `id`, `key`, `owner`, `lease_s`, `deadline`, `timer`, `renewal`, `action`, `units`, `homes`."""
RunTool = Callable[[Sequence[str], str], "subprocess.CompletedProcess[str]"]
UNIT_PREFIX = "govcloud-fault-"
DATABASE_UNIT = "patroni.service"
BOOT_CHECK_MARKER = "run/patroni/started"
"""A marker file. If it is missing, as after a boot, Patroni starts only after a check that no site took over."""
PLAN_STOP_DROP_IN = "etc/systemd/system/patroni.service.d/govcloud-stopped.conf"
FIFREEZE, FITHAW = 0xC0045877, 0xC0045878
TOOL_TIMEOUT_S = 20.0
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8"}
STOPPED_STATES = ("inactive", "failed")
SUSPENDED_STATES = "TtDZX"
"""The states in /proc/PID/stat of a process that cannot run. One in disk sleep is suspended as soon as it wakes."""


class FaultRefused(Failed):
    """A fault cannot be set, renewed or ended as requested."""


@dataclass(frozen=True)
class FaultEffect:
    """The parts of a fault that have not taken effect yet, and how many packets it has dropped."""

    pending: list[str]
    dropped: int


class FaultCall(ResidentCall[Reply]):
    """A request about the faults of a host."""

    failures = (OSError, subprocess.TimeoutExpired)

    def run(self, _: Channel, /) -> Reply:
        return HostFaults(os.environ["SSH_CONNECTION"]).answer(self)

    @abstractmethod
    def apply(self, faults: HostFaults, /) -> Reply: ...


@dataclass(frozen=True)
class DescribeSession(FaultCall[str]):
    """Asks for the $SSH_CONNECTION of the session that carries this call. It fails on a host without nftables."""

    def apply(self, faults: HostFaults, /) -> str:
        return faults.describe_session()


@dataclass(frozen=True)
class SetFault(FaultCall[None]):
    """Loads `rules`, which exempt the session `connection`, and applies `action` to the units that match `patterns`.

    `renewal` is the nftables script that extends the rules' lease, `program` the source that the timer runs with the
    fault's ID, and `homes` has the directory of each database's unit. Without `lease_s`, the call only records a fault
    of another host, and that record stays until it is removed.
    """

    fault_id: str
    key: Sequence[str]
    owner: str
    lease_s: float
    action: str
    patterns: Sequence[str]
    homes: Mapping[str, str]
    connection: str
    rules: str
    renewal: str
    program: str

    def apply(self, faults: HostFaults, /) -> None:
        faults.inject(self)


@dataclass(frozen=True)
class RenewFault(FaultCall[None]):
    fault_id: str

    def apply(self, faults: HostFaults, /) -> None:
        faults.renew(self.fault_id)


@dataclass(frozen=True)
class InspectFault(FaultCall[FaultEffect]):
    fault_id: str

    def apply(self, faults: HostFaults, /) -> FaultEffect:
        return faults.inspect(self.fault_id)


@dataclass(frozen=True)
class RemoveFault(FaultCall[list[str]]):
    fault_id: str
    owner: str = ""

    def apply(self, faults: HostFaults, /) -> list[str]:
        return faults.remove(self.fault_id, self.owner)


@dataclass(frozen=True)
class ExpireFault(FaultCall[None]):
    fault_id: str

    def apply(self, faults: HostFaults, /) -> None:
        faults.expire(self.fault_id)


@dataclass(frozen=True)
class ListFaults(FaultCall[list[list[str]]]):
    def apply(self, faults: HostFaults, /) -> list[list[str]]:
        return faults.list_active()


def run_tool(argv: Sequence[str], stdin: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        argv, input=stdin, capture_output=True, text=True, timeout=TOOL_TIMEOUT_S, env=ENVIRONMENT, check=False
    )


class HostFaults:
    """Injects, renews and removes faults on the local host.

    `connection` is the $SSH_CONNECTION of the injector's session, which the firewall rules must not block.
    """

    def __init__(self, connection: str = "", root: Path = Path("/"), run: RunTool = run_tool) -> None:
        self._connection, self._root, self._run = connection, root, run
        self._leased, self._lasting = root / "run/govcloud-faults", root / "var/lib/govcloud/faults"

    def answer(self, call: FaultCall[Reply]) -> Reply:
        """Carry out one call at a time, whether a controller or the timer makes it. Raises FaultRefused."""
        self._leased.mkdir(mode=0o700, parents=True, exist_ok=True)
        with _open_folder(self._leased) as folder:
            fcntl.flock(folder, fcntl.LOCK_EX)
            return call.apply(self)

    def describe_session(self) -> str:
        self._call("nft", "--version")
        return self._connection

    def inject(self, fault: SetFault) -> None:
        if fault.connection != self._connection:
            raise FaultRefused("the SSH session changed, so the rules would cut it off")
        for other in self._read_all():
            if _has_expired(other):
                self._undo(other)
            elif other["id"] == fault.fault_id and other["owner"] == fault.owner:
                return
            elif other["id"] == fault.fault_id or (other["action"] and fault.action):
                raise FaultRefused(f"another fault is already active: {' '.join(other['key'])}")
        record: Record = {
            "id": fault.fault_id,
            "key": fault.key,
            "owner": fault.owner,
            "lease_s": fault.lease_s,
            "action": fault.action,
            "homes": fault.homes,
            "renewal": fault.renewal,
            "units": {},
            "timer": f"{UNIT_PREFIX}{fault.fault_id}-{os.urandom(3).hex()}",
        }
        self._extend_lease(record)
        if fault.rules:
            self._call("nft", "-f", "-", stdin=fault.rules)
        if fault.lease_s:
            self._arm_timer(record, fault.program)
        if fault.action:  # Processes are touched only once the timer and the record that undo it exist.
            record["units"] = self._find_running_units(fault.patterns)
            record["pids"] = self._list_pids(record)
            if not record["pids"]:
                raise FaultRefused("none of the services that the fault targets is running")
            self._write(record)
            self._apply_action(record)

    def _arm_timer(self, record: Record, program: str) -> None:
        path = self._leased / f"{record['id']}.py"
        path.write_text(program, encoding="utf-8")
        self._call(
            *("systemd-run", "--quiet", "--collect", f"--unit={record['timer']}", f"--on-active={record['lease_s']}"),
            *("--timer-property=AccuracySec=100ms", "--description=Ends a govcloud drill fault"),
            *("--property=Restart=on-failure", "--property=RestartSec=1", "--property=StartLimitIntervalSec=0"),
            *("/usr/bin/python3", "-I", "-S", str(path), record["id"]),
        )

    def _apply_action(self, record: Record) -> None:
        action, units = record["action"], record["units"]
        if action == "stall" and not self._control_volume(record, FIFREEZE):
            self._write({**record, "action": "", "units": {}})  # The undo must not end a freeze for a snapshot.
            raise FaultRefused("the database's directory is not a volume of its own, or is already frozen")
        if action in {"stop", "kill"} and DATABASE_UNIT in units:
            (self._root / BOOT_CHECK_MARKER).unlink(missing_ok=True)
        if action in {"freeze", "freeze-all"}:
            self._signal(record, signal.SIGSTOP)
        if action in {"crash", "kill"}:
            self._signal(record, signal.SIGKILL)
        if action in {"stop", "kill"}:  # It fails for a transient unit that is gone; `inspect` judges the result.
            self._run(("systemctl", "stop", "--no-block", "--", *units), "")

    def _control_volume(self, record: Record, request: int) -> bool:
        """Freeze or thaw the database's volume, but never a system disk. Return whether that changed its state."""
        unit = next(iter(record["units"]))  # A host runs one database.
        path = self._root / record["homes"][unit].lstrip("/")
        system = {folder.stat().st_dev for folder in path.parents}
        with _open_folder(path) as volume:
            device = os.fstat(volume).st_dev  # A subvolume of the root disk has the major number 0.
            try:  # Unlike fsfreeze(8), this call cannot outlive the lock and take effect after the undo.
                return os.major(device) > 0 and device not in system and fcntl.ioctl(volume, request) == 0
            except OSError as error:
                if error.errno in {errno.EBUSY, errno.EINVAL}:
                    return False
                raise

    def renew(self, fault_id: str) -> None:
        """Extend a fault's lease. Raises FaultRefused if the lease has already expired."""
        record = self._require_live(fault_id)
        self._extend_lease(record)
        if record["renewal"]:
            self._call("nft", "-f", "-", stdin=record["renewal"])
        # A timer that fired early is gone, but then its service keeps retrying until the deadline has passed.
        if self._run(("systemctl", "restart", f"{record['timer']}.timer"), "").returncode and all(
            map(_is_stopped, self._read_units([f"{record['timer']}.service"]).values())
        ):
            self._undo(record)
            raise FaultRefused("the timer that ends the fault was removed")
        if record["action"] in {"kill", "freeze-all"} and self._list_unaffected(record):
            self._apply_action(record)  # On a host that is really off or frozen, systemd could not restart anything.
        if record["action"] == "stall" and record["units"] and self._control_volume(record, FIFREEZE):
            self._undo(record)
            raise FaultRefused("someone thawed the volume")
        if record["action"] == "stop" and (started := self._list_started(record)):
            raise FaultRefused(f"someone started {', '.join(started)}")

    def inspect(self, fault_id: str) -> FaultEffect:
        record = self._require_live(fault_id)
        pending, dropped = self._list_unaffected(record), 0
        if record["renewal"]:
            table = build_table_name(fault_id)
            listed = json.loads(self._call("nft", "-j", "list", "table", "inet", table))["nftables"]
            dropped = sum(entry["counter"]["packets"] for entry in listed if "counter" in entry)
            if not any(entry.get("set", {}).get("elem") for entry in listed):
                pending.append("firewall rules")
        return FaultEffect(pending, dropped)

    def remove(self, fault_id: str, owner: str) -> list[str]:
        """Undo a fault; return the units, processes and nftables tables that are still affected.

        If `owner` is given, a fault that another owner injected is left in place.
        """
        record = self._read(fault_id)
        if record is None:
            self._delete_table(fault_id)
            return []
        if owner not in {"", record["owner"]}:
            return []
        started = self._undo(record)
        self._run(("systemctl", "stop", "--no-block", f"{record['timer']}.timer", f"{record['timer']}.service"), "")
        remaining = [name for name, unit in self._read_units(started).items() if _is_stopped(unit)]
        remaining += [f"process {pid}" for pid in self._list_pids(record) if _read_process_state(pid) == "T"]
        return [*remaining, *({build_table_name(fault_id)} & set(self._call("nft", "list", "tables").split()))]

    def expire(self, fault_id: str) -> None:
        if record := self._read(fault_id):
            if not _has_expired(record):
                raise FaultRefused("the lease has not run out yet")
            self._undo(record)

    def list_active(self) -> list[list[str]]:
        """Return the active faults. An expired fault is still listed until its services have been restored."""
        return [record["key"] for record in self._read_all() if record["units"] or not _has_expired(record)]

    def _undo(self, record: Record) -> list[str]:
        """Undo a fault and return the units that were started. Its record is deleted last, so a failure is retried."""
        self._delete_table(record["id"])
        started: list[str] = []
        if record["action"] in {"freeze", "freeze-all"}:
            self._signal(record, signal.SIGCONT)
        elif record["action"] == "stall" and record["units"]:
            self._control_volume(record, FITHAW)
        elif record["units"]:
            self._run(("systemctl", "reset-failed", "--", *record["units"]), "")
            now = self._read_units(list(record["units"]))
            started = [name for name, unit in record["units"].items() if self._may_start(name, unit, now.get(name, {}))]
            if started:
                self._call("systemctl", "start", "--no-block", "--", *started)
        (self._leased / f"{record['id']}.py").unlink(missing_ok=True)
        self._locate(record).unlink()
        return started

    def _may_start(self, name: str, before: dict[str, Any], now: dict[str, str]) -> bool:
        """Return whether to restart a unit after a fault: not if a plan or an operator has disabled it since."""
        if name == DATABASE_UNIT and (self._root / PLAN_STOP_DROP_IN).exists():
            return False
        return bool(before["restarts"]) and now.get("UnitFileState") == before["enablement"]

    def _find_running_units(self, patterns: Sequence[str]) -> dict[str, dict[str, Any]]:
        return {
            name: {
                "cgroup": unit.get("ControlGroup", ""),
                "enablement": unit.get("UnitFileState", ""),
                # Jobs, mounts and programs are started by their timer or agent, never directly.
                "restarts": name.endswith((".service", ".timer"))
                and (name in patterns or unit.get("UnitFileState") == "enabled"),
            }
            for name, unit in self._read_units(patterns).items()
            if unit["ActiveState"] not in {*STOPPED_STATES, "deactivating"} and not name.startswith(UNIT_PREFIX)
        }

    def _read_units(self, patterns: Sequence[str]) -> dict[str, dict[str, str]]:
        if not patterns:
            return {}
        properties = "--property=Id,ActiveState,UnitFileState,ControlGroup,Job"
        shown = self._call("systemctl", "show", properties, "--", *patterns)
        units = [dict(line.partition("=")[::2] for line in block.splitlines()) for block in shown.split("\n\n")]
        return {unit["Id"]: unit for unit in units if "Id" in unit}

    def _list_started(self, record: Record) -> list[str]:
        units = self._read_units([name for name, unit in record["units"].items() if unit["restarts"]])
        return [name for name, unit in units.items() if unit["ActiveState"] == "active" and not unit.get("Job")]

    def _list_unaffected(self, record: Record) -> list[str]:
        pids = [] if record["action"] == "stall" else self._list_pids(record)
        if record["action"] in {"freeze", "freeze-all"}:
            pids = [pid for pid in pids if _read_process_state(pid) not in SUSPENDED_STATES]
        elif record["action"] == "crash":
            pids = [pid for pid in pids if pid in record["pids"]]
        return [f"process {pid}" for pid in pids]

    def _list_pids(self, record: Record) -> list[int]:
        pids: set[int] = set()
        for cgroup in {unit["cgroup"].strip("/") for unit in record["units"].values()} - {""}:
            for folder, _, _ in os.walk(self._root / "sys/fs/cgroup" / cgroup):
                with suppress(OSError):  # The cgroup disappears with its last process.
                    pids.update(map(int, Path(folder, "cgroup.procs").read_text(encoding="ascii").split()))
        return sorted(pid for pid in pids if pid > 1 and _read_process_state(pid) not in "ZX")

    def _signal(self, record: Record, number: signal.Signals) -> None:
        """Signal every process of the units, including those that are forked meanwhile."""
        signalled: set[int] = set()
        while pids := set(self._list_pids(record)) - signalled:
            for pid in pids:
                with suppress(ProcessLookupError):
                    os.kill(pid, number)
            signalled |= pids

    def _delete_table(self, fault_id: str) -> None:
        table = build_table_name(fault_id)
        self._call("nft", "-f", "-", stdin=f"add table inet {table}\ndelete table inet {table}\n")

    def _require_live(self, fault_id: str) -> Record:
        record = self._read(fault_id)
        if record is None or _has_expired(record):
            raise FaultRefused("the fault is gone: it expired, it was healed, or the host rebooted")
        return record

    def _extend_lease(self, record: Record) -> None:
        record["deadline"] = time.monotonic() + record["lease_s"] if record["lease_s"] else None
        self._write(record)

    def _locate(self, record: Record) -> Path:
        return (self._leased if record["lease_s"] else self._lasting) / f"{record['id']}.json"

    def _write(self, record: Record) -> None:
        replace_file(self._locate(record), json.dumps(record))

    def _read(self, fault_id: str) -> Record | None:
        return next((record for record in self._read_all() if record["id"] == fault_id), None)

    def _read_all(self) -> list[Record]:
        paths = (*self._leased.glob("*.json"), *self._lasting.glob("*.json"))
        return [json.loads(path.read_text(encoding="utf-8")) for path in paths]

    def _call(self, *argv: str, stdin: str = "") -> str:
        result = self._run(argv, stdin)
        if result.returncode:
            raise FaultRefused(f"{argv[0]} failed: {result.stderr.strip()}")
        return result.stdout


@contextmanager
def _open_folder(path: Path) -> Iterator[int]:
    folder = os.open(path, os.O_RDONLY)
    try:
        yield folder
    finally:
        os.close(folder)


def build_table_name(fault_id: str) -> str:
    """Return the name of a fault's nftables table. Its prefix differs from that of the tables used for fencing."""
    return f"govcloud_fault_{fault_id}"


def _has_expired(record: Record) -> bool:
    return record["deadline"] is not None and time.monotonic() >= record["deadline"]


def _is_stopped(unit: dict[str, str]) -> bool:
    return unit["ActiveState"] in STOPPED_STATES and not unit.get("Job")


def _read_process_state(pid: int) -> str:
    try:
        return Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[0].decode()
    except (OSError, IndexError):
        return "X"
