"""Runs the phases of `govcloud deploy` (build, configure, reimage, patch, verify) and plans their host changes."""

# ruff: noqa: PLC0415 - each phase imports its own packages, so a run does not load those of the phases it skips
from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from functools import cached_property, partial
from pathlib import Path
from threading import Event
from typing import TYPE_CHECKING, Any, Protocol

from govcloud.errors import GateRefused, GovcloudError, Interrupted
from govcloud.text import Text
from operations.deployment_plan import DeploymentPlan
from topology.language.read_once import freeze_inputs

if TYPE_CHECKING:
    from health.smoke_tests.verify import VerifyReport
    from operations.maintenance.deployed_cloud import DeployedCloud
    from operations.maintenance.restart_order import RestartCoordinator
    from operations.maintenance.rollout import HostRollout
    from playbooks.controller.application_data import DataPlan
    from playbooks.controller.configure import ConfigureTerminal
    from playbooks.controller.report import ConfigureReport
    from playbooks.controller.selection import ConfigureOptions
    from stacks.rollout.options import RunOptions
    from stacks.rollout.plan import PlanReport
    from stacks.rollout.report import RunReport
    from stacks.rollout.terminal import Terminal
    from stacks.rollout.workspace import Workspace
    from stacks.store.sharing import PushState
    from topology.changes.defaults import ChangedDefault
    from topology.model import Cloud

    class DeployTerminal(Terminal, ConfigureTerminal, Protocol):
        """The user interface of all deployment phases."""

        def show_build_result(self, report: RunReport) -> None:
            """Show the result of creating the OpenStack resources, before the hosts are configured."""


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
        """The highest exit code of all deployment phases that ran."""
        return max(result.exit_code for result in (*self._phases, self.halt_error) if result)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        messages = tuple(message for phase in self._phases for message in phase.messages)
        return (*messages, self.halt_error) if self.halt_error else messages

    def document(self) -> dict[str, Any]:
        """Return the deployment's result as JSON: the build phase at the top level, the later phases nested in it."""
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
    retire_data: frozenset[str] = frozenset()


@freeze_inputs()
def deploy(path: Path, build: RunOptions, hosts: HostOptions, terminal: DeployTerminal) -> DeployReport:
    """Run the deployment phases up to `build.until`.

    Hosts are configured even if the build failed at some site. Reimaging, patching and smoke tests run only if
    configuration succeeded completely. With `build.departments`, `hosts.limit` defaults to their services.
    """
    from stacks.rollout.joining import warn_of_stale_replicas

    maintenance = Maintenance(path, terminal, yes=build.yes)
    report = _run_phases(maintenance, build, hosts)
    if maintenance.workspace and report.exit_code != Interrupted.exit_code:
        warn_of_stale_replicas(maintenance.workspace.home, terminal.note)
    return report


def _run_phases(maintenance: Maintenance, build: RunOptions, hosts: HostOptions) -> DeployReport:
    from stacks.rollout.deploy import deploy as build_cloud

    path, terminal = maintenance.path, maintenance.terminal
    removed = maintenance.prune(build, retire_data=hosts.retire_data)
    services = _list_selected_services(path, build)
    hosts = replace(hosts, limit=hosts.limit or services or ())
    phase = _ConfigurePhase(maintenance, build, hosts)
    should_configure = build.until != "build" and bool(hosts.limit or not build.departments)
    built = build_cloud(
        path,
        build,
        terminal,
        gate=partial(maintenance.require_deployable, hosts.retire_data),
        turn=maintenance.select_next_server,
        prepare=partial(maintenance.prepare, services=services),
        on_hosts_built=phase.run_during_build if should_configure else None,
        confirms_later=should_configure and not build.yes,
    )
    report = DeployReport(built, phase.report, removed=removed)
    if not should_configure or built.exit_code == Interrupted.exit_code:
        return report
    if built.ended:
        terminal.show_build_result(built)
    try:
        options, configured = phase.finish(built)
        report = replace(report, configure=configured)
        if configured.exit_code or not (configured.hosts or options.skip):
            return report
        options = replace(options, skip=frozenset())  # the hosts that were not configured are the ones to reimage
        if hosts.reimage and not report.exit_code:
            report = replace(report, reimage=maintenance.reimage(options))
        if hosts.patch and not report.exit_code:
            report = replace(report, patch=maintenance.patch(options))
    except GovcloudError as error:
        if isinstance(error, Interrupted) or not (built.messages or report.configure):
            raise
        return replace(report, halt_error=error)
    if build.until == "configure" or any(phase and phase.exit_code for phase in (report.reimage, report.patch)):
        return report
    return replace(report, verify=run_smoke_tests(path, terminal))


class _ConfigurePhase:
    """Configures the hosts once: during the build if their stacks finish early, otherwise after it."""

    def __init__(self, maintenance: Maintenance, build: RunOptions, hosts: HostOptions) -> None:
        self._maintenance, self._build, self._hosts = maintenance, build, hosts
        self._result: tuple[ConfigureOptions, ConfigureReport] | GovcloudError | None = None

    @property
    def report(self) -> ConfigureReport | None:
        """The report of a configuration that ran during the build."""
        return self._result[1] if isinstance(self._result, tuple) else None

    def run_during_build(self, stop: Event, push_state: PushState) -> None:
        """Configure the hosts under the build's lock. An error is kept for `finish`, so that the build can end."""
        from playbooks.controller.configure import configure_with_lock
        from topology.load import load_cloud

        path, terminal = self._maintenance.path, self._maintenance.terminal
        try:
            options = self._build_options(load_cloud(path).name, is_confirmed=True)
            self._result = options, configure_with_lock(path, options, terminal, stop, push_state)
        except GovcloudError as error:
            self._result = error

    def finish(self, built: RunReport) -> tuple[ConfigureOptions, ConfigureReport]:
        """Configure the hosts unless that happened during the build, and return the options used and the report."""
        from playbooks.controller.configure import configure
        from stacks.rollout.deployed_topology import lock_and_save_topology

        if isinstance(self._result, GovcloudError):
            raise self._result
        if self._result:
            return self._result
        options = replace(self._build_options(built.cloud, is_confirmed=bool(built.ended)), again=built.waiting)
        report = configure(self._maintenance.path, options, self._maintenance.terminal)
        if self._maintenance.workspace and not options.yes:  # the user has only now confirmed the topology
            lock_and_save_topology(self._maintenance.workspace, self._maintenance.terminal.note)
        return options, report

    def _build_options(self, cloud: str, *, is_confirmed: bool) -> ConfigureOptions:
        """Inspect the running hosts. A user who has confirmed the build is not asked again."""
        from playbooks.controller.selection import ConfigureOptions

        build, hosts = self._build, self._hosts
        return ConfigureOptions(
            hosts.limit,
            build.sites,
            build.refresh,
            build.yes or is_confirmed,
            hosts.move_data,
            to_patch=self._maintenance.inspect_running_hosts(cloud),
            skip=self._maintenance.find_hosts_on_other_release() if hosts.reimage else frozenset(),
            retire_data=hosts.retire_data,
        )


def _list_selected_services(path: Path, options: RunOptions) -> tuple[str, ...] | None:
    """Return the selected departments' services that have hosts, or None if all departments are selected."""
    if not options.departments:
        return None
    from stacks.rollout.workspace import select_departments
    from topology.load import load_cloud

    cloud = load_cloud(path)
    owners = select_departments(cloud, options.departments)
    return tuple(
        name for name, one in cloud.services.items() if one.department in owners and any(one.placement.values())
    )


def run_smoke_tests(path: Path, terminal: DeployTerminal) -> VerifyReport | None:
    """Smoke-test every service whose hosts are all configured. Return None if there is no such service."""
    from health.probes.host_commands import create_host_runner
    from health.smoke_tests.verify import verify_services
    from operations.maintenance.deployed_cloud import DeployedCloud
    from playbooks.controller.configured import configured_services

    cloud = DeployedCloud(path, terminal.note)
    if cloud.credentials is None or not (services := configured_services(cloud.inventory)):
        return None
    variables, runner = cloud.inventory.inventory.variables, create_host_runner(cloud.inventory)
    return verify_services(variables, cloud.credentials, only=services, run_on_host=runner)


def require_achievable_rpo(cloud: Cloud) -> None:
    """Raise GateRefused for a setting that contradicts `rpo: 0s`. Recovery must still load such a topology."""
    from topology.review.context import ReviewContext
    from topology.review.objectives import find_zero_rpo_contradictions

    for problem in find_zero_rpo_contradictions(ReviewContext(cloud)):
        where = ".".join(map(str, problem.path))
        raise GateRefused(problem.message, code="rpo-contradicted", where=where, fix=problem.fix)


@dataclass
class Maintenance:
    """Maintenance of running hosts during `plan` and `deploy`: rolling changes, reimaging, patching and pruning."""

    path: Path
    terminal: DeployTerminal
    yes: bool = False
    workspace: Workspace | None = None  # the topology being deployed, once it has passed the gate

    def require_deployable(self, retire_data: frozenset[str], workspace: Workspace) -> None:
        """Raise GateRefused if the deployment would drop application data, break an RPO of 0 or fail the preflight.

        Data that `retire_data` names may be dropped from the topology.
        """
        from health.preflight.preflight import require_deployable
        from playbooks.controller.application_data import OUTCOME_DESCRIPTIONS, forget_destroyed_data, plan_data_changes
        from stacks.rollout.deployed_topology import require_correct_approvers

        require_achievable_rpo(workspace.cloud)
        require_correct_approvers(workspace, self.terminal.note)
        forget_destroyed_data(workspace.home)
        data = plan_data_changes(workspace.cloud, workspace.home, retire_data)
        data.require_allowed()
        for change in data.changes:
            subject, outcome = f"{change.data.name} ({change.data.application})", OUTCOME_DESCRIPTIONS[change.outcome]
            self.terminal.note(Text(f"{subject} will be {outcome.en}", f"{subject} 将{outcome.zh}"))
        for default in self._find_changed_defaults():
            self.terminal.note(default.message)
        require_deployable(workspace)
        self.workspace = workspace

    def plan_data(self, retire_data: frozenset[str]) -> DataPlan:
        """Return what a deployment would do with the existing databases and S3 accounts of the applications."""
        from govcloud.home import get_state_directory
        from playbooks.controller.application_data import plan_data_changes
        from stacks.store.sharing import try_pull_state
        from topology.load import load_cloud

        cloud = load_cloud(self.path)
        home = get_state_directory(cloud.name, os.environ)
        try_pull_state(home, self.terminal.note)
        return plan_data_changes(cloud, home, retire_data)

    def select_next_server(self, service: str, servers: Sequence[str], stop: Event) -> str:
        """Wait until a rolling change can safely stop another server of the service, and return that server's name."""
        return self._restart_coordinator(service, servers, stop)

    def prepare(self, cloud: str, services: tuple[str, ...] | None = None) -> None:
        """Reclaim etcd space and switch over primaries that were removed from the topology, before any server stops."""
        if services != () and _has_hosts(cloud):
            from operations.maintenance.etcd_space import reclaim_all_etcd_space
            from operations.maintenance.switchover import switch_over_removed_primaries

            running = self._open_cloud()
            reclaim_all_etcd_space(running)
            switch_over_removed_primaries(running, services)

    def inspect_running_hosts(self, cloud: str) -> frozenset[str]:
        """Reclaim the space of a full etcd, and return the hosts that have outdated packages."""
        if not _has_hosts(cloud):
            return frozenset()
        from health.probes.exporter import read_host
        from health.status.upkeep import build_host_maintenance_view
        from operations.maintenance.etcd_space import reclaim_all_etcd_space

        running = self._open_cloud()
        reclaim_all_etcd_space(running)
        return frozenset(build_host_maintenance_view(running.fleet, running.read(read_host)).hosts_to_patch)

    def find_hosts_on_other_release(self) -> frozenset[str]:
        from health.probes.exporter import read_host
        from operations.maintenance.reimage import find_release_mismatches

        cloud = self._open_cloud()
        return frozenset(find_release_mismatches(cloud.inventory.registry, cloud.read(read_host)))

    def reimage(self, options: ConfigureOptions) -> HostRollout:
        from operations.maintenance.reimage import reimage_hosts
        from playbooks.controller.selection import hosts_within_limit

        cloud = self._open_cloud()
        return reimage_hosts(cloud, hosts_within_limit(cloud.inventory, options), self.terminal, self.confirm)

    def patch(self, options: ConfigureOptions) -> HostRollout | None:
        from operations.maintenance.patches import patch_hosts
        from playbooks.controller.selection import hosts_within_limit

        cloud = self._open_cloud()
        return patch_hosts(cloud, hosts_within_limit(cloud.inventory, options), self.confirm)

    def prune(
        self, options: RunOptions, *, dry_run: bool = False, retire_data: frozenset[str] = frozenset()
    ) -> list[dict[str, str]]:
        """With --refresh, delete the resources that the topology does not declare, and return them.

        With `dry_run`, only return them. Do nothing without --refresh, or with --department: the search covers
        whole sites.
        """
        if not options.refresh or options.departments:
            return []
        from stacks.rollout.prune import prune

        if not dry_run:  # pruning comes before the build's gate, and must not be the first change of a refused run
            self.plan_data(retire_data).require_allowed()
        return [
            asdict(resource) for resource in prune(self.path, options, self.terminal, None if dry_run else self.confirm)
        ]

    def build_plan(
        self, stacks: PlanReport, options: RunOptions, retire_data: frozenset[str] = frozenset()
    ) -> DeploymentPlan:
        """Return the full deployment plan: changes to stacks, hosts and data, and undeclared resources to delete."""
        data, hosts = self.plan_data(retire_data), self._plan_host_changes(stacks.cloud, options)
        removed, defaults = self.prune(options, dry_run=True), self._find_changed_defaults()
        return DeploymentPlan(stacks, hosts, removed, data.changes, data.refusal, defaults)

    def _find_changed_defaults(self) -> list[ChangedDefault]:
        from govcloud.home import get_state_directory
        from stacks.rollout.deployed_topology import find_changed_defaults
        from topology.load import load_cloud

        cloud = load_cloud(self.path)
        state_folder = get_state_directory(cloud.name, os.environ).folder
        return find_changed_defaults(cloud, state_folder) if _has_hosts(cloud.name) else []

    def _plan_host_changes(self, cloud: str, options: RunOptions) -> list[dict[str, Any]] | None:
        if not _has_hosts(cloud) or (services := _list_selected_services(self.path, options)) == ():
            return []
        from operations.maintenance.host_impact import predict_host_impacts

        try:
            impacts = predict_host_impacts(self._open_cloud(), options.sites)
            return [impact.document() for impact in impacts if services is None or impact.service in services]
        except GovcloudError as error:
            self.terminal.note(
                Text(f"could not plan host changes: {error.what.en}", f"未能规划主机变更：{error.what.zh}")
            )
            return None

    def confirm(self, what: Text) -> None:
        """Ask the user to confirm the action `what`, unless --yes was given. Raise GateRefused if the user declines."""
        if self.yes:
            self.terminal.note(what)
        elif not self.terminal.confirm(Text(f"{what.en}. Type yes to continue:", f"{what.zh}。输入 yes 继续："), "yes"):
            raise GateRefused(Text(f"not confirmed: {what.en}", f"未确认：{what.zh}"), code="not-confirmed")

    @cached_property
    def _restart_coordinator(self) -> RestartCoordinator:
        from operations.maintenance.restart_order import RestartCoordinator

        return RestartCoordinator(self._open_cloud())

    def _open_cloud(self) -> DeployedCloud:
        """Return a freshly loaded view of the cloud, because each deployment phase changes its servers and hosts."""
        from operations.maintenance.deployed_cloud import DeployedCloud

        return DeployedCloud(self.path, self.terminal.note)


def _has_hosts(cloud: str) -> bool:
    from govcloud.home import get_state_directory
    from inventories.vault import SECRETS_FILE

    return (get_state_directory(cloud, os.environ).folder / SECRETS_FILE).exists()
