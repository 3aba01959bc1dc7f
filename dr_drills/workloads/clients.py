"""Builds the test clients that use each application from outside during a drill, from the inventory variables."""

from __future__ import annotations

from collections.abc import Iterator

from dr_drills.workloads.attempts import CALL_S, Client, Kind
from dr_drills.workloads.citizens import Citizen, Resolver
from dr_drills.workloads.databases import READ, DatabaseClient
from dr_drills.workloads.lines import Lines
from dr_drills.workloads.markers import applications, insert_into, login_through, table_of
from health.probes.database import Login
from health.probes.fleet import Fleet, Place
from health.probes.trust import Keys
from health.probes.web import Web


def clients_of(fleet: Fleet, keys: Keys, run: str) -> tuple[Client, ...]:
    """Build the test clients of a run. Call `MarkerTables.prepare` first to create the tables they write to.

    Each application gets a database writer and a reader per active site, each able to use all proxies, plus one
    application client and one DNS client.
    """
    return (*_of_databases(fleet, keys, run), *_of_entrances(fleet, keys, run))


def _of_databases(fleet: Fleet, keys: Keys, run: str) -> Iterator[Client]:
    sites = {place.address: place.site for place in fleet.places}
    for app in applications(fleet):
        rows = (
            (Kind.WRITER, insert_into(run), _ways(app)),
            (Kind.READER, READ, _reading_ways(fleet, app)),
        )
        for kind, statement, ways in rows:
            if ways:
                lines = Lines(ways, keys, writes=kind.writes)
                yield DatabaseClient(f"{app.service}-{kind}-{app.site}", kind, app.service, lines, statement, sites)


def _of_entrances(fleet: Fleet, keys: Keys, run: str) -> Iterator[Client]:
    for app in {app.service: app for app in applications(fleet)}.values():
        servers = [p for p in fleet.running("dns_names") if any(n["name"] == app.service for n in p.own["dns_names"])]
        if not servers:
            continue
        asked = f"{app.service}.{servers[0].own['dns_domain']}"
        sites = {server.address: server.site for server in servers}
        yield Resolver(f"{app.service}-{Kind.RESOLVER}", servers[0].service, sites, asked)
        name, web, port = f"{app.service}-{Kind.CITIZEN}", Web(keys, CALL_S), int(app.own["app_port"])
        yield Citizen(name, app.service, tuple(sites), asked, web, table_of(run), port)


def _ways(app: Place) -> tuple[Login, ...]:
    return tuple(login_through(app, str(way["address"]), int(way["port"])) for way in app.own["app_entrances"])


def _reading_ways(fleet: Fleet, app: Place) -> tuple[Login, ...]:
    """Return the logins for the read port of each database proxy, which routes to the replicas."""
    ports = {
        (place.address, int(cluster["write_port"])): int(cluster["read_port"])
        for place in fleet.running("haproxy_clusters")
        for cluster in place.own["haproxy_clusters"]
    }
    pairs = (
        (str(way["address"]), ports.get((str(way["address"]), int(way["port"])))) for way in app.own["app_entrances"]
    )
    return tuple(login_through(app, address, port) for address, port in pairs if port)
