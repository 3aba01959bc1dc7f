"""Computes the patch that brings Patroni's dynamic configuration to the declared state."""

from __future__ import annotations

from typing import Any

# Mappings that govcloud manages completely: undeclared entries are removed.
FULLY_MANAGED_KEYS = ("slots",)


def build_config_patch(current: dict[str, Any], wanted: dict[str, Any], standby: dict[str, Any]) -> dict[str, Any]:
    """Return the JSON merge patch (RFC 7396) from `current` to `wanted`; it is empty if nothing differs.

    Only failover plans decide whether a cluster is a standby cluster, so `standby` just updates the upstream of a
    cluster that already is one. A promoted DR cluster stays primary, and a demoted cluster stays a standby.
    """
    if standby and not current.get("standby_cluster"):
        # A promoted DR cluster has a replication slot for the active sites, which the failback removes.
        wanted = {key: value for key, value in wanted.items() if key != "slots"}
    if current.get("has_data_flows"):
        # This outlasts the last flow, because a server that still has a logical slot cannot start with a lower level.
        parameters = wanted["postgresql"]["parameters"] | {"wal_level": "logical"}
        wanted = wanted | {"postgresql": wanted["postgresql"] | {"parameters": parameters}}
    patch = _diff(current, wanted)
    # The cluster records which parameters came from the topology, so that those an operator added stay.
    for name in sorted(set(current.get("declared_parameters", ())) - set(wanted.get("declared_parameters", ()))):
        patch.setdefault("postgresql", {}).setdefault("parameters", {})[name] = None
    if current.get("standby_cluster") and standby:
        renewed = _diff(current["standby_cluster"], standby)
        patch |= {"standby_cluster": renewed} if renewed else {}
    return patch


def _diff(current: dict[str, Any], wanted: dict[str, Any]) -> dict[str, Any]:
    patch: dict[str, Any] = {}
    for key, value in wanted.items():
        present = current.get(key)
        if isinstance(value, dict) and isinstance(present, dict):
            removed = dict.fromkeys(present.keys() - value.keys()) if key in FULLY_MANAGED_KEYS else {}
            inner = _diff(present, value) | removed
            patch |= {key: inner} if inner else {}
        elif value != present and not (value in ({}, []) and present is None):
            patch[key] = value
    return patch
