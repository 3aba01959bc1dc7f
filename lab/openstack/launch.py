"""Starts the OpenStack services that are not running and waits until every site responds."""

import json
import subprocess
import time
from collections.abc import Collection, Sequence
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab import namespaces
from lab.commands import inherited_environment
from lab.openstack.probe import measure_response_time, send_warm_up_requests
from lab.openstack.template import GOVLAB_PARENT_DIR, openstack_environment
from lab.processes import kill_processes, lock_holder
from lab.services import SERVICES, OpenStackService
from lab.site import LabSite

READY_TIMEOUT_S = 180.0
ZYGOTE = GOVLAB_PARENT_DIR / "govlab/zygote.py"


def find_stopped_services(sites: Sequence[LabSite]) -> dict[OpenStackService, list[LabSite]]:
    """Return, for each service, the sites where it is not running."""
    absent = {service: [site for site in sites if lock_holder(site.lock(service)) is None] for service in SERVICES}
    return {service: where for service, where in absent.items() if where}


def start_services(absent: dict[OpenStackService, list[LabSite]], venv: Path, log: Path) -> None:
    """Start the stopped OpenStack services at their sites; raise OutsideFailed if one fails to start.

    Each service has one launcher (zygote), which imports the service once, forks it into each site, and exits.
    """
    zygotes = {service: _start_zygote(service, sites, venv, log) for service, sites in absent.items()}
    end = time.monotonic() + READY_TIMEOUT_S
    for service, zygote in zygotes.items():
        while zygote.poll() is None and time.monotonic() < end:
            time.sleep(0.05)
        if zygote.returncode != 0:
            raise OutsideFailed(
                Text(f"{service.name} failed to start", f"{service.name} 启动失败"),
                code="lab-service-start-failed",
                where=service.name,
                fix=Text(f"see {log}", f"请查看 {log}"),
            )


def _start_zygote(service: OpenStackService, sites: Sequence[LabSite], venv: Path, log: Path) -> subprocess.Popen[str]:
    instances = [
        {
            "namespace": site.namespace,
            "title": f"govlab {service.name} {site.folder}/",
            "etc": str(site.etc),
            "address": site.address,
            "port": service.port,
            "lock": str(site.lock(service)),
            "log": str(site.log / f"{service.name}.log"),
        }
        for site in sites
    ]
    sites_dir = sites[0].folder.parent
    with log.open("a") as output:
        zygote = subprocess.Popen(
            [venv / "bin/python", ZYGOTE, service.name, f"{sites_dir}/"],
            stdin=subprocess.PIPE,
            stdout=output,
            stderr=output,
            start_new_session=True,
            text=True,
            env={**inherited_environment(), **openstack_environment(venv)},
        )
    assert zygote.stdin
    with zygote.stdin as pipe:
        json.dump(instances, pipe)
    return zygote


def wait_for_service(site: LabSite, service: OpenStackService) -> None:
    """Wait until the service responds inside its site; raise OutsideFailed if it exits or the wait times out."""
    end = time.monotonic() + READY_TIMEOUT_S
    while namespaces.call_in_namespace(site.namespace, lambda: measure_response_time(site, service)) is None:
        if lock_holder(site.lock(service)) is None or time.monotonic() > end:
            log = site.log / f"{service.name}.log"
            raise OutsideFailed(
                Text(f"{service.name} does not respond", f"{service.name} 无响应"),
                code="lab-service-not-responding",
                where=site.name,
                fix=Text(f"see {log}, then run `govcloud lab up` again", f"请查看 {log}，然后重新执行 govcloud lab up"),
            )
        time.sleep(0.1)


def warm_up_services(site: LabSite, password: str) -> None:
    """Send one request to each service in turn, because a new Neutron answers concurrent first requests with 403."""
    namespaces.call_in_namespace(site.namespace, lambda: send_warm_up_requests(site, password), seconds=READY_TIMEOUT_S)


def wait_for_site(site: LabSite, password: str) -> None:
    """Wait until every service of the site has answered an authenticated request."""
    for service in SERVICES:
        wait_for_service(site, service)
    warm_up_services(site, password)


def stop_services(site: LabSite, services: Collection[OpenStackService]) -> None:
    """Kill the processes of these services at one site."""
    kill_processes({pid for service in services if (pid := lock_holder(site.lock(service)))})
