"""Decides whether `govcloud recover` stops the command that holds the cloud's lock, and does so."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from commands.recover.execution import RecoverOptions, require_confirmation
from govcloud.console import Console
from govcloud.errors import GateRefused
from govcloud.text import Text
from topology.planning.cluster_state import Tristate

if TYPE_CHECKING:
    from commands.recover.diagnosis import CloudDiagnosis
    from govcloud.home import StateDirectory

CONFIRM_S = 5.0
"""How long an outage must outlast its first diagnosis. A deployment or a switchover pauses writes for less."""
MAX_REFUSALS = 8
STOP_OTHER = Text("Stop that command and take over its lock? (yes/no)", "中止该命令并接管其锁？(yes/no)")
RUN_WITHOUT_YES = Text(
    "clients are served, so --yes does not stop that command; wait for it, or run `recover` without --yes",
    "业务正常，因此 --yes 不会中止该命令；请等待其结束，或不带 --yes 执行 `recover`",
)


class LockTakeover:
    """Takes the lock over if the operator agrees or, with --yes, if two diagnoses in a row show an outage."""

    def __init__(self, console: Console, home: StateDirectory, options: RecoverOptions) -> None:
        self._console, self._home, self._options, self._refusals = console, home, options, 0

    def resolve(self, refusal: GateRefused, diagnosis: CloudDiagnosis) -> None:
        """Return when the cloud should be diagnosed again. Raises `refusal` if the other command is to continue."""
        from stacks.rollout.recovery_lock import take_over_cloud_lock

        self._refusals += 1
        if self._refusals > MAX_REFUSALS:
            raise refusal
        self._console.note(refusal.what)
        if not self._options.yes:
            require_confirmation(self._console, STOP_OTHER)
        elif all(client.served is Tristate.YES for client in diagnosis.state.clients):
            refusal.fix = RUN_WITHOUT_YES
            raise refusal
        elif self._refusals == 1:
            time.sleep(CONFIRM_S)
            return
        if not take_over_cloud_lock(self._home, self._console.note):
            raise refusal
