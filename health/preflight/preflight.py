"""Checks all sites in parallel, before anything is changed, for whether the cloud can be deployed there."""

from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from importlib import import_module

from govcloud.errors import GateRefused, GovcloudError, InputInvalid
from govcloud.text import Text
from health.preflight.access import require_usable_ssh_config
from health.preflight.check import PreflightCheck, PreflightFinding, PreflightResult, evaluate_check
from health.preflight.checks.operator_access import READER_CHECK, TRIAL_CHECK, TRIAL_CHECKS, TRIAL_SKIPPED
from health.preflight.checks.whole_servers import COPY_CHECK
from health.preflight.facts import SiteFacts
from health.preflight.image_file import inspect_image_file
from health.preflight.registry import CHECKS, QUICK_CHECKS
from health.preflight.report import PreflightReport
from health.preflight.requirements import SiteRequirements, compute_requirements
from health.preflight.survey import read_site
from health.preflight.trial import TrialOutcome, run_trial
from health.verdicts import Verdict
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.find_bundle import find_bundle
from stacks.rollout.locking import warn_unverified_tls
from stacks.rollout.obsolete_state import obsolete_records, records_with_generation
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.terminal import Terminal
from stacks.rollout.workspace import Workspace
from stacks.store.sharing import try_pull_state
from topology.derived.service_kind import get_kind_spec

READER_NOT_TESTED = Text(
    "not checked: whether the supervisors' reader role can write, which Cinder's default policy allows"
    f" ({READER_CHECK.id}, needs --try)",
    f"未检查：监管方的只读角色能否执行写操作；按 Cinder 的默认策略是可以的（{READER_CHECK.id}，须使用 --try）",
)


def run_preflight(
    cloud: DeployedCloud, sites: tuple[str, ...], terminal: Terminal, *, trial: bool = False
) -> PreflightReport:
    """Check whether the topology can be deployed at its sites, and return the report.

    Nothing is changed unless `trial` is set, which creates and then deletes one test server per site.
    Raises InputInvalid if clouds.yaml or the SSH configuration cannot be used, and GateRefused like `deploy` for a
    service that is fit only for a lab.
    """
    workspace = cloud.build_workspace(sites)
    site_names = ", ".join(workspace.sites)
    terminal.note(Text(f"checking {site_names}", f"正在检查 {site_names}"))
    _refuse_lab_only_services(workspace)
    warn_unverified_tls(workspace, terminal.note)
    try_pull_state(workspace.home, terminal.note)
    needs = requirements_by_site(workspace)
    require_usable_ssh_config(needed.declared for needed in needs.values())
    checks = (*CHECKS, COPY_CHECK) if any(map(COPY_CHECK.applies, needs.values())) else CHECKS
    facts = read_all_sites(workspace, needs, checks)
    for site_facts in facts.values():
        if isinstance(site_facts.login, InputInvalid):
            raise site_facts.login
    report = evaluate_checks(workspace.cloud.name, needs, facts, checks)
    if not trial:
        if workspace.cloud.duties.supervise:
            terminal.note(READER_NOT_TESTED)
        return report
    eligible = tuple(
        site for site, results in report.sites.items() if not any(_blocks_trial(result) for result in results)
    )
    deployed = [site for site, needed in needs.items() if not needed.edges]
    tried = (
        run_trial(workspace, eligible, deployed, terminal)
        if eligible and TRIAL_CHECK.applies(needs[eligible[0]])
        else {}
    )
    for site, site_facts in facts.items():
        outcome = tried.get(site, TrialOutcome(TRIAL_SKIPPED, TRIAL_SKIPPED))
        facts[site] = replace(site_facts, trial=outcome.server, reader_trial=outcome.reader)
    return evaluate_checks(workspace.cloud.name, needs, facts, (*checks, *TRIAL_CHECKS))


def _blocks_trial(result: PreflightResult) -> bool:
    """Return whether a failed check makes it pointless to create the test server of `preflight --try`.

    Only checks of the site's OpenStack count; local checks, such as SSH access, do not.
    """
    return result.verdict is Verdict.FAIL and bool(result.check.reads) and any(map(_stops_deploy, result.problems))


def _stops_deploy(finding: PreflightFinding) -> bool:
    return finding.verdict is Verdict.FAIL and finding.stops_deploy


def requirements_by_site(workspace: Workspace) -> dict[str, SiteRequirements]:
    """Return what is still to be deployed at each selected site."""
    records = known_stacks(workspace.home)
    former = {
        record.stack for record in obsolete_records(records_with_generation(records.values()), workspace.generations)
    }
    current = {stack: record for stack, record in records.items() if stack not in former}
    cloud, addresses, shards = workspace.cloud, workspace.addresses, workspace.shards
    return {site: compute_requirements(cloud, addresses, shards, site, current) for site in workspace.sites}


def read_all_sites(
    workspace: Workspace, needs: Mapping[str, SiteRequirements], checks: tuple[PreflightCheck, ...]
) -> dict[str, SiteFacts]:
    """Query all sites in parallel for the OpenStack data that the given preflight checks need."""
    import_module("openstack.connection")  # import now, so that the slow import does not use up each thread's timeout
    paths = {name: image.path_in(workspace.folder) for name, image in workspace.cloud.images.items()}
    files = {name: inspect_image_file(path) for name, path in paths.items() if path}
    bundle = find_bundle(workspace.cloud, workspace.folder) is not None

    def read(site: str) -> SiteFacts:
        fact_names = {fact_name for check in checks if check.applies(needs[site]) for fact_name in check.reads}
        return read_site(needs[site], fact_names, files, bundle=bundle)

    with ThreadPoolExecutor(len(needs), "preflight") as pool:
        return dict(zip(needs, pool.map(read, needs), strict=True))


def evaluate_checks(
    cloud: str,
    needs: Mapping[str, SiteRequirements],
    facts: Mapping[str, SiteFacts],
    checks: tuple[PreflightCheck, ...],
) -> PreflightReport:
    """Run the preflight checks on the data already read from each site and return the report; performs no I/O."""
    results = {
        site: tuple(evaluate_check(check, needs[site], site_facts) for check in checks)
        for site, site_facts in facts.items()
    }
    return PreflightReport(cloud, checks, results)


def _refuse_lab_only_services(workspace: Workspace) -> None:
    """Raise GateRefused for a service that is fit only for a lab, unless clouds.yaml has a lab's generation ids."""
    cloud = workspace.cloud
    for name, service in cloud.services.items():
        for problem in get_kind_spec(service.kind).find_lab_only(cloud, name):
            if not any(workspace.generations.values()):
                what = Text(
                    f"{problem.message.en}, so it is deployed only in a lab; nothing was changed",
                    f"{problem.message.zh}，只能部署在实验环境中；未做任何修改",
                )
                raise GateRefused(what, code="lab-only-build", where=".".join(map(str, problem.path)), fix=problem.fix)


def require_deployable(workspace: Workspace) -> None:
    """Run the quick preflight checks, and raise GateRefused if the deployment would fail partway through.

    A site where the login fails is skipped here: the deployment reports it and continues with the other sites.
    """
    _refuse_lab_only_services(workspace)
    needs = {site: needed for site, needed in requirements_by_site(workspace).items() if needed.pending}
    if not needs:
        return
    facts = read_all_sites(workspace, needs, QUICK_CHECKS)
    logged_in = {
        site: site_facts for site, site_facts in facts.items() if not isinstance(site_facts.login, GovcloudError)
    }
    report = evaluate_checks(workspace.cloud.name, needs, logged_in, QUICK_CHECKS)
    problems = [message for message in report.list_problems() if _stops_deploy(message.finding)]
    if problems:
        listed = [message.text() for message in problems]
        en, zh = "\n".join(text.en for text in listed), "\n".join(text.zh for text in listed)
        raise GateRefused(
            Text(f"preflight checks failed; nothing was changed\n{en}", f"预检未通过；未做任何修改\n{zh}"),
            code="preflight-failed",
            where=workspace.cloud.name,
            fix=Text(
                f"run `govcloud preflight {workspace.source}` for details; "
                "a site's team can waive a check in sites.*.waived_checks",
                f"请执行 `govcloud preflight {workspace.source}` 查看详情；"
                "中心运维团队可在 sites.*.waived_checks 中豁免检查项",
            ),
        )
