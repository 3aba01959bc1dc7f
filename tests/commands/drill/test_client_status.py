"""Tests of the client status of a drill, grouped by client kind."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from commands.drill.client_status import (
    ClientGroupStatus,
    find_failing_groups,
    format_status_lines,
    summarize_clients,
)
from dr_drills.workloads.attempts import Attempt, ClientKind
from tests.commands.drill_play import FakeClient
from tests.dr_drills.workloads.attempting import paced

NOW_S = 20.0


def seen(clients: Iterable[FakeClient], attempts: Mapping[str, Sequence[Attempt]]) -> tuple[ClientGroupStatus, ...]:
    return summarize_clients(clients, lambda name: attempts[name], NOW_S)


def test_clients_of_one_kind_share_a_row_with_summed_rate() -> None:
    """Two clients at 10/s give 20/s, with the typical latency of an attempt."""
    clients = [FakeClient("a", "permits", ClientKind.READER), FakeClient("b", "permits", ClientKind.READER)]
    (row,) = seen(clients, {name: paced(NOW_S - 0.05, took_s=0.002, began_s=0.04) for name in "ab"})

    assert (row.clients, row.failing, round(row.per_s)) == (2, 0, 20)
    assert format_status_lines([row])[0].en == "reads 20/s 2 ms"
    assert format_status_lines([row])[0].zh == "查询 20/s 2 ms"


def test_status_with_one_failing_client_shows_share_and_duration() -> None:
    """A kind fails when any of its clients does, and the longest outage is shown."""
    clients = [FakeClient("a", "permits", ClientKind.WRITER), FakeClient("b", "permits", ClientKind.WRITER)]
    rows = seen(clients, {"a": paced(NOW_S), "b": paced(NOW_S, [(18.15, NOW_S + 1)])})

    assert find_failing_groups(rows) == {("permits", "writer")}
    assert format_status_lines(rows)[0].en == "writes FAIL for 1.9 s (1 of 2)"
    assert format_status_lines(rows)[0].zh == "写入 已失败 1.9 s（1/2）"


def test_short_pause_is_not_a_failure() -> None:
    """A single slow response is not reported."""
    (row,) = seen([FakeClient("a", "permits", ClientKind.CITIZEN)], {"a": paced(NOW_S, [(19.25, NOW_S + 1)])})

    assert find_failing_groups([row]) == frozenset()


def test_outage_of_never_served_client_starts_at_first_attempt() -> None:
    """A run resumed during an outage reports it; a client without attempts is omitted."""
    clients = [FakeClient("a", "permits", ClientKind.CITIZEN), FakeClient("b", "permits", ClientKind.READER)]
    rows = seen(clients, {"a": paced(NOW_S, [(0.0, 30.0)], began_s=17.0), "b": []})

    assert [(row.kind, row.failing, row.since_s) for row in rows] == [("citizen", 1, 3.0)]


def test_several_services_get_one_named_line_each() -> None:
    """Service names appear only where the kind is ambiguous; DNS clients belong to no service."""
    row = ClientGroupStatus("permits", "writer", 2, 0, 0.0, 20.0, 0.005)
    names = replace(row, service="entrance", kind="resolver")

    assert [line.en for line in format_status_lines([row, names])] == ["writes 20/s 5 ms  DNS 20/s 5 ms"]
    lines = [line.en for line in format_status_lines([row, replace(row, service="taxes"), names])]
    assert lines == ["permits: writes 20/s 5 ms", "taxes: writes 20/s 5 ms", "entrance: DNS 20/s 5 ms"]


def test_longest_status_line_fits_the_width() -> None:
    """When everything fails for a long time, the optional word is dropped first."""
    rows = [
        ClientGroupStatus("permits", kind, 2, 2, 1234.5, 0.0, None)
        for kind in ("writer", "reader", "citizen", "resolver")
    ]
    (line,) = format_status_lines(rows, 109)

    assert line.en.startswith("writes FAIL 1234 s (2/2)  reads FAIL 1234 s")
    assert len(line.en) <= 109
    assert format_status_lines([]) == []
