"""Runs `govcloud migrate` by logical replication, for a database that a wave moves between two services."""

from datetime import UTC, datetime
from math import inf

from govcloud.errors import GovcloudError
from govcloud.text import Text
from operations.data_flows.actions import AlreadyCutOver, measure_open_window, perform_change, plan_actions
from operations.maintenance.migrate import MigrationResult
from operations.restore.report import record_restore_run
from operations.restore.service import RestoreService
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.derived.data_flows import ResolvedDataFlow, list_data_flows
from topology.model import Cloud


def find_migration_flow(cloud: Cloud, database: str, services: set[str]) -> ResolvedDataFlow | None:
    """Return the data flow of the migration wave that moves `database` between the two `services`, or None."""
    flows = (flow for flow in list_data_flows(cloud) if flow.wave and flow.target.name == database)
    return next((flow for flow in flows if {end.service for end in flow.ends} == services), None)


def choose_actions(flow: ResolvedDataFlow, to: str, *, cut_over: bool, cancel: bool) -> list[str]:
    """Return the wave actions, such as `start` and `cut-over`, that the options of `govcloud migrate` stand for.

    `to` is the destination service. Once the application uses the wave's target, `to` is the wave's source, so
    `cut-over` and `roll-back` swap their meanings.
    """
    is_forward = to == flow.target.service
    if cancel:
        return ["roll-back" if is_forward else "cut-over"]
    if is_forward:
        return ["start", "cut-over"] if cut_over else ["start"]
    return ["roll-back" if cut_over else "compare"]


def migrate_online(deployed: DeployedCloud, flow: ResolvedDataFlow, actions: list[str]) -> MigrationResult:
    """Run the wave actions for one database under one journal and report. Re-raises the error if an action fails."""
    failure: BaseException | None = None
    service, note = RestoreService(deployed, flow.wave), deployed.note
    with record_restore_run(service, actions[-1]) as report:
        try:
            for action in actions:
                is_timed = action == "cut-over"
                window_s = measure_open_window(service.cloud, flow.wave, datetime.now(UTC)) if is_timed else inf
                plan_actions(report, action, [flow.name], second_person=False)
                perform_change(service, report, report.changes[-1], window_s)
        except (GovcloudError, KeyboardInterrupt) as error:
            if not (isinstance(error, AlreadyCutOver) and "cut-over" in actions):
                failure = error  # the report records it and does not pass it on
                raise
            # The primary has finished the cut-over of an earlier command that was killed.
            report.changes[-1].action, report.changes[-1].state = "cut-over", "done"
            note(Text("the cut-over was already complete", "割接此前已完成"))
    note(Text(f"report: {report.page}", f"报告：{report.page}"))
    if failure:
        raise failure
    return MigrationResult(report.changes[-1].result.get("tables", {}), report.seconds, [])
