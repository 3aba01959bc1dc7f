"""Executes repairs. Each one is idempotent and is recorded in a journal before it starts."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.planning import describe_operator
from dr_drills.drills.runs import get_drills_directory, require_no_open_run
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal, read_events
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.failover.actions.lease import replace_stalled_primary
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.hosts.interfaces import CommandRunner
from dr_drills.failover.hosts.nova import NovaPower
from dr_drills.repair.state import PATRONI_UNIT, Repair, RepairAction, RepairFinding
from govcloud.errors import InputInvalid
from govcloud.home import StateDirectory
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text
from stacks.rollout.recovery_lock import RECOVER_COMMAND, lock_cloud_for_recovery

REPAIRS_DIRECTORY = "repairs"
COMMAND_TIMEOUT_S, REPLACE_TIMEOUT_S = 30.0, 90.0
# Without --no-block, an etcd member would wait for a quorum that needs the next repair.
START_UNIT = 'systemctl reset-failed "$1"; systemctl start --no-block "$1"'
# A plan may have stopped the database since the diagnosis. It disables the unit when it does.
START_PATRONI = f'systemctl is-enabled "$1" || exit; {START_UNIT}'
# A hung server ignores a shutdown request, and `systemctl restart` would end only Patroni. systemd restarts the unit.
KILL_UNIT = 'systemctl kill --signal=KILL "$1"'
# The lock makes a retry wait for an earlier replacement, which runs to completion even if its controller was killed.
REPLACE_MEMBER = """
set -e
exec 9>/run/govcloud-etcd-replace.lock
flock 9
member() { python3 /usr/local/lib/govcloud/etcd_member.py "$@"; }
found=$(member look)
case $found in *'"data": false'*) systemctl stop "$1"; member admit --wait=60 ;; esac
member prove --wait=20
"""


@dataclass(frozen=True)
class RepairResult:
    """The result of starting one repair.

    `error` is None if the host or Nova accepted the request. Only the next diagnosis shows whether the repair helped.
    """

    repair: Repair
    error: Text | None
    journal: Path

    def document(self) -> dict[str, Any]:
        error = self.error and self.error._asdict()
        return {**self.repair.document(), "ok": self.error is None, "error": error, "journal": str(self.journal)}


@contextmanager
def lock_for_repairs(home: StateDirectory, note: Callable[[Text], None]) -> Iterator[None]:
    """Hold the lock that keeps deployments and drills from running during repairs, as they stop services on purpose.

    Raises GateRefused if a deployment or drill is already running.
    """
    with lock_cloud_for_recovery(home, RECOVER_COMMAND, note):
        require_no_open_run(get_drills_directory(home), for_recovery=True)
        yield


def run_repairs(
    findings: Sequence[RepairFinding], hosts: CommandRunner, power: NovaPower, tools: FailoverTools
) -> list[RepairResult]:
    """Execute the repairs of these findings in parallel, recorded in one journal."""
    home = tools.deployed.home
    causes = {finding.repair: finding.cause for finding in findings if finding.repair}
    name = f"repair-{datetime.now(UTC):%Y%m%dT%H%M%S.%fZ}"
    folder = home.folder / REPAIRS_DIRECTORY / name
    with Journal.begin(folder, name, {"cloud": home.cloud, **describe_operator()}) as journal:
        for repair, cause in causes.items():
            journal.append(EventKind.STEP_INTENT, repair.action, **repair.document(), cause=cause._asdict())
        answers = call_parallel(
            {finding: partial(apply_repair, finding, hosts, power, tools) for finding in causes},
            REPLACE_TIMEOUT_S + COMMAND_TIMEOUT_S,
        )
        errors = {
            repair: finding.reason if isinstance(finding, Unknown) else None for repair, finding in answers.items()
        }
        for repair, error in errors.items():
            kind = EventKind.STEP_DOUBT if error else EventKind.STEP_DONE
            journal.append(kind, repair.action, **repair.document(), error=error and error._asdict())
        journal.append(EventKind.RUN_ENDED, "", verdict="unknown" if any(errors.values()) else "pass")
    return [RepairResult(repair, error, folder / JOURNAL) for repair, error in errors.items()]


def apply_repair(repair: Repair, hosts: CommandRunner, power: NovaPower, tools: FailoverTools) -> None:
    """Start one repair. Raises OutsideFailed if the host or Nova rejects it or does not respond."""
    if repair.action is RepairAction.START_SERVER:
        power.start(repair.host)
        return
    if repair.action is RepairAction.REBOOT_SERVER:
        power.reboot(repair.host)
        return
    script, seconds = {
        RepairAction.START_SERVICE: (START_PATRONI if repair.unit == PATRONI_UNIT else START_UNIT, COMMAND_TIMEOUT_S),
        RepairAction.RESUME_SERVICE: ('systemctl kill --signal=CONT "$1"', COMMAND_TIMEOUT_S),
        RepairAction.RESTART_SERVICE: (KILL_UNIT, COMMAND_TIMEOUT_S),
        RepairAction.MOVE_PRIMARY: (KILL_UNIT, COMMAND_TIMEOUT_S),
        # The catch-up unit on the host decides whether the data may be replaced; that is not checked again here.
        RepairAction.RESEED_REPLICA: (START_UNIT, COMMAND_TIMEOUT_S),
        RepairAction.REPLACE_ETCD_MEMBER: (REPLACE_MEMBER, REPLACE_TIMEOUT_S),
    }[repair.action]
    run_script = partial(hosts.run, repair.host, ("sh", "-c", script, "repair", repair.unit), seconds)
    if repair.action is RepairAction.MOVE_PRIMARY:
        primary = tools.deployed.fleet.get_host(repair.host)
        actions = ActionTools.for_service(tools.deployed.fleet, primary.service, tools.credentials)
        replace_stalled_primary(actions, primary, repair.to, run_script)
    else:
        run_script()


def list_interrupted_repairs(home: StateDirectory) -> list[Path]:
    """Return the journal directories of repairs that were interrupted before they finished.

    A damaged journal is skipped and left on disk for investigation.
    """
    folders = []
    for path in sorted((home.folder / REPAIRS_DIRECTORY).glob(f"*/{JOURNAL}")):
        try:
            events = read_events(path)
        except InputInvalid:
            continue
        if events and events[-1].kind != EventKind.RUN_ENDED:
            folders.append(path.parent)
    return folders


def close_interrupted_repair(folder: Path) -> None:
    """End the journal of interrupted repairs. They are not replayed: the next diagnosis finds any remaining work."""
    with Journal.resume(folder, describe_operator()) as journal:
        journal.append(EventKind.RUN_ENDED, "", verdict="unknown")
