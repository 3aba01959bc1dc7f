"""Rows that an application was told are in every copy of its database."""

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
"""A synchronous copy has the log when a write is acknowledged; replaying it takes moments more."""
FOLLOW_SECONDS = 10.0
"""How far a DR site may be behind a write when nothing else goes on."""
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
                f"after {seconds:g} s receipt {number} is not in {names}",
                f"{seconds:g} 秒后 {names} 中仍无回执 {number}",
            )
        time.sleep(LOOK_AGAIN)
    names, took = ", ".join(copy.host for copy in copies), time.monotonic() - began
    return Text(f"receipt {number} is in {names} after {took:.1f} s", f"回执 {number} 在 {took:.1f} 秒内到达 {names}")


PROOFS = (
    Rule("V02", Text("What counts in the city is in every copy of it.", "同城确认的写入在每份副本中。"), _copies),
    Rule("V03", Text("The DR site follows.", "灾备中心持续跟进。"), _standbys),
)
