"""Runs an operator's actions on data flows, with the journal, approvals and reports that restores use."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from contextlib import closing, contextmanager
from hashlib import sha256
from pathlib import Path
from typing import Any

from dr_drills.drills.cloud import build_ssh_hosts
from dr_drills.failover.hosts.flow_actions import run_flow_action
from govcloud.errors import AnswerNo, OutsideFailed
from health.probes.data_flows import explain_problem
from inventories.loading import open_inventory, use_inventory_routes
from operations.restore.report import RestoreReport, record_restore_run
from operations.restore.run import require_second_person
from operations.restore.service import NoteCallback, RestoreService
from topology.load import read


@contextmanager
def open_flow_hosts(path: Path, name: str, note: NoteCallback) -> Iterator[RestoreService]:
    """Yield SSH access to a cloud's database hosts. Runs are journaled under `name`."""
    inventory = open_inventory(path, os.environ, note)
    use_inventory_routes(inventory)
    with closing(build_ssh_hosts(inventory)) as ssh:
        yield RestoreService(name, path, inventory.cloud, read(path).digest, inventory.home, inventory, ssh, {}, note)


def perform_action(service: RestoreService, flow: str, action: str, *options: str) -> dict[str, Any]:
    """Return the result of an action. Raises AnswerNo if rows differ, and OutsideFailed for any other problem."""
    result = run_flow_action(service.fleet, service.hosts, flow, action, *options)
    if "problem" not in result:
        return result
    what, fix = explain_problem(result["problem"], result["detail"])
    if result.get("differing_rows"):
        raise AnswerNo(what, code="flow-rows-differ", where=flow, fix=fix)
    raise OutsideFailed(what, code="flow-action-failed", where=flow, fix=fix)


def plan_actions(report: RestoreReport, action: str, flows: list[str]) -> str:
    """Add the action on each flow to the report, and return the digest that an approver signs."""
    report.changes += [{"action": action, "flow": flow, "state": "not-done", "kept": []} for flow in flows]
    report.plan_sha256 = sha256(json.dumps([action, flows]).encode()).hexdigest()
    return report.plan_sha256


def perform_change(service: RestoreService, report: RestoreReport, change: dict[str, Any], *options: str) -> None:
    """Journal one planned change, and then make it."""
    change["state"] = "unknown"
    report.save()
    change.update(perform_action(service, change["flow"], change["action"], *options), state="done")
    report.save()


def overwrite_target(service: RestoreService, approval: Path | None) -> RestoreReport:
    """Resynchronise the flow that `service` is named after. This can delete rows, so it needs a second person."""
    with record_restore_run(service, "resync") as report:
        plan = plan_actions(report, "resync", [service.name])
        report.record_approval(require_second_person(service, plan, approval, "", report.read_used_approvals("resync")))
        perform_change(service, report, report.changes[0])
    return report
