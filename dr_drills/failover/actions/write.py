"""Verifies that a database acknowledges writes, with a test write through a proxy that leaves no row behind."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

import psycopg
from psycopg.errors import Diagnostic

from dr_drills.failover.actions.tools import Tools
from dr_drills.failover.observe.evidence import Wrote
from govcloud.parallel import NoAnswer, Unknown, ask
from govcloud.text import Text
from health.probes.database import Login, connected
from health.probes.fleet import Place
from health.probes.trust import Keys
from topology.planning.steps import Case, Step
from topology.planning.world import World

SECONDS = 4.0
"""Timeout for one write through one proxy. Losing a synchronous standby blocks commits for about this long."""
MARKER = "govcloud"
WRITE = (
    "SELECT host(inet_server_addr()), left(pg_walfile_name(pg_current_wal_insert_lsn()), 8), "
    f"pg_logical_emit_message(true, '{MARKER}', 'verify')"
)
"""A logical WAL message makes the transaction a write that is acknowledged like any other, but stores no row."""


@dataclass(frozen=True)
class Written:
    """An acknowledged test write: the address of the server that committed it, and that server's timeline ID."""

    address: str
    timeline: int


def verify_write(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Make a test write through the proxies, or on the new primary if no application uses it. Raises NoAnswer."""
    del world, step
    tools.note(tools.proven.with_write(_through_proxies(tools, case) if tools.apps else _on_host(tools, case)))


def _on_host(tools: Tools, case: Case) -> Wrote:
    assert tools.hosts is not None
    psql = ("runuser", "-u", "postgres", "--", "psql", "-XAtc", WRITE)
    told = ask({p: partial(tools.hosts.run, p.host, psql, SECONDS) for p in tools.database.at(case.to)}, SECONDS + 1)
    for said in told.values():
        if isinstance(said, str):
            return Wrote(case.to, int(said.split("|")[1], 16))
    raise NoAnswer(next(said.reason for said in told.values() if isinstance(said, Unknown)), code="test-write-failed")


def _through_proxies(tools: Tools, case: Case) -> Wrote:
    """Write through the proxies of the surviving sites; prefer the result from the target site's proxy."""
    app = tools.apps[0]
    every = sorted(app.own["app_entrances"], key=lambda way: way["site"] != case.to)
    ways = [way for way in every if way["site"] == case.to or way["site"] not in case.lost] or every
    told = ask({n: partial(write, _login(app, way), tools.keys, SECONDS) for n, way in enumerate(ways)}, SECONDS + 1)
    written = next((said for n in range(len(ways)) if isinstance(said := told[n], Written)), None)
    if written is None:
        raise NoAnswer(
            next(said.reason for said in told.values() if isinstance(said, Unknown)), code="test-write-failed"
        )
    place = next((p for p in tools.database.places if p.address == written.address), None)
    if place is None:
        what = Text(
            f"the test write went to {written.address}, which is not a server of this service",
            f"测试写入到达了不属于本服务的 {written.address}",
        )
        raise NoAnswer(what, code="test-write-misrouted")
    return Wrote(place.site, written.timeline)


def write(login: Login, keys: Keys, seconds: float) -> Written:
    """Make one test write. Raises NoAnswer if it fails, or if no synchronous standby confirms the commit."""
    warnings: list[str] = []

    def heard(said: Diagnostic) -> None:
        warnings.append(said.message_primary or "")

    try:
        with connected(login, keys, seconds, writes=True) as connection:
            connection.add_notice_handler(heard)
            row = connection.execute(WRITE).fetchone()
    except psycopg.Error as error:
        detail = " ".join(str(error).split())
        raise NoAnswer(
            Text(f"the test write was not acknowledged: {detail}", f"测试写入未获确认：{detail}"),
            code="test-write-failed",
        ) from error
    if warnings or row is None:
        # PostgreSQL reports success, with only a warning, when the wait for synchronous replication is cancelled.
        detail = "; ".join(warnings)
        raise NoAnswer(
            Text(f"no standby confirmed the test write: {detail}", f"没有备库确认测试写入：{detail}"),
            code="test-write-unreplicated",
        )
    return Written(str(row[0]), int(row[1], 16))


def _login(app: Place, way: dict[str, object]) -> Login:
    database, user = str(app.own["app_database"]), str(app.own["app_database_user"])
    return Login(str(way["address"]), database, user, int(str(way["port"])), proxied=True)
