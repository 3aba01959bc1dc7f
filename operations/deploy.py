"""Runs the phases of `govcloud deploy`: prune, build, configure, reimage, patch and verify.

1. `plan_build` in stacks/rollout/deploy.py takes the lock and plans the stacks. The checks run, and the operator
   confirms the plan.
2. `StackBuild` applies the stacks, and maintenance/rollout.py restarts changed servers one at a time, the primary last.
3. playbooks/controller/configure.py runs Ansible on the changed hosts. It starts during the build if only stacks
   without hosts are left.
4. maintenance/ reimages and patches hosts one at a time, and health/smoke_tests/ verifies each service.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass, replace
from functools import partial
from typing import Any, Protocol

from govcloud.errors import GateRefused, GovcloudError, Interrupted
from govcloud.text import Text
from health.preflight.preflight import require_deployable
from health.probes.exporter import read_host
from health.probes.host_commands import run_probe_command
from health.smoke_tests.verify import VerifyReport, verify_services
from health.status.upkeep import build_host_maintenance_view
from operations.deployment_plan import (
    has_hosts,
    list_changed_defaults,
    list_selected_services,
    read_all_inputs,
    should_prune,
)
from operations.maintenance.etcd_space import reclaim_all_etcd_space
from operations.maintenance.observe import build_probe_credentials, probe_configured_hosts
from operations.maintenance.patches import patch_hosts
from operations.maintenance.reimage import find_release_mismatches, reimage_hosts
from operations.maintenance.restart_order import RestartCoordinator
from operations.maintenance.rollout import HostRollout, restart_servers
from operations.maintenance.site_replacement import forget_sites, require_independent_databases, require_removed_sites
from operations.maintenance.switchover import switch_over_removed_primaries
from playbooks.controller.application_data import OUTCOME_DESCRIPTIONS, forget_destroyed_data, plan_data_changes
from playbooks.controller.configure import ConfigureTerminal, configure, configure_with_lock
from playbooks.controller.configured import configured_services
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.login import save_new_host_keys
from playbooks.controller.report import ConfigureReport
from playbooks.controller.selection import ConfigureOptions, hosts_within_limit
from stacks.rollout.backends import create_backends
from stacks.rollout.deploy import BackendsFactory, StackBuild, plan_build
from stacks.rollout.deployed_topology import lock_and_save_topology, require_correct_approvers
from stacks.rollout.joining import warn_of_stale_replicas
from stacks.rollout.options import RunOptions
from stacks.rollout.prune import prune
from stacks.rollout.report import RunReport, error_document
from stacks.rollout.terminal import Terminal
from stacks.rollout.workspace import Workspace
from stacks.store.sharing import try_pull_state
from topology.language.read_once import freeze_inputs
from topology.model import Cloud
from topology.review.context import ReviewContext
from topology.review.objectives import find_zero_rpo_contradictions


class DeployTerminal(Terminal, ConfigureTerminal, Protocol):
    """The user interface of all deployment phases."""

    def show_build_result(self, report: RunReport) -> None:
        """Show the result of creating the OpenStack resources, before the hosts are configured."""


@dataclass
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
def deploy(
    cloud: DeployedCloud,
    options: RunOptions,
    hosts: HostOptions,
    terminal: DeployTerminal,
    make: BackendsFactory = create_backends,
) -> DeployReport:
    """Run the deployment phases up to `options.until`.

    Every phase works from `cloud`, which was read once, so the topology that is confirmed is the one that is applied.
    Hosts are configured even if the build failed at some site.
    """
    phases = _Phases(cloud, options, hosts, terminal)
    removed = phases.prune()
    workspace = read_all_inputs(cloud, options)
    with plan_build(workspace, options, terminal, make) as build:
        phases.check(workspace)
        if build.stacks:
            build.confirm()
            build.release_copies()
            phases.prepare_hosts(build)
            if phases.configures_hosts and build.can_apply_hosts_first:
                with build.apply_hosts_first() as are_hosts_built:
                    if are_hosts_built:
                        phases.configure_during_build(build)
            else:
                with terminal.watch(build.board):
                    build.apply()
                    cloud.refresh()
                    restart_servers(build, RestartCoordinator(cloud))
        else:
            build.upgrade_ledger()
            if options.yes or not phases.configures_hosts:  # otherwise it is saved once the hosts are confirmed
                build.save_topology()
        phases.save_host_keys(build)
        report = DeployReport(build.report(), phases.configured_during_build, removed=removed)
    if phases.configures_hosts and report.build.exit_code != Interrupted.exit_code:
        with _keep_results_on_error(report):
            phases.configure(report, workspace)
            phases.reimage(report)
            phases.patch(report)
        phases.verify(report)
        phases.retire_sites(report)
    if report.exit_code != Interrupted.exit_code:
        warn_of_stale_replicas(cloud.home, terminal.note)
    return report


class _Phases:
    """The phases of one deployment other than the build. Each does nothing if it does not apply."""

    def __init__(self, cloud: DeployedCloud, options: RunOptions, hosts: HostOptions, terminal: DeployTerminal) -> None:
        self._cloud, self._options, self._hosts, self._terminal = cloud, options, hosts, terminal
        self._services = list_selected_services(cloud.cloud, options)
        limit = hosts.limit or self._services or ()
        self._selection = ConfigureOptions(
            limit, options.sites, options.refresh, move_data=hosts.move_data, retire_data=hosts.retire_data
        )
        # An empty limit selects every host, which departments without hosts must not do.
        self.configures_hosts = options.until != "build" and bool(limit or not options.departments)
        self.configured_during_build: ConfigureReport | None = None
        self._error_during_build: GovcloudError | None = None
        self._on_other_release = frozenset[str]()

    def prune(self) -> list[dict[str, str]]:
        """Delete the resources that the topology does not declare, and return them."""
        cloud, options = self._cloud, self._options
        if not should_prune(options):
            return []
        # Pruning comes before `check`, and must not be the first change of a run that is then refused.
        try_pull_state(cloud.home, cloud.note)
        plan_data_changes(cloud.cloud, cloud.home, self._hosts.retire_data).require_allowed()
        return [asdict(resource) for resource in prune(cloud.build_workspace(options.sites), options, self._terminal)]

    def check(self, workspace: Workspace) -> None:
        """Raise GateRefused if the deployment would break an RPO of 0, drop application data or fail the preflight."""
        cloud = self._cloud
        require_achievable_rpo(cloud.cloud)
        require_correct_approvers(workspace, cloud.note)
        forget_destroyed_data(cloud.home)
        data = plan_data_changes(cloud.cloud, cloud.home, self._hosts.retire_data)
        data.require_allowed()
        for change in data.changes:
            subject, outcome = f"{change.data.name} ({change.data.application})", OUTCOME_DESCRIPTIONS[change.outcome]
            cloud.note(Text(f"{subject} will be {outcome.en}", f"{subject} 将{outcome.zh}"))
        for default in list_changed_defaults(cloud):
            cloud.note(default.message)
        if self._options.retired_sites:
            require_removed_sites(cloud, self._options.retired_sites)
            if has_hosts(cloud):
                require_independent_databases(cloud)
        require_deployable(workspace)

    def prepare_hosts(self, build: StackBuild) -> None:
        """Reclaim etcd space and switch over primaries that were removed from the topology, before any server stops."""
        if build.needs_whole_cloud and self._services != () and has_hosts(self._cloud):
            reclaim_all_etcd_space(self._cloud)
            switch_over_removed_primaries(self._cloud, self._services)

    def save_host_keys(self, build: StackBuild) -> None:
        """Read new servers' host keys if the run ends with the build, because their configuration may be days away."""
        # The file of host keys belongs to the whole cloud, so the lock of one site does not cover it.
        if self._options.until == "build" and self._services != () and not (build.site_lease or build.stop.is_set()):
            self._cloud.refresh()
            try:
                save_new_host_keys(self._cloud.inventory, build.stop, self._cloud.note)
            except GovcloudError as error:  # the build has succeeded, and the configuration reads the keys again
                self._cloud.note(Text(error.say("en"), error.say("zh")))

    def configure_during_build(self, build: StackBuild) -> None:
        """Configure the hosts under the build's lock. An error is kept for `configure`, so that the build can end."""
        try:
            options = replace(self._inspect_hosts(), yes=True)
            self.configured_during_build = configure_with_lock(
                self._cloud, options, self._terminal, build.stop, build.push_state
            )
        except GovcloudError as error:
            self._error_during_build = error

    def configure(self, report: DeployReport, workspace: Workspace) -> None:
        """Configure the hosts, unless that happened during the build. A confirmed build is not asked about again."""
        if report.build.ended:
            self._terminal.show_build_result(report.build)
        if self._error_during_build:
            raise self._error_during_build
        if report.configure:
            return
        is_confirmed = self._options.yes or bool(report.build.ended)
        options = replace(self._inspect_hosts(), yes=is_confirmed, again=report.build.waiting)
        configured = configure(self._cloud, options, self._terminal)
        if not is_confirmed:  # the user has only now confirmed the topology
            lock_and_save_topology(workspace, self._cloud.note)
        report.configure = configured

    def reimage(self, report: DeployReport) -> None:
        if self._hosts.reimage and self._has_configured_hosts(report) and not report.exit_code:
            chosen = hosts_within_limit(self._cloud.inventory, self._selection)
            report.reimage = reimage_hosts(self._cloud, chosen, self._terminal, yes=self._options.yes)

    def patch(self, report: DeployReport) -> None:
        if self._hosts.patch and self._has_configured_hosts(report) and not report.exit_code:
            chosen = hosts_within_limit(self._cloud.inventory, self._selection)
            report.patch = patch_hosts(self._cloud, chosen, self._terminal, yes=self._options.yes)

    def verify(self, report: DeployReport) -> None:
        """Run the smoke tests, unless a phase on the hosts failed. A stack that failed does not prevent them."""
        has_failed = any(one and one.exit_code for one in (report.halt_error, report.reimage, report.patch))
        if self._options.until != "configure" and self._has_configured_hosts(report) and not has_failed:
            report.verify = run_smoke_tests(self._cloud)

    def retire_sites(self, report: DeployReport) -> None:
        """Forget the old sites last, so that a deployment that is repeated checks the databases again."""
        options = self._options
        if options.retired_sites and not (report.exit_code or options.sites or self._selection.limit):
            forget_sites(self._cloud, options.retired_sites)

    def _has_configured_hosts(self, report: DeployReport) -> bool:
        """Return whether the configuration succeeded, and there are hosts, if only those left to the reimaging."""
        configured = report.configure
        return bool(configured and not configured.exit_code and (configured.hosts or self._on_other_release))

    def _inspect_hosts(self) -> ConfigureOptions:
        """Reclaim the space of a full etcd, and return the options that depend on what the hosts have installed."""
        cloud = self._cloud
        cloud.refresh()  # the build has changed the servers
        if not has_hosts(cloud):
            return self._selection
        reclaim_all_etcd_space(cloud)
        readings = probe_configured_hosts(cloud, read_host)
        if self._hosts.reimage:
            self._on_other_release = frozenset(find_release_mismatches(cloud.registry, readings))
        to_patch = frozenset(build_host_maintenance_view(cloud.configured_fleet, readings).hosts_to_patch)
        return replace(self._selection, to_patch=to_patch, skip=self._on_other_release)


@contextmanager
def _keep_results_on_error(report: DeployReport) -> Iterator[None]:
    """Put an error of the block into the report, if that has errors or host results which the user must still see."""
    try:
        yield
    except GovcloudError as error:
        if isinstance(error, Interrupted) or not (report.build.messages or report.configure):
            raise
        report.halt_error = error


def run_smoke_tests(cloud: DeployedCloud) -> VerifyReport | None:
    """Smoke-test every service whose hosts are all configured. Return None if there is no such service."""
    credentials = build_probe_credentials(cloud)
    if credentials is None or not (services := configured_services(cloud.inventory)):
        return None
    variables, runner = cloud.inventory.inventory.variables, partial(run_probe_command, cloud.hosts)
    return verify_services(variables, credentials, only=services, run_on_host=runner)


def require_achievable_rpo(cloud: Cloud) -> None:
    """Raise GateRefused for a setting that contradicts `rpo: 0s`. Recovery must still load such a topology."""
    for problem in find_zero_rpo_contradictions(ReviewContext(cloud)):
        where = ".".join(map(str, problem.path))
        raise GateRefused(problem.message, code="rpo-contradicted", where=where, fix=problem.fix)
