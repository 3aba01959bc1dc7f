"""SSH access to the servers of a test failover, through the test network's jump host (the access server)."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from threading import Event

from govcloud.parallel import BackgroundCalls
from inventories.ansible import SshTarget, list_login_settings
from inventories.connections import HostRoute, add_routes
from inventories.consoles import ConsoleTarget, collect_host_keys
from inventories.hostkeys import KnownHosts
from inventories.jumps import USER_SSH_CONFIGS, JumpChain, run_ssh
from inventories.loading import LoadedInventory
from inventories.runtime import write_private
from inventories.ssh_config import GENERATED_HEADER, list_unattended_settings
from operations.isolated_failover.network_spec import find_access_service
from operations.isolated_failover.plan import ACCESS_SERVER, IsolatedFailoverPlan
from playbooks.controller.connections import HostConnections
from playbooks.controller.readiness import check_readiness
from stacks.isolated_network.build import BuiltNetwork

KEY_FILE, KNOWN_HOSTS_FILE, CONFIG_FILE = "test.key", "test_known_hosts", "test_ssh_config"


@dataclass(frozen=True)
class IsolatedHosts:
    """SSH access to the servers of a test failover. `folder` is an in-memory directory that holds the SSH key."""

    targets: Mapping[str, tuple[str, SshTarget]]
    runner: HostConnections
    folder: Path


def call_concurrently[T](calls: Mapping[str, Callable[[], T]]) -> dict[str, T]:
    """Run calls concurrently and return their results by name, or raise the first error.

    Unlike a thread pool, this lets Ctrl-C end the wait immediately.
    """
    running, results = BackgroundCalls(calls), {}
    while finished := running.take_next(None):
        name, result = finished
        if isinstance(result, Exception):
            raise result
        results[name] = result
    return results


def find_site_jump(inventory: LoadedInventory, plan: IsolatedFailoverPlan) -> JumpChain | None:
    """Return the jump hosts through which operators reach the DR site, if there are any."""
    route = inventory.ssh_targets[plan.neighbor.name].route
    return route.jump if route else None


@contextmanager
def open_isolated_hosts(
    inventory: LoadedInventory, plan: IsolatedFailoverPlan, built: BuiltNetwork, folder: Path, stop: Event
) -> Iterator[IsolatedHosts]:
    """Wait until all test servers accept SSH, and yield access to them. Raises OutsideFailed.

    The SSH host keys are read from the servers' console logs.
    """
    cloud, site_jump = inventory.cloud, find_site_jump(inventory, plan)
    jump = JumpChain((ACCESS_SERVER,), folder / CONFIG_FILE)

    def describe_target(service: str, route: HostRoute) -> tuple[str, SshTarget]:
        user = cloud.images[cloud.services[service].image].user
        return route.address, SshTarget(folder / KEY_FILE, folder / KNOWN_HOSTS_FILE, user=user, route=route)

    access = describe_target(find_access_service(cloud, plan), HostRoute(built.login_address, site_jump))
    copies = {copy.name: describe_target(copy.service, HostRoute(copy.address, jump)) for copy in plan.copies}
    targets = {ACCESS_SERVER: access, **copies}
    write_private(jump.config, _render_jump_config(*access, site_jump, folder))
    site = cloud.sites[plan.site]

    def await_logins() -> None:
        consoles = [ConsoleTarget(name, address, built.server_ids[name]) for name, (address, _) in targets.items()]
        collected = collect_host_keys({site.openstack: consoles}, {site.openstack: site.limits.boot}, stop)
        KnownHosts(folder / KNOWN_HOSTS_FILE).store(collected.keys)
        timeouts = dict.fromkeys(targets, float(site.limits.boot))
        failures = collected.failures or check_readiness({ACCESS_SERVER: access}, timeouts, stop)
        if failures := failures or check_readiness(copies, timeouts, stop):
            raise next(iter(failures.values()))

    try:
        call_concurrently({"logins": await_logins})
        add_routes({copy.address: HostRoute(copy.address, jump) for copy in plan.copies}, folder)
        with closing(HostConnections(targets)) as runner:
            yield IsolatedHosts(targets, runner, folder)
    finally:
        run_ssh(jump.control_command("exit"))


def _render_jump_config(address: str, target: SshTarget, site_jump: JumpChain | None, folder: Path) -> str:
    """Return an ssh_config that uses the test network's access server as a jump host."""
    settings = [
        *(f"HostName {address}", f"User {target.user}", f"IdentityFile {target.key}", "BatchMode yes"),
        *("ControlMaster auto", "ControlPersist 300", f"ControlPath {folder}/test.socket"),
        *("ConnectTimeout 10", "ServerAliveInterval 15"),
        *([f"ProxyJump {','.join(site_jump.hosts)}"] if site_jump else []),
        *list_login_settings(target, address),
        *list_unattended_settings(),
    ]
    # The includes make ssh treat the access server as it treats production hosts, with the operator's own settings.
    includes = [site_jump.config] if site_jump else USER_SSH_CONFIGS
    lines = (GENERATED_HEADER, f"Host {ACCESS_SERVER}", *settings, "Match all", *(f"Include {one}" for one in includes))
    return "".join(f"{line}\n" for line in lines)
