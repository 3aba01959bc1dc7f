"""Gives each test server its certificates and a local package repository with only what that server installs."""

import json
import re
from collections.abc import Iterable
from hashlib import sha256
from pathlib import Path

from operations.isolated_failover.credentials import IsolatedCredentials
from operations.isolated_failover.engines import get_cache_engine, get_database_engine
from operations.isolated_failover.hosts import IsolatedHosts
from operations.isolated_failover.plan import IsolatedFailoverPlan, PlannedTestServer
from operations.isolated_failover.roles import REPOSITORY, read_role_packages
from operations.isolated_failover.streams import HostCommand, send_files
from topology.derived.containers import list_bundled_artifacts, list_runtime_packages
from topology.derived.service_kind import get_kind_spec
from topology.model import Cloud

APT_TIMEOUT_S = 3600.0
APT_SETTINGS = """\
Dir::Etc::sourcelist "/etc/apt/govcloud.list";
Dir::Etc::sourceparts "/dev/null";
Acquire::Languages "none";
APT::Install-Recommends "false";
APT::Periodic::Enable "0";
"""
BASE_PACKAGES = ("ca-certificates", "nftables")
_SIMULATED_INSTALL = re.compile(r"^Inst (\S+?)(?::\w+)? (?:\[\S+\] )?\((\S+) ", re.MULTILINE)


def install_base_packages(
    cloud: Cloud,
    plan: IsolatedFailoverPlan,
    copy: PlannedTestServer,
    hosts: IsolatedHosts,
    credentials: IsolatedCredentials,
    bundle: Path,
) -> None:
    """Copy apt settings, certificates and packages to a test server and install its base packages.

    Raises OutsideFailed.
    """
    platform = cloud.get_platform(copy.service)
    folder = bundle if platform.suite == cloud.releases[0] else bundle / platform.suite
    unpack = HostCommand(hosts.runner, copy.name, ("sh", "-c", "umask 022; exec tar -x -m -p -C /"))
    send_files(unpack, _build_settings(copy, credentials, folder), copy.name)
    hosts.runner.run(copy.name, platform.update_command, APT_TIMEOUT_S)
    # Simulate on the server to find the missing packages. Separate and combined installs may resolve differently.
    steps = _list_installation_steps(cloud, plan, copy)
    simulated = "".join(
        hosts.runner.run(copy.name, (*platform.install_command, "--simulate", *packages), APT_TIMEOUT_S)
        for packages in dict.fromkeys((*steps, tuple(name for step in steps for name in step)))
    )
    paths = select_package_files((folder / "Packages").read_text(encoding="utf-8"), simulated)
    files: dict[str, Path | str] = {f"{REPOSITORY}/{path}": folder / path for path in paths}
    send_files(unpack, files | _list_other_files(cloud, plan, copy, bundle, folder), copy.name)
    hosts.runner.run(copy.name, (*platform.install_command, *steps[0]), APT_TIMEOUT_S)
    hosts.runner.run(copy.name, ("update-ca-certificates", "--fresh"), APT_TIMEOUT_S)


def select_package_files(index: str, simulated: str) -> list[str]:
    """Return the paths of the .deb files that the output of `apt-get install --simulate` calls for.

    The paths come from the bundle's `Packages` index, never from the test server's output.
    """
    wanted, paths = set(_SIMULATED_INSTALL.findall(simulated)), []
    for stanza in index.split("\n\n"):
        fields = dict(re.findall(r"^(Package|Version|Filename): (\S+)$", stanza, re.MULTILINE))
        if (fields.get("Package"), fields.get("Version")) in wanted:
            paths.append(fields["Filename"])
    return paths


def _list_installation_steps(
    cloud: Cloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer
) -> list[tuple[str, ...]]:
    """Return the packages of each `apt-get install` on a test server. Ansible roles run all but the first install."""
    own: list[tuple[str, ...]]
    if copy.kind == "database":
        packages = get_database_engine(cloud, copy.service).list_packages(
            cloud, copy.service, plan.list_needs(copy.service)
        )
        own = [(*BASE_PACKAGES, *packages)]
    elif copy.kind == "store":
        own = [BASE_PACKAGES, read_role_packages("object_store")]
    else:
        application = next(one for one in plan.applications if one.name == copy.service)
        engines = (get_cache_engine(cloud, need) for need in application.list_needs("cache"))
        program, caches = application.spec.program, dict.fromkeys(name for one in engines for name in one.PACKAGES)
        drivers = (get_database_engine(cloud, str(need.service)).DRIVER for need in application.list_needs("database"))
        agent = (*read_role_packages("application"), *drivers, *list_runtime_packages(program))
        own = [(*BASE_PACKAGES, *caches), agent, tuple(program.packages if program else ())]
    return [*filter(None, own), *([read_role_packages("disk")] if cloud.services[copy.service].volume_gb else [])]


def _build_settings(copy: PlannedTestServer, credentials: IsolatedCredentials, folder: Path) -> dict[str, Path | str]:
    pair = credentials.certificates[copy.name]
    return {
        "/usr/sbin/policy-rc.d": "#!/bin/sh\nexit 101\n",
        "/etc/postgresql-common/createcluster.conf": "create_main_cluster = false\n",
        "/etc/apt/apt.conf.d/90govcloud": APT_SETTINGS,
        "/etc/apt/govcloud.list": f"deb [trusted=yes] file:{REPOSITORY} ./\n",
        f"{REPOSITORY}/Packages": folder / "Packages",
        "/etc/ca-certificates.conf": "# Written by govcloud: only /usr/local/share/ca-certificates is trusted\n",
        "/usr/local/share/ca-certificates/govcloud.crt": credentials.ca_certificate,
        "/etc/govcloud/tls/ca.crt": credentials.ca_certificate,
        "/etc/govcloud/tls/host.crt": pair.certificate,
        "/etc/govcloud/tls/host.key": pair.key,
    }


def _list_other_files(
    cloud: Cloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer, bundle: Path, folder: Path
) -> dict[str, Path | str]:
    """Return the files other than .deb packages for a test server: object store wheels or artifacts."""

    def place(paths: Iterable[Path], root: Path) -> dict[str, Path | str]:
        return {f"{REPOSITORY}/{path.relative_to(root)}": path for path in paths}

    if copy.kind == "store":
        pinned = folder / "requirements" / "object_store.txt"
        return place([pinned, *sorted(folder.glob("wheels/*.whl"))], folder) | {
            "/etc/govcloud/repositories.json": json.dumps([f"file://{REPOSITORY}"]),
            "/etc/govcloud/requirements.sums": sha256(pinned.read_bytes()).hexdigest(),
        }
    programs = [one.spec.program for one in plan.applications if one.name == copy.service and one.spec.program]
    artifacts = [one for program in programs for one in list_bundled_artifacts(program)]
    artifacts += get_kind_spec(cloud.services[copy.service].kind).downloads(cloud, copy.service)
    return place((bundle / "artifacts" / one.sha256 for one in artifacts), bundle)
