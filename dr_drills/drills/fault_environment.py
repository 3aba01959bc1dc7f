"""Decides whether a run acts on a lab or on production, and lists what a drill cannot test in that environment."""

import os
from collections.abc import Iterator, Mapping
from enum import StrEnum

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.lab_access import LabAccess, LabSiteInfo, build_no_lab_error
from dr_drills.drills.resolution import ResolvedScenario
from govcloud.errors import GateRefused, InputInvalid, WrongUsage
from govcloud.text import Text, abbreviate_names
from stacks.access import read_site_access
from stacks.clouds_yaml.entries import MISSING_ENTRY_CODE
from topology.derived.production_faults import find_fault_support, find_production_obstacle, list_uncut_applications
from topology.derived.rehearsals import list_target_services
from topology.derived.service_kind import list_databases
from topology.model import Cloud

ENVIRONMENT_VARIABLE = "GOVCLOUD_FAULTS"
LAB_NOT_TESTED = Text(
    "The sites are simulated on one machine. The production servers, routers, links and power were not tested.",
    "各中心由一台机器模拟，未检验生产环境的服务器、路由器、线路和供电。",
)
NO_FAULT_NOT_TESTED = Text(
    "No fault was injected, so the detection of a real failure was not tested.",
    "未注入故障，因此未检验对真实故障的发现。",
)


class FaultEnvironment(StrEnum):
    """Where a run takes place. Any cloud that is not a lab on this machine counts as production."""

    LAB = "lab"
    PRODUCTION = "production"


def read_requested_environment() -> FaultEnvironment | None:
    """Return the environment set in GOVCLOUD_FAULTS, or None if unset. Raises WrongUsage for an unknown value."""
    value = os.environ.get(ENVIRONMENT_VARIABLE, "").strip()
    if value and value not in tuple(FaultEnvironment):
        raise WrongUsage(
            Text(f"unknown environment: {value}", f"未知的环境：{value}"),
            code="fault-environment-unknown",
            where=ENVIRONMENT_VARIABLE,
            fix=Text("use lab or production, or unset the variable", "请使用 lab 或 production，或取消该变量"),
        )
    return FaultEnvironment(value) if value else None


def choose_environment(lab: LabAccess | None) -> FaultEnvironment:
    """Return LAB if this machine runs the cloud's lab and clouds.yaml points to no other cloud, else PRODUCTION."""
    if lab is None:
        return FaultEnvironment.PRODUCTION
    try:
        is_foreign = any(find_non_lab_auth_url(site) for site in lab.sites())
    except InputInvalid:  # A recovery needs no clouds.yaml, and a drill with faults reports the mistake later.
        is_foreign = False
    return FaultEnvironment.PRODUCTION if is_foreign else FaultEnvironment.LAB


def read_auth_url(entry: str) -> str:
    """Return the Keystone URL of a clouds.yaml entry, or "" if it has none. Raises InputInvalid for a missing entry."""
    try:
        return read_site_access(entry).auth_url
    except InputInvalid as error:
        if error.code != MISSING_ENTRY_CODE:
            raise
        return ""


def find_non_lab_auth_url(site: LabSiteInfo) -> str:
    """Return a lab site's Keystone URL from clouds.yaml if that URL points outside the lab, else ""."""
    url = read_auth_url(site.entry)
    return "" if url.rstrip("/") == site.auth_url.rstrip("/") else url


def find_lab_only_refusal(cloud: Cloud, resolved: ResolvedScenario) -> GateRefused | None:
    """Return an error, with a suggested alternative, if a scenario can only run in a lab; otherwise None."""
    faults = [fault.key for fault in resolved.faults]
    plans = [str(request.kind) for request in resolved.courses]
    if not faults or (obstacle := find_production_obstacle(cloud, faults, plans=plans)) is None:
        return None
    return GateRefused(obstacle.reason, code="lab-required", where=resolved.scenario.scenario, fix=obstacle.fix)


def find_production_refusal(tools: FailoverTools, resolved: ResolvedScenario) -> GateRefused | None:
    """Return the error that forbids injecting a scenario's faults into this production cloud, or None if allowed."""
    if not resolved.faults:
        return None
    cloud = tools.deployed.cloud
    if cloud.rehearsals is not None and read_requested_environment() is not FaultEnvironment.LAB:
        return find_lab_only_refusal(cloud, resolved) or _find_unwatched_databases(cloud, resolved)
    for site in tools.lab.sites() if tools.lab else ():
        if url := find_non_lab_auth_url(site):
            return GateRefused(
                Text(
                    f"clouds.yaml points to {url}, which is not the lab, and faults on production are not enabled",
                    f"clouds.yaml 指向 {url}，并非实验环境，且未启用生产环境故障注入",
                ),
                code="cloud-not-lab",
                where=f"{site.name}: {site.entry}",
                fix=Text(
                    "set OS_CLIENT_CONFIG_FILE to the lab's clouds.yaml",
                    "请将 OS_CLIENT_CONFIG_FILE 设为实验环境的 clouds.yaml",
                ),
            )
    return find_lab_only_refusal(cloud, resolved) or build_no_lab_error(resolved.faults[0].id)


def _find_unwatched_databases(cloud: Cloud, resolved: ResolvedScenario) -> GateRefused | None:
    """Return an error if the faults affect a database without test clients, whose outage would go unnoticed."""
    hit = {name for fault in resolved.faults for name in list_target_services(cloud, fault.kind, fault.name)}
    names = ", ".join(name for name in list_databases(cloud) if name in hit and name not in resolved.services)
    if not names:
        return None
    return GateRefused(
        Text(
            f"the faults would affect databases that this drill neither monitors nor fails over: {names}",
            f"故障会波及本次演练既不监测也不切换的数据库：{names}",
        ),
        code="drill-databases-unwatched",
        where=resolved.scenario.scenario,
        fix=Text("use --level full and omit --service", "请使用 --level full，且不要指定 --service"),
    )


def list_untested(cloud: Cloud, resolved: ResolvedScenario, environment: FaultEnvironment) -> list[Text]:
    """Return the statements for a drill's report about what it did not test. A real recovery has none."""
    if resolved.scenario.is_recovery:
        return []
    texts = [] if resolved.faults else [NO_FAULT_NOT_TESTED]
    if environment is FaultEnvironment.LAB:
        return [LAB_NOT_TESTED, *texts]
    return list(dict.fromkeys((*texts, *_describe_fault_limits(cloud, resolved))))


def describe_spared_primaries(resolved: ResolvedScenario, primary_sites: Mapping[str, str]) -> list[Text]:
    """Return a statement for a drill's report if it takes away a site at which some databases have only a standby."""
    lost = resolved.downed_sites
    names = ", ".join(name for name, site in primary_sites.items() if name in resolved.services and site not in lost)
    text = Text(
        f"The primary of {names} was not at the lost site, so the promotion of a standby was not tested.",
        f"{names} 的主库不在失效的中心，因此未检验备库的提升。",
    )
    return [text] if lost and names else []


def _describe_fault_limits(cloud: Cloud, resolved: ResolvedScenario) -> Iterator[Text]:
    for fault in resolved.faults:
        if (support := find_fault_support(fault.fault, fault.kind)).is_possible and support.note.en:
            yield support.note
        if fault.kind == "site" and (names := abbreviate_names(list_uncut_applications(cloud, fault.name))).en:
            yield Text(
                f"The servers of these self-managed applications at {fault.name} were not cut off: {names.en}.",
                f"以下自管应用位于 {fault.name} 的服务器未被切断：{names.zh}。",
            )
