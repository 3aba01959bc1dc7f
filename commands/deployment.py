"""`govcloud deploy`: runs the phases build, configure, reimage, patch and verify."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.maintenance import Maintenance, rollout_tables
from commands.plays import PlayTerminal, configure_tables
from commands.tables import run_tables
from govcloud.console import Table
from govcloud.errors import GovcloudError, Interrupted
from govcloud.text import Text

if TYPE_CHECKING:
    from health.smoke_tests.verify import VerifyReport
    from operations.maintenance.rollout import HostRollout
    from playbooks.controller.report import ConfigureReport
    from stacks.rollout.options import RunOptions
    from stacks.rollout.report import RunReport

_SMOKE_TEST_COLUMNS = (
    Text("service", "服务"),
    Text("smoke test", "验证项"),
    Text("location", "位置"),
    Text("result", "结果"),
    Text("", ""),
)
_RENEWAL_HINT = Text(
    "certificates expire within 180 days; `govcloud secrets schedule PATH` writes a timer that renews them",
    "证书将在 180 天内到期；`govcloud secrets schedule PATH` 可生成自动续期的定时器",
)


@dataclass(frozen=True)
class DeployReport:
    """The results of the deployment phases; None for a phase that did not run."""

    build: RunReport
    configure: ConfigureReport | None = None
    verify: VerifyReport | None = None
    halt_error: GovcloudError | None = None
    """The error that stopped a later phase; kept here so that the results of earlier phases are still reported."""
    reimage: HostRollout | None = None
    patch: HostRollout | None = None
    removed: Sequence[dict[str, str]] = ()

    @property
    def _phases(self) -> tuple[RunReport | ConfigureReport | HostRollout | VerifyReport, ...]:
        return tuple(
            phase for phase in (self.build, self.configure, self.reimage, self.patch, self.verify) if phase is not None
        )

    @property
    def exit_code(self) -> int:
        """The highest exit code of all phases."""
        return max(told.exit_code for told in (*self._phases, self.halt_error) if told)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        told = tuple(message for phase in self._phases for message in phase.messages)
        return (*told, self.halt_error) if self.halt_error else told

    def document(self) -> dict[str, Any]:
        """Return the JSON document of the build phase, with the other phases nested in it."""
        from stacks.rollout.report import error_document

        built = self.build.document()
        return {
            **built,
            "errors": [*built["errors"], *([error_document(self.halt_error)] if self.halt_error else ())],
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "configure": self.configure.document() if self.configure else None,
            "removed": list(self.removed),
            "reimage": self.reimage.document() if self.reimage else None,
            "patch": self.patch.document() if self.patch else None,
            "verify": self.verify.document() if self.verify else None,
        }


@dataclass(frozen=True)
class HostOptions:
    """The options of `deploy` that apply to hosts."""

    limit: tuple[str, ...] = ()
    move_data: bool = False
    reimage: bool = False
    patch: bool = True


def deploy(path: Path, build: RunOptions, hosts: HostOptions, terminal: PlayTerminal) -> DeployReport:
    """Run the deployment phases up to `build.until`.

    Hosts are configured even if the build failed at some site. Reimaging, patching and smoke tests run only if
    configuration succeeded completely.
    """
    from health.preflight.preflight import require_deployable
    from playbooks.controller.configure import configure
    from playbooks.controller.selection import ConfigureOptions
    from stacks.rollout.deploy import deploy as build_cloud

    maintenance = Maintenance(path, terminal, yes=build.yes)
    removed = maintenance.prune(build)
    built = build_cloud(
        path, build, terminal, gate=require_deployable, turn=maintenance.turn, prepare=maintenance.prepare
    )
    report = DeployReport(built, removed=removed)
    if build.until == "build" or built.exit_code == Interrupted.exit_code:
        return report
    if built.ended:
        terminal.tell(run_tables(built))
    yes = build.yes or bool(built.ended)
    options = ConfigureOptions(hosts.limit, build.sites, build.refresh, yes, hosts.move_data, built.waiting)
    try:
        maintenance.reclaim_etcd_space(built.cloud)
        skip = maintenance.find_hosts_on_other_release() if hosts.reimage else frozenset()
        configured = configure(path, replace(options, skip=skip), terminal)
        report = replace(report, configure=configured)
        if configured.exit_code or not (configured.hosts or skip):
            return report
        if hosts.reimage and not report.exit_code:
            report = replace(report, reimage=maintenance.reimage(options))
        if hosts.patch and not report.exit_code:
            report = replace(report, patch=maintenance.patch(options))
    except GovcloudError as error:
        if isinstance(error, Interrupted) or not (built.messages or report.configure):
            raise
        return replace(report, halt_error=error)
    if configured.plays:
        terminal.note(_RENEWAL_HINT)
    if build.until == "configure" or any(one and one.exit_code for one in (report.reimage, report.patch)):
        return report
    return replace(report, verify=run_smoke_tests(path, terminal))


def run_smoke_tests(path: Path, terminal: PlayTerminal) -> VerifyReport | None:
    """Smoke-test every service whose hosts are all configured. Return None if there is no such service."""
    from health.smoke_tests.verify import verify_services
    from operations.maintenance.deployed_cloud import DeployedCloud
    from playbooks.controller.configured import configured_services

    cloud = DeployedCloud(path, terminal.note)
    if cloud.keys is None or not (services := configured_services(cloud.opened)):
        return None
    return verify_services(cloud.opened.inventory.variables, cloud.keys, only=services)


def deploy_tables(report: DeployReport) -> Iterator[Table]:
    """Yield the tables of each phase that ran."""
    yield from run_tables(report.build)
    if report.configure:
        yield from configure_tables(report.configure)
    yield from rollout_tables(report.reimage, report.patch)
    if report.verify:
        yield verify_table(report.verify)


def verify_table(report: VerifyReport) -> Table:
    """Return a table with one row per smoke test."""
    rows = tuple((row.subject, row.rule, row.where, str(row.verdict), row.message) for row in report.rows)
    return Table(_SMOKE_TEST_COLUMNS, rows)
