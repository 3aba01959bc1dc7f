"""`govcloud lab cut`, `lab slow` and `lab heal`, and the table of the lab's WAN links."""

from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from govcloud.console import Console, Table
from govcloud.text import Text

if TYPE_CHECKING:
    from lab.cut import LinkDegradation, NetworkTargets
    from lab.wan.faults import NetworkFault
    from lab.wan.report import WanLinkStatus

_STATES = {
    "up": Text("up", "正常"),
    "slow": Text("degraded", "劣化"),
    "cut": Text("cut", "已切断"),
    "down": Text("down", "停止"),
}


def build_targets(
    sites: Sequence[str], links: Sequence[str], carriers: Sequence[str], hosts: Sequence[str]
) -> NetworkTargets:
    from lab.cut import NetworkTargets

    return NetworkTargets(tuple(sites), tuple(links), tuple(carriers), tuple(hosts))


def build_degradation(latency: float, loss_percent: float, bandwidth: float | None) -> LinkDegradation:
    from lab.cut import LinkDegradation

    return LinkDegradation(latency, loss_percent / 100, bandwidth)


def cut_network(console: Console, path: Path, targets: NetworkTargets) -> int:
    from lab.cut import cut_targets
    from lab.layout import resolve_layout
    from topology.load import load_cloud

    cloud = load_cloud(path)
    return _print_faults(console, path, cut_targets(cloud, resolve_layout(cloud.name), targets))


def degrade_links(console: Console, path: Path, targets: NetworkTargets, slowness: LinkDegradation) -> int:
    from lab.cut import slow_targets
    from lab.layout import resolve_layout
    from topology.load import load_cloud

    cloud = load_cloud(path)
    return _print_faults(console, path, slow_targets(cloud, resolve_layout(cloud.name), targets, slowness))


def heal_network(console: Console, path: Path, targets: NetworkTargets) -> int:
    from lab.cut import heal_targets
    from lab.layout import resolve_layout
    from topology.load import load_cloud

    cloud = load_cloud(path)
    return _print_faults(console, path, heal_targets(cloud, resolve_layout(cloud.name), targets))


def _print_faults(console: Console, path: Path, faults: Sequence[NetworkFault]) -> int:
    """Print the faults that are currently active."""
    console.print_document({"ok": True, "exit_code": 0, "faults": fault_rows(faults)})
    for fault in faults:
        site_prefix = f"{fault.site}/" if fault.site else ""
        name = f"{fault.kind} {site_prefix}{fault.name}"
        console.say(
            Text(f"disconnected: {name}", f"已切断：{name}")
            if fault.act == "cut"
            else Text(
                f"degraded: {name} ({_format_degradation(fault)})", f"已劣化：{name}（{_format_degradation(fault)}）"
            )
        )
    if faults:
        console.note(Text(f"to undo it: govcloud lab heal {path}", f"恢复：govcloud lab heal {path}"))
    else:
        console.say(Text("no network faults are active", "当前没有网络故障"))
    return 0


def _format_degradation(fault: NetworkFault) -> str:
    parts = [f"+{fault.latency_ms:g} ms"] if fault.latency_ms else []
    parts += [f"-{fault.loss * 100:g} %"] if fault.loss else []
    parts += [f"<= {fault.bandwidth_mbps:g} Mbit/s"] if fault.bandwidth_mbps is not None else []
    return ", ".join(parts)


def fault_rows(faults: Sequence[NetworkFault]) -> list[dict[str, Any]]:
    """Return the lab's network faults (disconnections and degraded links) as rows for --json output."""
    return [{key: value for key, value in asdict(fault).items() if key != "taps"} for fault in faults]


def link_rows(lines: Sequence[WanLinkStatus]) -> list[dict[str, Any]]:
    """Return the status of the lab's WAN links as rows for --json output."""
    return [asdict(line) for line in lines]


def link_table(lines: Sequence[WanLinkStatus]) -> Table:
    """Return a table of the lab's WAN links: state, one-way latency, packet loss, bandwidth and carrier."""
    heads = (
        Text("link", "线路"),
        Text("state", "状态"),
        Text("latency ms", "时延 ms"),
        Text("loss", "丢包"),
        Text("Mbit/s", "Mbit/s"),
        Text("carrier", "运营商"),
        Text("transit", "可转接"),
    )
    return Table(heads, tuple(map(_link_row, lines)))


def _link_row(line: WanLinkStatus) -> tuple[str | Text, ...]:
    return (
        line.name,
        _STATES[line.state],
        f"{line.declared_ms if line.latency_ms is None else line.latency_ms:g}",
        f"{line.loss * 100:g} %" if line.loss else "",
        f"{line.bandwidth_mbps:g}" if line.bandwidth_mbps is not None else "",
        line.carrier,
        Text("yes", "是") if line.transit else "",
    )
