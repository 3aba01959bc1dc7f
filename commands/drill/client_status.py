"""Summarises the status of a drill's test clients on one line, grouped by client kind."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import takewhile
from statistics import median
from typing import TYPE_CHECKING

from govcloud.text import Text
from govcloud.wrapping import MAX_WIDTH

if TYPE_CHECKING:
    from dr_drills.workloads.attempts import Attempt, WorkloadClient

WINDOW_S = 3.0
"""The length of the sliding window over which the test clients' throughput and latency are computed."""
CLIENT_KINDS: dict[str, Text] = {
    "writer": Text("writes", "写入"),
    "reader": Text("reads", "查询"),
    "citizen": Text("receipts", "回执"),
    "resolver": Text("DNS", "域名解析"),
}


@dataclass(frozen=True)
class ClientGroupStatus:
    """The current status of the test clients of one service and kind.

    `failing` of the `clients` get no acknowledgements, the worst of them for `since_s` seconds. `per_s` is
    acknowledgements per second; `latency_s` is their median latency, or None if there was no recent one.
    """

    service: str
    kind: str
    clients: int
    failing: int
    since_s: float
    per_s: float
    latency_s: float | None


def summarize_clients(
    clients: Iterable[WorkloadClient], attempts: Callable[[str], Sequence[Attempt]], now_s: float
) -> tuple[ClientGroupStatus, ...]:
    """Return the status of the test clients, grouped by service and client kind (writer, reader, ...).

    Groups are in CLIENT_KINDS order. Clients that have not made a request yet are omitted.
    """
    groups: dict[tuple[str, str], list[Sequence[Attempt]]] = {}
    for client in clients:
        tried = attempts(client.name)
        if tried:
            groups.setdefault((client.service, str(client.kind)), []).append(tried)
    kinds = list(CLIENT_KINDS)
    return tuple(
        _summarize_group(service, kind, groups[service, kind], now_s)
        for service, kind in sorted(groups, key=lambda group: (kinds.index(group[1]), group[0]))
    )


def _summarize_group(service: str, kind: str, lanes: Sequence[Sequence[Attempt]], now_s: float) -> ClientGroupStatus:
    from dr_drills.workloads.outage import MAX_PAUSE_S
    from dr_drills.workloads.waiting import find_last_acknowledged_time

    unserved = [now_s - (find_last_acknowledged_time(lane) or lane[0].began_s) for lane in lanes]
    recent = [a for lane in lanes for a in takewhile(lambda a: now_s - a.ended_s < WINDOW_S, reversed(lane))]
    good = [a.ended_s - a.began_s for a in recent if a.acknowledged]
    span_s = min(WINDOW_S, max(now_s - lane[0].began_s for lane in lanes))
    return ClientGroupStatus(
        service=service,
        kind=kind,
        clients=len(lanes),
        failing=sum(seconds > MAX_PAUSE_S for seconds in unserved),
        since_s=max(unserved),
        per_s=len(good) / span_s if span_s > 0 else 0.0,
        latency_s=median(good) if good else None,
    )


def find_failing_groups(rows: Iterable[ClientGroupStatus]) -> frozenset[tuple[str, str]]:
    """Return the (service, kind) pairs that have a failing client."""
    return frozenset((row.service, row.kind) for row in rows if row.failing)


def has_duplicate_kind(kinds: Iterable[str]) -> bool:
    """Return whether several services have test clients of the same kind, so that output must name the service."""
    counts = Counter(kinds)
    return any(number > 1 for number in counts.values())


def format_status_lines(rows: Sequence[ClientGroupStatus], width: int = MAX_WIDTH) -> list[Text]:
    """Return the test clients' status as one line, or as one line per service if services share a client kind."""
    if not has_duplicate_kind(row.kind for row in rows):
        return [_format_line("", rows, width)] if rows else []
    services = dict.fromkeys(row.service for row in rows)
    return [_format_line(name, [row for row in rows if row.service == name], width) for name in services]


def _format_line(service: str, rows: Sequence[ClientGroupStatus], width: int) -> Text:
    for short in (False, True):
        parts = [_format_group(row, short=short) for row in rows]
        head = f"{service}: " if service else ""
        line = Text(head + "  ".join(one.en for one in parts), head + "  ".join(one.zh for one in parts))
        if len(line.en) <= width:
            break
    return line


def _format_group(row: ClientGroupStatus, *, short: bool) -> Text:
    name = CLIENT_KINDS[row.kind]
    if not row.failing:
        lag = "" if row.latency_s is None else f" {_format_ms(row.latency_s)}"
        return Text(f"{name.en} {row.per_s:.0f}/s{lag}", f"{name.zh} {row.per_s:.0f}/s{lag}")
    since = f"{row.since_s:.1f} s" if row.since_s < 100 else f"{row.since_s:.0f} s"
    of = Text("", "")
    if row.clients > 1:
        part = f"{row.failing}/{row.clients}" if short else f"{row.failing} of {row.clients}"
        of = Text(f" ({part})", f"（{row.failing}/{row.clients}）")
    word = "FAIL" if short else "FAIL for"
    return Text(f"{name.en} {word} {since}{of.en}", f"{name.zh} 已失败 {since}{of.zh}")


def _format_ms(seconds: float) -> str:
    return f"{max(1.0, seconds * 1000):.0f} ms"
