"""Reads a site's HAProxy statistics to find which servers are up in each backend."""

import csv
from collections.abc import Mapping
from dataclasses import dataclass

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.http_client import ProbeClient

PORT = 7000
SUMMARY_ROWS = frozenset({"FRONTEND", "BACKEND"})


@dataclass(frozen=True)
class ProxyReading:
    """The servers that are up in each HAProxy backend, by backend name (such as `citizen-db-write`)."""

    backends: Mapping[str, tuple[str, ...]]


def read_proxy(web: ProbeClient, address: str) -> ProxyReading:
    """Return the backend status of the HAProxy at an address. Raises NoAnswer."""
    response = web.get(f"http://{address}:{PORT}/;csv").require_ok()
    return parse_proxy_stats(response.body.decode(errors="replace"))


def parse_proxy_stats(text: str) -> ProxyReading:
    """Parse HAProxy's CSV statistics. Raises NoAnswer if the text is in another format."""
    rows = list(csv.DictReader(text.removeprefix("# ").splitlines()))
    if not rows or not {"pxname", "svname", "status"} <= set(rows[0]):
        raise NoAnswer(
            Text("the HAProxy statistics cannot be parsed", "无法解析 HAProxy 统计数据"), code="proxy-stats-invalid"
        )
    backends: dict[str, list[str]] = {row["pxname"]: [] for row in rows if row["svname"] == "BACKEND"}
    for row in rows:
        if row["pxname"] in backends and row["svname"] not in SUMMARY_ROWS and row["status"].startswith("UP"):
            backends[row["pxname"]].append(row["svname"])
    return ProxyReading({name: tuple(servers) for name, servers in backends.items()})
