"""Counts the test writes that a run lost, records its measurements, and deletes its test data."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from dr_drills.drills.application_watch import ApplicationWatch
from dr_drills.drills.environment import RunEnvironment
from dr_drills.drills.history import find_first_action_s, find_outage_start_s
from dr_drills.drills.leftovers import delete_rows_and_objects
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.run_log import RunLog
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from dr_drills.workloads.measure import MeasurementInput
from govcloud.errors import GovcloudError
from govcloud.text import Text


class LossCounter:
    """Counts the test writes that a drill or recovery lost, by reading them back, and then deletes them.

    `folder` is the run's directory. `objects` holds the test clients of the object store, if there are any.
    """

    def __init__(
        self,
        resolved: ResolvedScenario,
        environment: RunEnvironment,
        log: RunLog,
        applications: ApplicationWatch,
        folder: Path,
    ) -> None:
        self._resolved, self._log, self._applications, self._folder = resolved, log, applications, folder
        self._workload, self._clock, self._note = environment.workload, environment.clock, environment.listener.note
        # A real recovery skips the test uploads and the comparison of data flows.
        self.flows = None if resolved.scenario.is_recovery else environment.flows
        self.objects = None if resolved.scenario.is_recovery else self._workload.objects
        self._markers_before: frozenset[str] | None = None
        self._markers_read_s = 0.0

    def read_before_rejoin(self) -> float:
        """Read the test rows before the lost sites return, and return when the reading began."""
        self._markers_read_s, self._markers_before = self._clock.monotonic(), self._read_markers()
        return self._markers_read_s

    def count_losses(self, rejoin_s: float | None) -> None:
        """Measure outages and lost writes, record them in the journal, and delete the test data.

        This is the run's `count` phase. `rejoin_s` is how long the cloud took to become healthy after the faults ended.
        """
        with self._log.phase("count"):
            measurements = self._measure_outcome(self._read_markers(), rejoin_s)
            objects = self.objects.measure() if self.objects else {}
            applications = self._applications.measure(measurements["outages"])
            flows = self.flows.measure() if self.flows else {}
            self._log.write(EventKind.MEASURED, "count", **measurements, **objects, **applications, **flows)
            # This can take minutes. A run that resumes meanwhile counts the rows again, so they are deleted last.
            self._applications.delete_test_records(is_abort=False)
            self.delete_test_data()

    def delete_test_data(self) -> None:
        """Delete the run's test rows and objects, and warn about any that could not be deleted."""
        delete_rows_and_objects(self._workload, self._folder, self._note)

    def _measure_outcome(self, after: frozenset[str] | None, rejoin_s: float | None) -> Mapping[str, Any]:
        events = self._log.events
        inputs = MeasurementInput(
            attempt_log=self._folder / ATTEMPTS_FILE,
            begun_s=find_first_action_s(events),
            fault_s=find_outage_start_s(events),
            hold_s=self._resolved.hold_s,
            markers_before=self._markers_before,
            before_s=self._markers_read_s,
            markers_after=after,
            rejoin_s=rejoin_s,
        )
        return self._workload.measure(inputs)

    def _read_markers(self) -> frozenset[str] | None:
        try:
            return self._workload.read_markers()
        except GovcloudError as error:
            self._note(
                Text(
                    f"cannot read the test rows to count lost writes: {error.say('en')}",
                    f"无法读取测试标记：{error.say('zh')}",
                )
            )
            return None
