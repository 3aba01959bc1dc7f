"""Checks all sites in parallel, before anything is changed, for whether the cloud can be deployed there."""

from __future__ import annotations

import os
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from importlib import import_module
from pathlib import Path

from govcloud.errors import GateRefused, GovcloudError
from govcloud.text import Text
from health.preflight.check import PreflightCheck, PreflightResult, evaluate_check
from health.preflight.checks.operator_access import TRIAL_CHECK, TRIAL_SKIPPED
from health.preflight.facts import SiteFacts
from health.preflight.image_file import inspect_image_file
from health.preflight.registry import CHECKS, QUICK_CHECKS
from health.preflight.report import PreflightReport
from health.preflight.requirements import SiteRequirements, compute_requirements
from health.preflight.survey import read_site
from health.preflight.trial import run_trial
from health.verdicts import Verdict
from playbooks.controller.find_bundle import find_bundle
from stacks.rollout.locking import warn_unverified_tls
from stacks.rollout.obsolete_state import obsolete_records, records_with_generation
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.terminal import Terminal
from stacks.rollout.workspace import Workspace, open_workspace
from stacks.store.sharing import try_pull_state


def run_preflight(source: Path, sites: tuple[str, ...], terminal: Terminal, *, trial: bool = False) -> PreflightReport:
    """Check whether the topology can be deployed at its sites, and return the report.

    Nothing is changed unless `trial` is set, which creates and then deletes one test server per site.
    """
    workspace = open_workspace(source, os.environ, sites)
    site_names = ", ".join(workspace.sites)
    terminal.note(Text(f"checking {site_names}", f"正在检查 {site_names}"))
    warn_unverified_tls(workspace, terminal.note)
    try_pull_state(workspace.home, terminal.note)
    needs = requirements_by_site(workspace)
    facts = read_all_sites(workspace, needs, CHECKS)
    report = evaluate_checks(workspace.cloud.name, needs, facts, CHECKS)
    if not trial:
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
    facts = {site: replace(site_facts, trial=tried.get(site, TRIAL_SKIPPED)) for site, site_facts in facts.items()}
    return evaluate_checks(workspace.cloud.name, needs, facts, (*CHECKS, TRIAL_CHECK))


def _blocks_trial(result: PreflightResult) -> bool:
    """Return whether a failed check makes it pointless to create the test server of `preflight --try`.

    Only checks of the site's OpenStack count; local checks, such as SSH access, do not.
    """
    return result.verdict is Verdict.FAIL and bool(result.check.reads)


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


def require_deployable(workspace: Workspace) -> None:
    """Run the quick preflight checks, and raise GateRefused if the deployment would fail partway through.

    A site where the login fails is skipped here: the deployment reports it and continues with the other sites.
    """
    needs = {site: needed for site, needed in requirements_by_site(workspace).items() if needed.pending}
    if not needs:
        return
    facts = read_all_sites(workspace, needs, QUICK_CHECKS)
    logged_in = {
        site: site_facts for site, site_facts in facts.items() if not isinstance(site_facts.login, GovcloudError)
    }
    report = evaluate_checks(workspace.cloud.name, needs, logged_in, QUICK_CHECKS)
    problems = [message for message in report.list_problems() if message.finding.verdict is Verdict.FAIL]
    if problems:
        listed = [message.text() for message in problems]
        en, zh = "\n".join(text.en for text in listed), "\n".join(text.zh for text in listed)
        raise GateRefused(
            Text(f"preflight checks failed; nothing was changed\n{en}", f"预检未通过；未做任何修改\n{zh}"),
            code="preflight-failed",
            where=workspace.cloud.name,
            fix=Text(f"govcloud preflight {workspace.source}", f"govcloud preflight {workspace.source}"),
        )
