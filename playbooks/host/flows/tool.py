"""Runs one action on a data flow for the controller, and prints the result or the problem as JSON."""

from __future__ import annotations

import json
import logging
import sys
from typing import Any

import psycopg

from playbooks.host.database.patroni_limits import CONNINFO
from playbooks.host.flows.migration import open_migration
from playbooks.host.flows.replicator import Replicator, open_replicator
from playbooks.host.flows.rows import count_rows
from playbooks.host.flows.settings import FlowProblem, convert_error, fetch_value, load_settings


def run_action(action: str, name: str = "", window_s: str = "inf") -> dict[str, Any]:
    """Run `compare`, `resync`, `start`, `cut-over` or `roll-back` on the data flow `name`, and return the result.

    `window_s` is the time left in the cut-over window. The action `role` only reports whether this host is the primary.
    """
    if action == "role":
        with psycopg.connect(CONNINFO) as connection:
            return {"is_primary": not fetch_value(connection, "SELECT pg_is_in_recovery()")}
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
            return migration.switch_to(migration.new if action == "cut-over" else migration.old, float(window_s))
        with migration.hold_open_side() as side:
            if action == "compare":
                migration.schemas.require_equal()
            return _compare_or_overwrite(side.outflow, action)


def _compare_or_overwrite(replicator: Replicator, action: str) -> dict[str, Any]:
    found = replicator.resynchronise(overwrite=True) if action == "resync" else replicator.compare_tables()
    return count_rows(found) | {
        key: sum(getattr(table, key) for table in found.values()) for key in ("missing", "extra")
    }


if __name__ == "__main__":
    logging.disable()  # psycopg logs whole errors, which quote rows
    try:
        print(json.dumps(run_action(*sys.argv[1:])))
    except (FlowProblem, psycopg.Error) as error:
        problem = convert_error(error)
        others = [(other.code, other.detail) for other in problem.others]
        found = {"problem": problem.code, "detail": problem.detail, "differing_rows": problem.rows, "others": others}
        print(json.dumps(found))
