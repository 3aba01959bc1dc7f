"""What a department's probe needs from each kind of database, and the modules that provide it."""

from collections.abc import Sequence
from typing import Protocol

from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.probes.sql_steps import mysql, postgresql
from health.probes.step_values import StepResponse


class SqlStepEngine(Protocol):
    """The module that runs a probe's SQL statement in one kind of database."""

    def run_step(
        self,
        login: DatabaseLogin,
        keys: ProbeCredentials,
        statement: str,
        parameters: Sequence[str],
        seconds: float,
        *,
        writes: bool,
    ) -> StepResponse:
        """Raises NotReached if the login fails, and NoAnswer if the statement failed or its outcome is unknown."""


SQL_STEP_ENGINES: dict[str, SqlStepEngine] = {"mysql": mysql, "postgresql": postgresql}
