"""Reports the state, API response times and memory use of every site of a lab."""

from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from typing import Literal

from lab import namespaces
from lab.hosts.lookup import LabHostStatus, list_machines, read_host_statuses
from lab.layout import LabLayout
from lab.openstack.database import data_lock
from lab.openstack.probe import measure_response_time
from lab.power_state import read_powered_off
from lab.processes import lock_holder, memory_mib, uptime_s
from lab.services import PORTS, SERVICES
from lab.site import LabSite
from lab.up import load_sites
from lab.wan.reconcile import read_faults
from topology.model import Cloud

PROBE_TIMEOUT_S = 2.0
LabSiteState = Literal["up", "down", "cut", "partial", "off"]
"""`off`: powered off. `down`: powered, but no service responds. `partial`: only some services respond."""


@dataclass(frozen=True)
class LabSiteStatus:
    """The status of one lab site; `answers` is each service's response time in seconds, None if it did not respond.

    Services are probed from inside the site, so a site that is cut off still has response times.
    """

    site: str
    state: LabSiteState
    url: str
    answers: Mapping[str, float | None]
    memory_mib: float
    uptime_s: float
    hosts: tuple[LabHostStatus, ...] = ()


def read_lab_status(cloud: Cloud, layout: LabLayout) -> tuple[LabSiteStatus, ...]:
    """Return the status of every site; raise OutsideFailed if the lab has not been started."""
    sites = load_sites(cloud, layout)
    cut = {fault.name for fault in read_faults(layout.run) if fault.act == "cut" and fault.kind == "site"}
    powered_off = read_powered_off(layout)
    with ThreadPoolExecutor(len(sites)) as pool:
        statuses = pool.map(lambda site: _read_site_status(site, cut=site.name in cut), sites)
        return tuple(replace(row, state="off") if row.site in powered_off else row for row in statuses)


def _read_site_status(site: LabSite, *, cut: bool) -> LabSiteStatus:
    running = [pid for service in SERVICES if (pid := lock_holder(site.lock(service)))]
    server = lock_holder(data_lock(site.data))
    exists = namespaces.namespace_exists(site.namespace)
    answers = (
        namespaces.call_in_namespace(site.namespace, lambda: _probe_services(site)) if exists else dict.fromkeys(PORTS)
    )
    everything = [*running, server] if server else running
    return LabSiteStatus(
        site=site.name,
        state=_derive_state(answers, cut=cut),
        url=site.auth_url,
        answers=answers,
        memory_mib=sum(memory_mib(pid) for pid in everything),
        hosts=read_host_statuses(site.name, list_machines(site.namespace, site.folder)),
        uptime_s=min((uptime_s(pid) for pid in running), default=0.0),
    )


def _probe_services(site: LabSite) -> dict[str, float | None]:
    return {service.name: measure_response_time(site, service, PROBE_TIMEOUT_S) for service in SERVICES}


def _derive_state(answers: Mapping[str, float | None], *, cut: bool) -> LabSiteState:
    if all(seconds is None for seconds in answers.values()):
        return "down"
    if cut:
        return "cut"
    return "partial" if None in answers.values() else "up"
