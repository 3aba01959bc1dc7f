"""Reads the lab's routes from the kernel routing tables and applies only the differences."""

import contextlib
import json
from collections.abc import Collection, Iterable
from typing import Any, NamedTuple

from govcloud.errors import OutsideFailed
from lab.commands import run_command

WAN_PROTO, SITE_PROTO = 77, 78
"""Route protocol numbers that tag the lab's routes: WAN and operator routes, and those of a site's network agent."""
MAIN_TABLE, TRANSIT_TABLE = 254, 177
TRANSIT_RULE_PRIORITY = 1000


class KernelRoute(NamedTuple):
    """One kernel route. Without a device or a gateway it is a blackhole route."""

    table: int
    prefix: str
    device: str = ""
    gateway: str = ""
    source: str = ""

    def to_ip_args(self) -> str:
        """Return the route as arguments for `ip route`."""
        if not (self.device or self.gateway):
            return f"blackhole {self.prefix} table {self.table}"
        parts = {"via": self.gateway, "dev": self.device, "src": self.source, "table": self.table}
        return " ".join([self.prefix, *(f"{key} {value}" for key, value in parts.items() if value)])


def read_routes(namespace: str, proto: int) -> set[KernelRoute]:
    """Return the routes with this protocol number. An empty `namespace` means the current one."""
    text = run_command(
        "ip", *_namespace_args(namespace), "-j", "-4", "route", "show", "table", "all", "proto", str(proto)
    )
    return {_parse_route(row) for row in json.loads(text or "[]")}


def _parse_route(row: dict[str, Any]) -> KernelRoute:
    table = int(row.get("table", MAIN_TABLE))
    prefix = row["dst"] if "/" in row["dst"] or row["dst"] == "default" else f"{row['dst']}/32"
    if row.get("type") == "blackhole":
        return KernelRoute(table, prefix)
    return KernelRoute(table, prefix, row.get("dev", ""), row.get("gateway", ""), row.get("prefsrc", ""))


def sync_routes(namespace: str, proto: int, wanted: Collection[KernelRoute], present: Iterable[KernelRoute]) -> bool:
    """Make the routes with this protocol number match `wanted`; return whether anything changed."""
    have, want = set(present), set(wanted)
    kept = {(entry.table, entry.prefix) for entry in want}
    lines = [f"route replace {entry.to_ip_args()} proto {proto}" for entry in sorted(want - have)]
    lines += [
        f"route del {entry.to_ip_args()} proto {proto}"
        for entry in sorted(have - want)
        if (entry.table, entry.prefix) not in kept
    ]
    if lines:
        # A route that fails, for example over a link that has just died, must not block the others.
        with contextlib.suppress(OutsideFailed):
            run_command("ip", *_namespace_args(namespace), "-force", "-batch", "-", stdin="\n".join(lines) + "\n")
    return bool(lines)


def _namespace_args(namespace: str) -> tuple[str, ...]:
    return ("-n", namespace) if namespace else ()
