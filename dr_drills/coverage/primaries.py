"""Reads from the first event of a drill's journal which databases lost their primary to the drill."""

from collections.abc import Collection, Mapping
from typing import Any

LOSS_FAULTS = frozenset({"cut", "power", "freeze", "stop-server"})
"""The faults that take a whole host or site away."""


def list_promoted_databases(facts: Mapping[str, Any]) -> set[str]:
    """Return the databases for which the run planned to promote a standby, or to await its promotion."""
    return {step["service"] for step in facts.get("steps", ()) if step.get("phase") == "promote"}


def list_struck_databases(facts: Mapping[str, Any], kind: str, names: Collection[str]) -> set[str]:
    """Return the databases whose primary was at one of the sites or hosts (`kind`) that `names` lists.

    Older journals do not say where the primaries were. For them, only what their plans and targets imply counts.
    """
    script = facts["script"]
    if not names:
        return set()
    if "primaries" in facts:
        return {service for service, name in facts["primaries"][kind].items() if name in names}
    targets = {one["target"] for one in script.get("scenario", {}).get("faults", ())}
    is_aimed = "primary-host" in targets if kind == "host" else "site" in targets and "site" not in script["choice"]
    return list_promoted_databases(facts) | set(script["services"][:1] if is_aimed else ())


def list_lasting_losses(facts: Mapping[str, Any], kind: str) -> set[str]:
    """Return the sites or hosts (`kind`) without which the cloud had to serve its clients to pass the drill."""
    if facts.get("expect", {}).get("outage") == "healed":
        return set()
    lasting = (one for one in facts["script"]["faults"] if one["fault"] in LOSS_FAULTS and one.get("lasts_s") is None)
    return {one["name"] for one in lasting if one["kind"] == kind}


def has_forced_failover(facts: Mapping[str, Any]) -> bool:
    """Return whether the drill took away the site or host of a primary, so that a pass needed a promotion."""
    if "script" not in facts:
        return False
    return any(list_struck_databases(facts, kind, list_lasting_losses(facts, kind)) for kind in ("site", "host"))
