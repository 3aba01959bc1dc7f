"""What `recover` and `switchover` share: their options and JSON result, and confirming and executing a plan."""

from collections.abc import Iterable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING, Any

from commands.drill.run import VERDICT_ERRORS, create_progress_printer, report_run
from commands.plan_text import TO_TYPE
from commands.terminal import create_terminal
from govcloud.console import Console
from govcloud.errors import GateRefused
from govcloud.text import Text

if TYPE_CHECKING:
    from dr_drills.drills.active_run import ActiveRun
    from dr_drills.drills.planning import DrillOptions, PlannedRun
    from topology.planning.steps import PlanKind


SIGNING_ERRORS = frozenset(
    {
        *("approval-required", "approval-rejected", "approver-not-authorized"),
        *("attestation-required", "attestation-rejected", "plan-stale"),
    }
)
"""The refusals after which the present plan must be signed."""
SEE_ABOVE = Text(f'see "{TO_TYPE.en}" above', f"见上方“{TO_TYPE.zh}”")
TO_RUN = Text("to do this, run:", "如需执行上述操作：")


@dataclass(frozen=True)
class RecoverOptions:
    """The options of `recover` and `switchover`: `to` is the new primary's site; `drill_options` holds approvals.

    `applications` and `sites` select protected servers, and `at` their recovery points.
    """

    drill_options: DrillOptions
    to: str = ""
    plan_only: bool = False
    watch: bool = False
    yes: bool = False
    alone: bool = False
    applications: tuple[str, ...] = ()
    sites: tuple[str, ...] = ()
    at: datetime | None = None

    @property
    def names_servers(self) -> bool:
        return bool(self.applications or self.sites)


@dataclass
class RecoverResult:
    """The JSON result of one `recover` or `switchover` command."""

    services: Mapping[str, Any] = field(default_factory=dict)
    way_out: Mapping[str, Any] | None = None
    runs: list[Mapping[str, Any]] = field(default_factory=list)
    closed: list[Mapping[str, Any]] = field(default_factory=list)
    findings: list[Mapping[str, Any]] = field(default_factory=list)
    remaining: list[Mapping[str, Any]] = field(default_factory=list)
    warnings: list[Mapping[str, Any]] = field(default_factory=list)
    repairs: list[Mapping[str, Any]] = field(default_factory=list)
    clients: Mapping[str, Any] = field(default_factory=dict)
    whole_servers: Mapping[str, Any] | None = None
    plan_kinds: set[PlanKind] = field(default_factory=set)
    """The plans that the command has started or resumed. The document has them in `runs`."""

    def emit(self, console: Console, code: int) -> int:
        fields = {name: value for name, value in vars(self).items() if name != "plan_kinds"}
        console.print_document({"ok": not code, "exit_code": code, **fields})
        return code


def say_lines(console: Console, lines: Iterable[Text]) -> None:
    for line in lines:
        console.say(line)


def confirm_plan(console: Console, planned: PlannedRun, options: RecoverOptions) -> None:
    """Ask the operator to confirm a plan, unless --yes was given.

    Do not ask if the plan needs a second person's approval and none was given: starting the plan then fails with a
    message that explains how to get the approval.
    """
    if not options.yes and not (planned.needs_second_person and not options.drill_options.approval):
        require_confirmation(console, Text("Run this plan? (yes/no)", "执行该方案？(yes/no)"))


def require_confirmation(console: Console, question: Text) -> None:
    if not create_terminal(console).confirm(question, "yes"):
        # Repairs that were confirmed earlier in the same command may already have run.
        what = Text("not confirmed; the proposed action was not started", "未确认；未执行所提议的操作")
        raise GateRefused(what, code="not-confirmed")


def execute_run(console: Console, run: AbstractContextManager[ActiveRun], result: RecoverResult) -> int:
    """Execute a recovery or switchover plan, add its summary to `result`, and return its verdict's exit code."""
    with run as open_run, create_progress_printer(console, open_run) as timeline:
        result.plan_kinds |= {request.kind for request in open_run.resolved.courses}
        ended = open_run.execute(timeline.print_event)
    result.runs.append(report_run(console, ended))
    failure = VERDICT_ERRORS[ended.verdict]
    return failure.exit_code if failure else 0
