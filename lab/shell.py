"""Builds the command line that runs a command or shell in a lab host or on a site's operator workstation."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab.hosts.machine import PATH
from lab.hosts.roster import find
from lab.namespaces import NETNS, exists
from lab.place import Place
from lab.up import known_sites
from topology.model import Cloud


def way_in(
    cloud: Cloud, place: Place, name: str, command: Sequence[str], environ: Mapping[str, str] = os.environ
) -> list[str]:
    """Return the argv that runs `command`, or a shell, as root in a host or on a site's operator workstation.

    Raises WrongUsage if `name` is neither a host nor a site, OutsideFailed if it is not running.
    """
    sites = {site.name: site for site in known_sites(cloud, place)}
    if name in sites:
        seat = sites[name].seat
        if not exists(seat):
            raise _not_up(name, Text("run `govcloud lab up TOPOLOGY`", "请执行 govcloud lab up 拓扑文件"))
        return ["nsenter", f"--net={NETNS / seat}", "--", *(command or [environ.get("SHELL") or "/bin/sh"])]
    init = find(sites.values(), name).init()
    if init is None:
        raise _not_up(name, Text("start its server, or power it on", "请启动该服务器，或给它供电"))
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


def _not_up(name: str, fix: Text) -> OutsideFailed:
    return OutsideFailed(
        Text("this host or site is not running", "该主机或站点未运行"),
        code="lab-target-not-running",
        where=name,
        fix=fix,
    )
