"""The platform hosts' nftables rules, loaded into a private network namespace and tried with real connections."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from jinja2 import Environment

from inventories.derive import derive_inventory
from tests.inventories import application_clouds, clouds
from tests.repository.sources import ROOT

TEMPLATE = ROOT / "playbooks" / "roles" / "base" / "templates" / "nftables.conf.j2"
HOSTS = application_clouds.hosts(watch=clouds.service("monitoring"))
OPERATOR, SELF_MANAGED = "10.250.0.1", "10.64.246.20"
PROGRAM = """
import json, socket, subprocess, sys
rules, ports, sources = json.loads(sys.argv[1])
for command in ("ip link set lo up", "ip route add local 10.0.0.0/8 dev lo", f"nft -f {rules}", f"nft -f {rules}"):
    subprocess.run(command.split(), check=True)
listeners = [socket.create_server(("", port)) for port in ports]
def connects(source, port):
    with socket.socket() as client:
        client.settimeout(2)
        client.bind((source, 0))
        return client.connect_ex(("10.0.0.1", port)) == 0
print(json.dumps({source: [port for port in ports if connects(source, port)] for source in sources}))
"""

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("nft"), reason="needs root and nft")


def list_open_ports(folder: Path, host: str, ports: list[int], sources: list[str]) -> dict[str, list[int]]:
    """Return the ports of a host that each source address can connect to. The rules are loaded twice, as by a reload."""
    variables = {"base_platform_ports": [], "base_management_here": [], **derive_inventory(HOSTS).variables[host]}
    rules = Environment(trim_blocks=True).from_string(TEMPLATE.read_text()).render(variables)
    (folder / "fences").mkdir(exist_ok=True)
    # All sources are addresses of the namespace's loopback interface, which the rules would otherwise trust.
    rules = rules.replace("iif lo accept", "").replace("/var/lib/govcloud", str(folder))
    (folder / "rules").write_text(rules + "\n")
    command = ["unshare", "--net", sys.executable, "-c", PROGRAM, json.dumps([str(folder / "rules"), ports, sources])]
    return json.loads(subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout)


@pytest.mark.parametrize(
    ("host", "public", "guarded"),
    [
        ("citizen-db-far-1", [5432], [2379, 2380, 8008, 8432]),
        ("citizen-db-east-1", [5432], [8008, 8432]),
        ("files-east-1", [8080], [6200, 6201, 6202, 6203, 6204, 8432, 8433, 8436]),
        ("quorum-east-1", [], [2379, 2380]),
    ],
)
def test_applications_reach_only_the_client_ports(
    tmp_path: Path, host: str, public: list[int], guarded: list[int]
) -> None:
    """Platform hosts, monitoring and operators reach all of them."""
    trusted = [
        OPERATOR,
        *(HOSTS.by_name[name].address for name in ("citizen-db-west-1", "entrance-far-1", "watch-east-1")),
    ]
    applications = [SELF_MANAGED, HOSTS.by_name["roads-tracker-east-1"].address]

    found = list_open_ports(tmp_path, host, public + guarded, trusted + applications)
    assert found == dict.fromkeys(trusted, public + guarded) | dict.fromkeys(applications, public)


def test_fence_also_blocks_trusted_hosts_after_a_reload(tmp_path: Path) -> None:
    """The hosts of the other sites stay connected."""
    (tmp_path / "fences").mkdir()
    fences = derive_inventory(HOSTS).variables["citizen-db-east-1"]["base_fences"]
    (tmp_path / "fences" / "west").write_text(fences["govcloud_fence_west"])
    west, far = (HOSTS.by_name[f"citizen-db-{site}-1"].address for site in ("west", "far"))

    assert list_open_ports(tmp_path, "citizen-db-east-1", [8008], [west, far]) == {west: [], far: [8008]}


def test_adding_an_application_leaves_the_rules_unchanged() -> None:
    """Only the platform's own hosts are listed."""
    without = derive_inventory(clouds.hosts(permits=None, watch=clouds.service("monitoring"))).variables["files-far-1"]

    assert (
        without["base_platform_addresses"]
        == derive_inventory(HOSTS).variables["files-far-1"]["base_platform_addresses"]
    )
