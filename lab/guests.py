"""Starts lab hosts through Nova, as an operator does: Nova itself leaves them off after a power loss."""

from collections.abc import Iterable, Sequence

from govcloud.errors import OutsideFailed
from govcloud.polling import poll
from govcloud.text import Text
from lab.hosts.lookup import HOSTS_DIR
from lab.hosts.machine import LabMachine
from lab.openstack import probe
from lab.power_state import INTERRUPTED_MARKER
from lab.site import LabSite

HOST_START_TIMEOUT_S = 60.0


def start_interrupted_hosts(sites: Iterable[LabSite], password: str) -> bool:
    """Start the hosts that went down together with their site's Nova, and return whether there were any."""
    hosts = [
        (site, LabMachine(site.namespace, marker.parent))
        for site in sites
        for marker in (site.folder / HOSTS_DIR).glob(f"*/{INTERRUPTED_MARKER}")
    ]
    start_hosts(hosts, password)
    return bool(hosts)


def start_hosts(hosts: Sequence[tuple[LabSite, LabMachine]], password: str) -> None:
    """Start the hosts together and wait for their init processes. Raises OutsideFailed."""
    for site, host in hosts:
        # Nova refuses the request until it has noticed that the server is off.
        if not any(
            host.running() or probe.start_server(site, password, host.uuid) for _ in poll(HOST_START_TIMEOUT_S, 0.2)
        ):
            raise _build_timeout_error(site, host)
    for site, host in hosts:
        if not any(host.init_pid() for _ in poll(HOST_START_TIMEOUT_S, 0.2)):
            raise _build_timeout_error(site, host)


def _build_timeout_error(site: LabSite, host: LabMachine) -> OutsideFailed:
    return OutsideFailed(
        Text(
            f"Nova did not start the host within {HOST_START_TIMEOUT_S:.0f} s",
            f"Nova 未在 {HOST_START_TIMEOUT_S:.0f} 秒内启动该主机",
        ),
        code="lab-host-power-on-timeout",
        where=host.spec.name if host.known else host.uuid,
        fix=Text(f"see {site.log}/nova.log", f"请查看 {site.log}/nova.log"),
    )
