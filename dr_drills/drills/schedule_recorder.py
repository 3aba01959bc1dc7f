"""Records the start and the outcome of a scheduled run, in the state directory and on the monitoring servers."""

import re
import socket
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from datetime import UTC, datetime

from dr_drills.drills.publish import publish_scheduled_run
from dr_drills.drills.scheduled_runs import ScheduledOutcome, ScheduledRun, save_scheduled_run
from dr_drills.drills.window import find_next_scheduled_time
from govcloud.errors import GovcloudError, convert_os_error
from govcloud.text import NOTHING, Text
from playbooks.controller.connections import connect_hosts
from playbooks.controller.deployed_cloud import DeployedCloud


class ScheduleRecorder:
    """Records the start and outcome of a scheduled drill. `calendars` has the matching drills' schedules by name.

    A failure to record causes only a warning, because it must not stop the drill. The monitoring servers then raise an
    alert for the missing result.
    """

    def __init__(self, deployed: DeployedCloud, calendars: Mapping[str, str]) -> None:
        self._deployed, self._note = deployed, deployed.note
        self._runs: list[ScheduledRun] = []
        began, controller = datetime.now(UTC), re.sub(r"[^A-Za-z0-9.-]", "-", socket.gethostname())
        with self._warn_on_failure():
            for name, calendar in calendars.items():
                next_due = find_next_scheduled_time(calendar, began)
                self._runs.append(
                    ScheduledRun(drill=name, calendar=calendar, controller=controller, began=began, next_due=next_due)
                )

    def record_start(self) -> None:
        """Publish the start of the drill to the monitoring servers, so that an alert fires if it never ends."""
        self._publish()

    def record_outcome(self, outcome: ScheduledOutcome, code: str = "", message: Text = NOTHING) -> None:
        changes = {"ended": datetime.now(UTC), "outcome": outcome, "code": code, "message": message._asdict()}
        self._runs = [run.model_copy(update=changes) for run in self._runs]
        with self._warn_on_failure():
            for run in self._runs:
                save_scheduled_run(self._deployed.home, run)
        self._publish()

    def _publish(self) -> None:
        if not self._deployed.cloud.of_kind("monitoring"):
            return
        with self._warn_on_failure():
            inventory = self._deployed.inventory
            monitors = [host.name for host in inventory.registry.of_kind("monitoring")]
            # These are new connections, because the drill may have broken those of the cloud.
            with closing(connect_hosts(inventory)) as hosts:
                for run in self._runs:
                    publish_scheduled_run(run, hosts, monitors, self._note)

    @contextmanager
    def _warn_on_failure(self) -> Iterator[None]:
        try:
            yield
        except (GovcloudError, OSError) as error:
            cause = convert_os_error(error) if isinstance(error, OSError) else error
            self._note(
                Text(f"cannot record the scheduled run: {cause.say('en')}", f"无法记录本次定时演练：{cause.say('zh')}")
            )
