"""Smoke tests that a write made through an application reaches every replica of its database."""

from __future__ import annotations

import time
from collections.abc import Iterator
from functools import partial

from govcloud.text import Text
from health.kind import Rule
from health.probes.fleet import Place
from health.proofs.proof import Disproved, Proof
from health.proofs.tools import Tools

COPY_SECONDS = 2.0
"""Timeout for a synchronous standby, which already has the WAL of an acknowledged write and only has to replay it."""
FOLLOW_SECONDS = 10.0
"""Timeout for a write to reach the DR site on an otherwise idle cloud."""
LOOK_AGAIN = 0.2


def _copies(tools: Tools) -> Iterator[Proof]:
    for app in tools.applications():
        copies = [copy for copy in tools.copies(app) if copy.own["patroni_synchronous"]]
        if len({copy.site for copy in copies}) > 1:
            run = partial(_in_every_copy, tools, app, copies, COPY_SECONDS, tools.new_key(app))
            yield Proof("V02", copies[0].service, copies[0].own["patroni_scope"], run)


def _standbys(tools: Tools) -> Iterator[Proof]:
    for app in tools.applications():
        for copy in tools.copies(app):
            if copy.own["patroni_standby_of"]:
                run = partial(_in_every_copy, tools, app, [copy], FOLLOW_SECONDS, tools.new_key(app))
                yield Proof("V03", copy.service, copy.host, run)


def _in_every_copy(tools: Tools, app: Place, copies: list[Place], seconds: float, key: str) -> Text:
    number = tools.receipt(app, key).number
    began = time.monotonic()
    missing = list(copies)
    while missing := [copy for copy in missing if not tools.holds(copy, app, number)]:
        if time.monotonic() - began > seconds:
            names = ", ".join(copy.host for copy in missing)
            raise Disproved(
                f"receipt {number} did not reach {names} within {seconds:g} s",
                f"{seconds:g} 秒后 {names} 中仍无回执 {number}",
            )
        time.sleep(LOOK_AGAIN)
    names, took = ", ".join(copy.host for copy in copies), time.monotonic() - began
    return Text(f"receipt {number} reached {names} in {took:.1f} s", f"回执 {number} 在 {took:.1f} 秒内到达 {names}")


PROOFS = (
    Rule(
        "V02",
        Text("A commit reaches every replica at the active sites.", "已确认的写入到达生产中心的每个副本。"),
        _copies,
    ),
    Rule("V03", Text("A commit is replicated to the DR site.", "已确认的写入复制到灾备中心。"), _standbys),
)
