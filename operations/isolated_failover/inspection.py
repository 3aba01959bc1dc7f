"""Writes SSH keys and configuration for connecting to a test failover that --keep left running.

There is one access folder for each application, and one for operators.
"""

from collections.abc import Iterable, Mapping
from pathlib import Path

from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from inventories.ssh_keys import derive_public_key, generate_ssh_key
from operations.isolated_failover.hosts import KEY_FILE, KNOWN_HOSTS_FILE, IsolatedHosts, find_site_jump
from operations.isolated_failover.plan import ACCESS_SERVER, CLIENT_PORTS, IsolatedFailoverPlan
from playbooks.controller.deployed_cloud import DeployedCloud

VISITOR_ACCOUNT = "govcloud-visitor"
OPERATOR_FOLDER = "operators"
"""The name of the operators' access folder. It cannot clash with an application name, which contains a hyphen."""
LOCAL_PORT = 8443
TIMEOUT_S = 60.0


def locate_access_folders(home: StateDirectory, run: str) -> Path:
    """Return the directory with the SSH keys for a kept test failover. It is outside the shared state."""
    return home.root / "test-failovers" / home.cloud / run


def write_access_folders(
    deployed: DeployedCloud, plan: IsolatedFailoverPlan, hosts: IsolatedHosts, ca_certificate: str, run: str
) -> None:
    """Write the SSH keys and configuration for connecting to a kept test failover. Raises OutsideFailed.

    The operators' key logs in to every test server. An application's key can only open a tunnel to that application.
    """
    root = locate_access_folders(deployed.home, run)
    address, target = hosts.targets[ACCESS_SERVER]
    site_jump = find_site_jump(deployed.inventory, plan)
    access = [f"HostName {address}", *([f"ProxyJump {','.join(site_jump.hosts)}"] if site_jump else [])]
    shared = {"known_hosts": (hosts.folder / KNOWN_HOSTS_FILE).read_text(encoding="utf-8"), "ca.crt": ca_certificate}

    def write_folder(name: str, key: str, blocks: Mapping[str, Iterable[str]]) -> None:
        for file, text in {**shared, "key": key, "ssh_config": _render_config(blocks)}.items():
            write_atomically(root / name / file, text)

    authorized = []
    for application in (one for one in plan.applications if one.is_routed):
        key, endpoint = generate_ssh_key(), f"{plan.get_copy(application.name).address}:{CLIENT_PORTS['application']}"
        authorized.append(f'restrict,port-forwarding,permitopen="{endpoint}" {derive_public_key(key)}\n')
        tunnel = [*access, f"User {VISITOR_ACCOUNT}", f"LocalForward {LOCAL_PORT} {endpoint}"]
        write_folder(application.current_name, key, {"tunnel": tunnel})
    servers = {
        copy.name: [
            f"HostName {copy.address}",
            f"User {hosts.targets[copy.name][1].user}",
            f"ProxyJump {ACCESS_SERVER}",
        ]
        for copy in plan.copies
    }
    operator_key = (hosts.folder / KEY_FILE).read_text(encoding="utf-8")
    write_folder(OPERATOR_FOLDER, operator_key, {ACCESS_SERVER: [*access, f"User {target.user}"], **servers})
    folder = f"/var/lib/{VISITOR_ACCOUNT}"
    for argv, stdin in (
        (("useradd", "--system", f"--home-dir={folder}", "--shell=/usr/sbin/nologin", VISITOR_ACCOUNT), ""),
        (("install", "-D", "-m", "644", "/dev/stdin", f"{folder}/.ssh/authorized_keys"), "".join(authorized) or "\n"),
    ):
        hosts.runner.run(ACCESS_SERVER, argv, TIMEOUT_S, stdin)


def _render_config(blocks: Mapping[str, Iterable[str]]) -> str:
    """Return an ssh configuration. Its paths are relative, so that the folder can be handed to someone else."""
    login = ("IdentityFile key", "IdentitiesOnly yes", "UserKnownHostsFile known_hosts", "StrictHostKeyChecking yes")
    safe = ("ForwardAgent no", "ForwardX11 no", "ControlPath none")
    lines = (
        line
        for host, settings in blocks.items()
        for line in (f"Host {host}", *(f"  {setting}" for setting in (*settings, *login, *safe)))
    )
    return "".join(f"{line}\n" for line in (*lines, "Match all", "Include ~/.ssh/config"))
