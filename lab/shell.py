"""Builds the command line that runs a command or shell in a lab host or on a site's operator workstation."""

import os
from collections.abc import Mapping, Sequence

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab.hosts.lookup import find_machine
from lab.hosts.machine import PATH
from lab.layout import LabLayout
from lab.namespaces import NETNS, namespace_exists
from lab.up import load_sites
from topology.model import Cloud


def build_shell_argv(
    cloud: Cloud, layout: LabLayout, name: str, command: Sequence[str], environ: Mapping[str, str] = os.environ
) -> list[str]:
    """Return the argv that runs `command`, or a shell, as root in a host or on a site's operator workstation.

    Raises WrongUsage if `name` is neither a host nor a site, OutsideFailed if it is not running.
    """
    sites = {site.name: site for site in load_sites(cloud, layout)}
    if name in sites:
        seat = sites[name].seat
        if not namespace_exists(seat):
            raise _not_running_error(name, Text("run `govcloud lab up TOPOLOGY`", "请执行 govcloud lab up 拓扑文件"))
        return ["nsenter", f"--net={NETNS / seat}", "--", *(command or [environ.get("SHELL") or "/bin/sh"])]
    machine = find_machine(sites.values(), name)
    machine.require_container()
    init = machine.init_pid()
    if init is None:
        raise _not_running_error(
            name,
            Text(
                "start the host's server in Nova, or restore power to the host",
                "请在 Nova 中启动该主机的服务器，或恢复该主机的供电",
            ),
        )
    clean = ["env", "-i", f"PATH={PATH}", "HOME=/root", "LANG=C.UTF-8", f"TERM={environ.get('TERM', 'dumb')}"]
    return [
        "nsenter",
        f"--target={init}",
        "--all",
        "--root",
        "--wdns=/root",
        "--",
        *clean,
        *(command or ["bash", "-l"]),
    ]


def _not_running_error(name: str, fix: Text) -> OutsideFailed:
    return OutsideFailed(
        Text("this host or site is not running", "该主机或站点未运行"),
        code="lab-target-not-running",
        where=name,
        fix=fix,
    )
