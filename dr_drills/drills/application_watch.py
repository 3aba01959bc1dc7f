"""Measures the departments' applications during a drill or recovery. Their failures raise no error here."""

import math
import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from hashlib import sha256
from typing import Any

from dr_drills.drills.application_selection import EXCLUDED, ApplicationSelection, DrilledApplication
from dr_drills.drills.baseline import BaselineClient
from dr_drills.drills.guards.capacity import READINESS_RULES
from dr_drills.drills.history import find_first_action_s, find_outage_start_s
from dr_drills.drills.monitor import APPLICATION_PREFIX, compute_check_interval
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.run_log import RunLog
from dr_drills.time_source import TimeSource
from dr_drills.workloads.application_measure import RunTimes, count_application_losses, measure_application_outage
from dr_drills.workloads.attempts import Attempt, AttemptOutcome
from dr_drills.workloads.transaction_clients import TransactionClient
from dr_drills.workloads.waiting import POLL_INTERVAL_S, find_healthy_streak, find_last_acknowledged_time
from dr_drills.workloads.workload_runner import WorkloadRunner
from govcloud.text import Text, abbreviate_names, make_printable

BASELINE_GATE = "applications"
"""The id of the `gate` event that names the applications that were down before the run changed anything."""
BASELINE_S = 3.0
MIN_WAIT_S, RECOVERY_WAIT_S = 120.0, 60.0
"""How long to wait for an application that stays down: at least MIN_WAIT_S in a drill, else RECOVERY_WAIT_S."""
MAX_WAIT_S = 900.0
"""The longest wait for an application, so that an RTO of hours does not keep the faults active for hours."""
PROGRESS_GRACE_S, AGENT_INTERVAL_S = 30.0, 5.0
HOLD_MARGIN_S = 1.0
"""Added to the hold time: requests end out of order, so the measured recovery can follow the first success."""
AWAITED_FINDING = re.compile(rf"{APPLICATION_PREFIX}(?!S3[7-9] )")
"""Matches the applications' `status` findings that can clear with time: not jobs, size limits or certificates."""
ABORT_LIMIT_S = 30.0
"""How long a stopped run may take to identify its test records, and again to delete them."""
NEVER_ANSWERED = Text("the application never responded during the run", "该应用在运行期间从未应答")


class ApplicationWatch(ABC):
    """Waits for the applications to recover during a drill or recovery, and measures their outage and data loss."""

    def __init__(
        self,
        selection: ApplicationSelection,
        resolved: ResolvedScenario,
        log: RunLog,
        clock: TimeSource,
        note: Callable[[Text], None],
    ) -> None:
        self._selection, self._workload, self._resolved = selection, selection.workload, resolved
        self._log, self._clock, self._note = log, clock, note
        self._declared = {application.name: application for application in selection.applications}
        self._runner: WorkloadRunner | None = None
        self._unrecovered: set[str] = set()

    @contextmanager
    def run_clients(self, *, is_baseline: bool = False) -> Iterator[None]:
        """Run the applications' test clients for the duration of the block. In a baseline, no fault is expected."""
        if not self._workload.clients:
            yield
            return
        self._workload.backoff.is_baseline = is_baseline
        with self._workload.run_clients() as self._runner:
            for name in self._read_excluded():
                self._runner.stop_client(name)
            yield

    def drop_failing_clients(self, limit_s: float) -> None:
        """Stop measuring each application that is not required and still fails after `limit_s`; journal its name."""
        until_s = self._clock.monotonic() + limit_s
        pending = [client for client in self._list_watched() if not self._is_required(client.name)]
        while (pending := [one for one in pending if not self._has_been_up_for(one, BASELINE_S)]) and (
            self._clock.monotonic() < until_s
        ):
            self._clock.sleep(POLL_INTERVAL_S)
        down = {client.name: self._find_last_failure(client) for client in pending if not self._may_be_slow(client)}
        if down and self._runner:
            remarks = [f"{name} is not measured: {detail}" for name, detail in down.items()]
            self._log.write(EventKind.GATE, BASELINE_GATE, passed=True, down=down, remarks=remarks)
            for name in down:
                self._runner.stop_client(name)

    def wait_for_recovery(self, since_s: float) -> None:
        """Wait, with the faults still active, until the applications are stable again.

        Each application must work for the scenario's `hold` time after `since_s`, or pass its deadline.
        """
        fault_s = find_outage_start_s(self._log.events) or since_s
        able = [client for client in self._list_watched() if not self._has_lost_all_instances(client)]
        self._wait_until_stable({client: self._compute_deadline(client, fault_s) for client in able}, since_s)
        self._unrecovered = {client.name for client in self._list_watched() if not self._has_been_up_for(client, 0.0)}

    def count_before_rejoin(self, before_s: float) -> None:
        """Check for lost test transactions before the lost sites return, since their return can change the data.

        Only the transactions acknowledged until `before_s` are read back.
        """
        if self._resolved.faults or self._resolved.afterwards:
            serving = [client for client in self._list_watched() if self._has_been_up_for(client, 0.0)]
            self._workload.count_before_rejoin({client.name: before_s for client in serving})

    def wait_after_rejoin(self, since_s: float) -> None:
        """Wait, after the lost sites have rejoined, until the applications are stable again.

        Each application that has responded during this run must work for the scenario's `hold` time after `since_s`.
        """
        deadlines = {}
        for client in self._list_watched():
            if (served_s := find_last_acknowledged_time(self._list_attempts(client))) is not None:
                down_s = -math.inf if client.name in self._unrecovered else served_s
                deadlines[client] = self._compute_deadline(client, down_s)
        self._wait_until_stable(deadlines, since_s)

    def measure(self, outages: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
        """Return each application's outage and data loss for the journal. `outages` are those of the databases."""
        if not self._declared:
            return {}
        self._workload.count_at_end()
        attempts, excluded = self._workload.read_attempts(), self._read_excluded()
        clients, times = {client.name: client for client in self._workload.clients}, self._find_times()
        entries = []
        for name, application in self._declared.items():
            reason = application.skip_reason or self._explain_exclusion(excluded.get(name), attempts[name])
            if reason or times is None:
                entries.append({**application.document(), "not_measured": (reason or NEVER_ANSWERED)._asdict()})
            else:
                entries.append(self._measure_one(application, clients[name], attempts[name], times, outages))
        log = self._workload.attempt_log
        digest = {"applications_sha256": sha256(log.read_bytes()).hexdigest()} if log.exists() else {}
        return {"applications": entries, **digest}

    def delete_test_records(self, *, is_abort: bool) -> None:
        """Delete the run's test records from the applications. With `is_abort`, limit the time and count them first."""
        if is_abort:
            self._workload.count_at_end(ABORT_LIMIT_S)
        self._workload.delete_transactions(ABORT_LIMIT_S if is_abort else math.inf)

    def _measure_one(
        self,
        application: DrilledApplication,
        client: TransactionClient,
        attempts: Sequence[Attempt],
        times: RunTimes,
        outages: Sequence[Mapping[str, Any]],
    ) -> dict[str, Any]:
        writers = [
            one for one in outages if one["kind"] == "writer" and one["service"] in application.database_services
        ]
        back_s = max((one["back_s"] for one in writers if one["seconds"]), default=None)
        known = self._workload.receipts.get_receipts(client.name)
        has_files = client.kind.writes and any(step.counts == "file" for step in client.steps.read)
        baseline = [one for one in attempts if one.acknowledged and one.ended_s < times.begun_s]
        return {
            **application.document(),
            "not_measured": None,
            "served_from": baseline[-1].where if baseline else None,
            "kind": str(client.kind),
            "limit_s": application.rto_s + self._resolved.outage_limit_s - self._resolved.rto_s,
            "lost_all_instances": self._has_lost_all_instances(client),
            "outage": measure_application_outage(attempts, times, self._workload.compute_max_pause_s(client), back_s),
            "records": count_application_losses(attempts, known, "record") if client.kind.writes else None,
            "files": count_application_losses(attempts, known, "file") if has_files else None,
            "in_doubt": sum(one.outcome is AttemptOutcome.INDETERMINATE for one in attempts),
            "control": (known.control or "unknown") if client.kind.writes else None,
        }

    def _find_times(self) -> RunTimes | None:
        events = self._log.events
        fault_s = find_outage_start_s(events)
        if fault_s is None:
            return None
        faults = [event.clock_s for event in events if event.kind == EventKind.FAULT_INJECTED]
        needs_healing = self._resolved.scenario.expect.outage == "healed"
        recover_by_s = math.inf if needs_healing else _find_heal_start_s(events)
        begun_s = find_first_action_s(events) or fault_s
        return RunTimes(begun_s, fault_s, max([fault_s, *faults]), recover_by_s, self._resolved.hold_s)

    def _wait_until_stable(self, deadlines: dict[TransactionClient, float], since_s: float) -> None:
        """Wait until each test client has succeeded for the hold time after `since_s`, or its deadline has passed.

        A deadline is extended while the application is starting. A series of successful requests that began before the
        deadline may continue past it.
        """
        began_s = polled_s = self._clock.monotonic()
        awaited: list[TransactionClient] = []
        while pending := [one for one in deadlines if self._is_awaited(one, deadlines[one], since_s, began_s)]:
            now_s = self._clock.monotonic()
            if now_s - polled_s >= AGENT_INTERVAL_S:
                polled_s, failing = now_s, [client for client in pending if not self._has_been_up_for(client, 0.0)]
                if failing and failing != awaited:
                    self._note(_describe_wait(failing))
                awaited = failing
                for client in failing:
                    start_by_s = began_s + self._declared[client.name].start_timeout_s + PROGRESS_GRACE_S
                    is_due = now_s + PROGRESS_GRACE_S > deadlines[client] and now_s < start_by_s
                    if is_due and self._selection.is_starting(client.application):
                        deadlines[client] = now_s + PROGRESS_GRACE_S
            self._clock.sleep(POLL_INTERVAL_S)

    def _is_awaited(self, client: TransactionClient, deadline_s: float, since_s: float, began_s: float) -> bool:
        deadline_s = min(deadline_s, began_s + MAX_WAIT_S)
        streak = self._find_streak(client)
        if streak is None or streak[0] > deadline_s:
            return self._clock.monotonic() < deadline_s
        if self._clock.monotonic() > deadline_s + self._resolved.hold_s + PROGRESS_GRACE_S:
            return False
        return streak[1] - max(streak[0], since_s) < self._resolved.hold_s + HOLD_MARGIN_S

    def _has_been_up_for(self, client: TransactionClient, seconds: float) -> bool:
        streak = self._find_streak(client)
        return streak is not None and streak[1] - streak[0] >= seconds

    def _find_streak(self, client: TransactionClient) -> tuple[float, float] | None:
        """Return the times of the first and last success since a client's last interruption; None while it fails."""
        attempts, pause_s = self._list_attempts(client), self._workload.compute_max_pause_s(client)
        return find_healthy_streak(attempts, self._clock.monotonic(), pause_s)

    def _has_lost_all_instances(self, client: TransactionClient) -> bool:
        """Return whether all of an application's servers are at sites that the drill has taken down."""
        sites = {instance.site for instance in client.application.instances}
        return bool(sites) and sites <= self._resolved.downed_sites

    def _list_watched(self) -> list[TransactionClient]:
        excluded = self._read_excluded()
        return [client for client in self._workload.clients if client.name not in excluded]

    def _list_attempts(self, client: TransactionClient) -> Sequence[Attempt]:
        return self._runner.attempts(client.name) if self._runner else ()

    def _find_last_failure(self, client: TransactionClient) -> str:
        failures = (one.detail for one in reversed(self._list_attempts(client)) if not one.acknowledged)
        return next(failures, "no answer in time")

    def _read_excluded(self) -> dict[str, str]:
        gates = (e for e in self._log.events if e.kind == EventKind.GATE and e.row == BASELINE_GATE)
        return {name: detail for event in gates for name, detail in event.data["down"].items()}

    def _may_be_slow(self, client: TransactionClient) -> bool:
        """Return whether a client has had responses, and none of its requests has failed."""
        attempts = self._list_attempts(client)
        return bool(attempts) and all(one.acknowledged for one in attempts)

    def _explain_exclusion(self, failure: str | None, _attempts: Sequence[Attempt], /) -> Text | None:
        if failure is None:
            return None
        return Text(f"it was already down before the run: {failure}", f"运行开始前已不可用：{failure}")

    @abstractmethod
    def _is_required(self, name: str, /) -> bool:
        """Return whether an application must work before the run may begin."""

    @abstractmethod
    def _compute_deadline(self, client: TransactionClient, down_s: float, /) -> float:
        """Return until when to wait for an application that has been down since `down_s`."""


class DrillApplicationWatch(ApplicationWatch):
    """A drill begins only if the affected applications work, and waits for each of them as long as its RTO."""

    def list_required_clients(self) -> list[BaselineClient]:
        """Return the clients of the applications that must work before a drill begins."""
        return [
            BaselineClient.from_runner(
                self._runner, one.name, self._workload.compute_max_pause_s(one), is_application=True
            )
            for one in self._list_watched()
            if self._runner and self._is_required(one.name)
        ]

    def list_blocking_findings(self, findings: Sequence[str]) -> list[str]:
        """Return the `status` findings that a required application is not ready. It may have no probe to show that."""
        names = filter(self._is_required, self._declared)
        prefixes = tuple(f"{APPLICATION_PREFIX}{rule} {name} " for name in names for rule in READINESS_RULES)
        return [line for line in findings if line.startswith(prefixes)]

    def end_baseline(self) -> None:
        """Let the clients overlap their requests, as an outage is expected from now on."""
        self._workload.backoff.is_baseline = False

    def wait_for_instances(self, list_findings: Callable[[], Sequence[str]]) -> None:
        """Wait for the application servers that the drill took down, so that the cloud ends as healthy as it began.

        `status` findings that existed before the drill are not waited for.
        """
        if not self._declared:
            return
        gates = (event for event in self._log.events if event.kind == EventKind.GATE)
        known = {line.partition(": ")[0] for event in gates for line in event.data.get("remarks") or ()}
        start_s = max(application.start_timeout_s for application in self._declared.values())
        began_s = self._clock.monotonic()
        until_s = began_s + min(MAX_WAIT_S, max(MIN_WAIT_S, start_s + PROGRESS_GRACE_S))
        while new := [
            one for one in list_findings() if AWAITED_FINDING.match(one) and one.partition(": ")[0] not in known
        ]:
            if self._clock.monotonic() > until_s:
                lines = make_printable("; ".join(new))
                self._note(
                    Text(
                        f"some applications are still unhealthy after the sites rejoined: {lines}",
                        f"各中心重新加入后仍有应用异常：{lines}",
                    )
                )
                return
            self._clock.sleep(compute_check_interval(self._clock.monotonic() - began_s))

    def _is_required(self, name: str, /) -> bool:
        application = self._declared[name]
        return application.is_affected and application.skip_reason != EXCLUDED

    def _compute_deadline(self, client: TransactionClient, down_s: float, /) -> float:
        rto_s = self._declared[client.name].rto_s
        return max(self._clock.monotonic() + MIN_WAIT_S, down_s + rto_s + self._resolved.hold_s)


class RecoveryApplicationWatch(ApplicationWatch):
    """A recovery begins whatever state the applications are in, and waits for them only briefly."""

    def _is_required(self, _name: str, /) -> bool:
        return False

    def _compute_deadline(self, _client: TransactionClient, _down_s: float, /) -> float:
        return self._clock.monotonic() + RECOVERY_WAIT_S

    def _may_be_slow(self, client: TransactionClient) -> bool:
        """A recovery does not wait for the first response."""
        return not self._list_attempts(client) or super()._may_be_slow(client)

    def _explain_exclusion(self, failure: str | None, attempts: Sequence[Attempt], /) -> Text | None:
        # A recovery begins with the databases down, so it cannot determine whether the application worked before.
        if failure is None and not any(one.acknowledged for one in attempts):
            return NEVER_ANSWERED
        return super()._explain_exclusion(failure, attempts)


def _find_heal_start_s(events: Sequence[Event]) -> float:
    """Return when the run began to heal the faults that were still active after its hold phase; else infinity."""
    is_held = False
    for event in events:
        is_held = is_held or (event.kind == EventKind.PHASE_ENDED and event.data.get("phase") == "hold")
        if is_held and event.kind == EventKind.HEAL_INTENT:
            return event.clock_s
    return math.inf


def _describe_wait(clients: Sequence[TransactionClient]) -> Text:
    titles = abbreviate_names(client.application.title for client in clients)
    return Text(f"waiting for {titles.en}", f"正在等待{titles.zh}")
