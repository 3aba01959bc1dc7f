"""The call with which the controller acts on a data flow."""

from __future__ import annotations

import logging
from dataclasses import dataclass
from math import inf
from typing import Any

import psycopg

from playbooks.host.backup.restore_types import (
    PostgresCall,
)
from playbooks.host.calls import Channel
from playbooks.host.flows.migration import open_migration
from playbooks.host.flows.replicator import Replicator, open_replicator
from playbooks.host.flows.rows import count_rows
from playbooks.host.flows.settings import FlowProblem, convert_error, load_settings
from playbooks.host.paths import PATRONI_VENV


@dataclass(frozen=True)
class ActOnFlow(PostgresCall[dict[str, Any]]):
    """Runs `compare`, `resync`, `start`, `cut-over` or `roll-back`. `window_s` is the time left for a cut-over.

    The reply is the action's result as journals record it, which has a `problem` if the action failed.
    """

    flow: str
    action: str
    window_s: float = inf
    interpreter = f"{PATRONI_VENV}/bin/python"

    def run(self, _: Channel, /) -> dict[str, Any]:
        logging.disable()  # psycopg logs whole errors, which quote rows
        try:
            return _run_action(self.action, self.flow, self.window_s)
        except (FlowProblem, psycopg.Error) as error:
            problem = convert_error(error)
            others = [(other.code, other.detail) for other in problem.others]
            return {"problem": problem.code, "detail": problem.detail, "differing_rows": problem.rows, "others": others}


def _run_action(action: str, name: str, window_s: float) -> dict[str, Any]:
    flow = next((flow for flow in load_settings()[0] if flow.name == name), None)
    if flow is None:
        raise FlowProblem("not-running")
    if flow.max_downtime_s is None:
        with open_replicator(flow) as replicator:
            return _compare_or_overwrite(replicator, action)
    with open_migration(flow, is_starting=action == "start") as migration:
        if action == "start":
            return migration.start_copy()
        if action in {"cut-over", "roll-back"}:
            return migration.switch_to(migration.new if action == "cut-over" else migration.old, window_s)
        with migration.hold_open_side() as side:
            if action == "compare":
                migration.schemas.require_equal()
            return _compare_or_overwrite(side.outflow, action)


def _compare_or_overwrite(replicator: Replicator, action: str) -> dict[str, Any]:
    found = replicator.resynchronise(overwrite=True) if action == "resync" else replicator.compare_tables()
    return count_rows(found) | {
        key: sum(getattr(table, key) for table in found.values()) for key in ("missing", "extra")
    }
