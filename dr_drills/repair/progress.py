"""Decides which repairs are due and how long `govcloud recover` keeps waiting. The caller supplies the time."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from dr_drills.repair.state import CloudState, Repair, RepairAction, RepairFinding

STALL_S = 120.0
"""How long `govcloud recover` waits without progress.

It is longer than the Patroni leader lease and than the intervals at which hosts report on links and backups.
"""
BLOCKED_STALL_S = 30.0
"""How long `recover` waits without progress when a problem needs an operator: enough for repairs to take effect."""
BOOT_TIMEOUT_S = 300.0
CONFIRM_S = 15.0
RETRY_DELAY_S, MAX_REPAIR_ATTEMPTS = 20.0, 3
MIN_COPIED_BYTES = 1 << 20


class RecoveryProgress:
    """Tracks the repair attempts and progress of one `recover` run.

    Progress is a finding that clears for the first time, a new lowest lag, or data being copied or replayed. A check
    that flaps therefore extends the wait only once.
    """

    def __init__(self, now: float) -> None:
        self._progress_at = now
        self._attempts: defaultdict[Repair, list[float]] = defaultdict(list)
        self._open: set[tuple[str, ...]] = set()
        self._cleared: set[tuple[str, ...]] = set()
        self._lowest_lag: dict[str, int] = {}
        self._copied: Mapping[tuple[str, str], int] = {}

    def record_observation(self, state: CloudState, findings: Sequence[RepairFinding], now: float) -> None:
        failing = {finding.where for finding in findings}
        keys = {(finding.id, finding.rule, finding.where, finding.unit) for finding in findings}
        cleared = self._open - keys - self._cleared
        lower = {
            host: lag
            for host, lag in state.lag_bytes.items()
            if host in failing and lag < self._lowest_lag.get(host, lag + 1)
        }
        # Judge a replica by its lag if it reports one: a replica that is falling behind also replays continuously.
        copied = {
            (host.name, process): count
            for host in state.hosts
            if host.name in failing and host.report and host.report.database
            if host.name not in state.lag_bytes or host.report.database.reseeding
            for process, count in host.report.database.copied.items()
        }
        is_copying = any(count > self._copied.get(key, count) + MIN_COPIED_BYTES for key, count in copied.items())
        if cleared or lower or is_copying:
            self._progress_at = now
        self._open, self._cleared = set(keys), self._cleared | cleared
        self._lowest_lag |= lower
        self._copied = copied

    def record_attempts(self, repairs: Iterable[Repair], now: float) -> None:
        for repair in repairs:
            self._attempts[repair].append(now)
            self._progress_at = now

    def select_due(self, findings: Sequence[RepairFinding], now: float) -> list[RepairFinding]:
        """Return the findings whose repair should run now: it has attempts left and its retry delay has passed."""
        return [
            finding
            for finding in findings
            if finding.repair and not self._is_exhausted(finding.repair)
            if all(now - tried >= RETRY_DELAY_S for tried in self._attempts.get(finding.repair, ()))
        ]

    def record_plan(self, now: float) -> None:
        self._progress_at = now

    def is_settling(self, findings: Sequence[RepairFinding], now: float) -> bool:
        """Return whether recent repairs are still taking effect, which could make a recovery plan unnecessary."""
        is_recent = any(now - times[-1] < RETRY_DELAY_S for times in self._attempts.values())
        return is_recent or self._is_booting(findings, now)

    def should_wait(self, findings: Sequence[RepairFinding], now: float) -> bool:
        """Return whether the cloud may still improve without an operator."""
        if not findings:
            # The database state is read separately from the checks, so it can briefly lag behind them.
            return now - self._progress_at < CONFIRM_S
        if all(finding.needs_operator for finding in findings):
            return False
        if self._is_booting(findings, now):
            return True
        if any(finding.needs_operator and not finding.is_advisory for finding in findings):
            return bool(self._attempts) and now - self._progress_at < BLOCKED_STALL_S
        # A re-seed continues long after it is started, so it is judged by its progress and not by its attempts.
        starts = (
            finding.repair
            for finding in findings
            if finding.repair and finding.repair.action is not RepairAction.RESEED_REPLICA
        )
        has_failed = any(map(self._is_exhausted, starts))
        is_starting = any(finding.id == "application-starting" for finding in findings)
        limit_s = BOOT_TIMEOUT_S if is_starting else STALL_S
        return now - self._progress_at < (BLOCKED_STALL_S if has_failed else limit_s)

    def _is_exhausted(self, repair: Repair) -> bool:
        # A second reset could interrupt the recovery of the file system.
        limit = 1 if repair.action is RepairAction.REBOOT_SERVER else MAX_REPAIR_ATTEMPTS
        return len(self._attempts.get(repair, ())) >= limit

    def _is_booting(self, findings: Sequence[RepairFinding], now: float) -> bool:
        silent = (
            Repair(action, finding.where)
            for finding in findings
            if finding.id == "host-unreachable"
            for action in (RepairAction.START_SERVER, RepairAction.REBOOT_SERVER)
        )
        return any(now - self._attempts[repair][-1] < BOOT_TIMEOUT_S for repair in silent if repair in self._attempts)
