"""Finds departments and applications that a plan deletes entirely, as after a rename without `renamed_from`."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from stacks.engine.events import Op
from stacks.names import parse_department
from stacks.rollout.plan import PlannedLoss
from topology.model import Cloud

_SERVER_TYPE = "openstack:compute/instance:Instance"


def list_missing_names(
    cloud: Cloud, losses: Iterable[PlannedLoss], read_resources: Callable[[str], Sequence[Mapping[str, Any]]]
) -> tuple[str, ...]:
    """Return the deployed departments and applications that the topology lacks and whose deletion is not approved.

    An application is given by its name within its department, which is what `renamed_from` takes.
    """
    deleted: dict[str, set[str]] = {}
    for loss in losses:
        if loss.required_option and loss.change.op is Op.DELETE:
            deleted.setdefault(loss.stack, set()).add(loss.change.urn)
    missing: list[str] = []
    for stack, urns in deleted.items():
        department = parse_department(stack)
        if department is not None and department in cloud.departments:
            servers = (one for one in read_resources(stack) if one["urn"] in urns and one["type"] == _SERVER_TYPE)
            keys = (server.get("inputs", {}).get("metadata", {}).get("application") for server in servers)
            missing += (key for key in keys if key and key not in cloud.departments[department].applications)
        elif department:
            missing.append(department)
    return tuple(dict.fromkeys(missing))
