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
from health.preflight.check import Check, Result, judged
from health.preflight.checks import CHECKS, QUICK
from health.preflight.facts import Facts
from health.preflight.image_file import look_at
from health.preflight.needs import Needs, needs_of
from health.preflight.report import PreflightReport
from health.preflight.rows.ways import TRIAL_CHECK, UNTRIED
from health.preflight.survey import read_site
from health.preflight.trial import try_out
from health.verdicts import Verdict
from playbooks.controller.find_bundle import find_bundle
from stacks.rollout.former import dated, void
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.terminal import Terminal
from stacks.rollout.working import tell_unverified
from stacks.rollout.workspace import Workspace, open_workspace
from stacks.store.sharing import look


def preflight(source: Path, sites: tuple[str, ...], terminal: Terminal, *, trial: bool = False) -> PreflightReport:
    """Run the preflight checks of a topology and return the report; nothing is changed except by a trial."""
    workspace = open_workspace(source, os.environ, sites)
    asked = ", ".join(workspace.sites)
    terminal.note(Text(f"checking {asked}", f"正在检查 {asked}"))
    tell_unverified(workspace, terminal.note)
    look(workspace.home, terminal.note)
    needs = needs_here(workspace)
    facts = survey(workspace, needs, CHECKS)
    report = judge(workspace.cloud.name, needs, facts, CHECKS)
    if not trial:
        return report
    fit = tuple(site for site, results in report.sites.items() if not any(_hopeless(result) for result in results))
    standing = [site for site, needed in needs.items() if not needed.edges]
    tried = try_out(workspace, fit, standing, terminal) if fit and TRIAL_CHECK.applies(needs[fit[0]]) else {}
    facts = {site: replace(told, trial=tried.get(site, UNTRIED)) for site, told in facts.items()}
    return judge(workspace.cloud.name, needs, facts, (*CHECKS, TRIAL_CHECK))


def _hopeless(result: Result) -> bool:
    """Return whether a result rules out creating a server. Local checks, such as SSH access, do not block a trial."""
    return result.verdict is Verdict.FAIL and bool(result.check.reads)


def needs_here(workspace: Workspace) -> dict[str, Needs]:
    """Return what is still to be deployed at each selected site."""
    records = known_stacks(workspace.home)
    former = {record.stack for record in void(dated(records.values()), workspace.generations)}
    standing = {stack: record for stack, record in records.items() if stack not in former}
    cloud, addresses, shards = workspace.cloud, workspace.addresses, workspace.shards
    return {site: needs_of(cloud, addresses, shards, site, standing) for site in workspace.sites}


def survey(workspace: Workspace, needs: Mapping[str, Needs], checks: tuple[Check, ...]) -> dict[str, Facts]:
    """Read the facts that the checks need from all sites in parallel."""
    import_module("openstack.connection")  # import now, so that the slow import does not use up each thread's timeout
    paths = {name: image.path_in(workspace.folder) for name, image in workspace.cloud.images.items()}
    files = {name: look_at(path) for name, path in paths.items() if path}
    bundle = find_bundle(workspace.cloud, workspace.folder) is not None

    def read(site: str) -> Facts:
        questions = {question for check in checks if check.applies(needs[site]) for question in check.reads}
        return read_site(needs[site], questions, files, bundle=bundle)

    with ThreadPoolExecutor(len(needs), "preflight") as pool:
        return dict(zip(needs, pool.map(read, needs), strict=True))


def judge(
    cloud: str, needs: Mapping[str, Needs], facts: Mapping[str, Facts], checks: tuple[Check, ...]
) -> PreflightReport:
    """Evaluate the checks against the facts of every site; performs no I/O."""
    results = {site: tuple(judged(check, needs[site], told) for check in checks) for site, told in facts.items()}
    return PreflightReport(cloud, checks, results)


def refuse_unbuildable(workspace: Workspace) -> None:
    """Raise GateRefused if the quick checks show that a deployment would fail partway through.

    A site where the login fails is skipped here: the deployment reports it and continues with the other sites.
    """
    needs = {site: needed for site, needed in needs_here(workspace).items() if needed.open}
    if not needs:
        return
    facts = survey(workspace, needs, QUICK)
    entered = {site: told for site, told in facts.items() if not isinstance(told.login, GovcloudError)}
    report = judge(workspace.cloud.name, needs, entered, QUICK)
    found = [message for message in report.details() if message.remark.verdict is Verdict.FAIL]
    if found:
        listed = [message.text() for message in found]
        en, zh = "\n".join(text.en for text in listed), "\n".join(text.zh for text in listed)
        raise GateRefused(
            Text(f"preflight checks failed; nothing was changed\n{en}", f"预检未通过；未做任何修改\n{zh}"),
            code="preflight-failed",
            where=workspace.cloud.name,
            fix=Text(f"govcloud preflight {workspace.source}", f"govcloud preflight {workspace.source}"),
        )
