"""Detects a DR takeover, during which the DR site's object store acknowledges writes without the other sites."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from playbooks.host.object_store.settings import Settings


def is_takeover(settings: Settings, unreachable: Collection[str], promoted: Mapping[str, bool]) -> bool:
    """Return whether this DR site has taken over from the active sites and cannot reach a write quorum.

    `promoted` says of each database host of this site whether it is the primary now. Lost links alone never count,
    because the active sites may still be serving. The promotion is the operators' decision that they are not.
    """
    replicas = {server.replica for server in settings.servers}
    others = (server for server in settings.servers if server.site != settings.own.site)
    missing = {server.replica for server in others if server.name in unreachable}
    has_quorum = len(replicas - missing) >= settings.write_quorum
    return not has_quorum and bool(settings.databases) and all(promoted.get(name) for name in settings.databases)
