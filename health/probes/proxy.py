"""Reads a site's HAProxy statistics to find which servers are up in each backend."""

from __future__ import annotations

import csv
from collections.abc import Mapping
from dataclasses import dataclass

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.web import Web

PORT = 7000
SUMS = frozenset({"FRONTEND", "BACKEND"})


@dataclass(frozen=True)
class ProxyReading:
    """The servers that are up in each HAProxy backend, by backend name (such as `citizen-db-write`)."""

    ways: Mapping[str, tuple[str, ...]]


def read_proxy(web: Web, address: str) -> ProxyReading:
    """Return the backend status of the HAProxy at an address. Raises NoAnswer."""
    page = web.get(f"http://{address}:{PORT}/;csv")
    if page.status != 200:
        raise NoAnswer(
            Text(f"request failed with HTTP {page.status}", f"请求失败（HTTP {page.status}）"), code="probe-http-error"
        )
    return parsed(page.body.decode(errors="replace"))


def parsed(text: str) -> ProxyReading:
    """Parse HAProxy's CSV statistics. Raises NoAnswer if the text is in another format."""
    rows = list(csv.DictReader(text.removeprefix("# ").splitlines()))
    if not rows or not {"pxname", "svname", "status"} <= set(rows[0]):
        raise NoAnswer(
            Text("the HAProxy statistics cannot be parsed", "无法解析 HAProxy 统计数据"), code="proxy-stats-invalid"
        )
    ways: dict[str, list[str]] = {row["pxname"]: [] for row in rows if row["svname"] == "BACKEND"}
    for row in rows:
        if row["pxname"] in ways and row["svname"] not in SUMS and row["status"].startswith("UP"):
            ways[row["pxname"]].append(row["svname"])
    return ProxyReading({name: tuple(servers) for name, servers in ways.items()})
