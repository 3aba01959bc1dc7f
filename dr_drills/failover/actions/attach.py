"""Turns the city cluster, running or stopped, into a standby cluster that replicates from the DR site."""

from __future__ import annotations

import json
from typing import Any

from dr_drills.failover.actions.lease import same_revision, transact
from dr_drills.failover.actions.patroni import build_dr_source, follow_dr, reserve_city_slot, running
from dr_drills.failover.actions.refused import Refused
from dr_drills.failover.actions.servers import start_all
from dr_drills.failover.actions.tools import CALL_SECONDS, Tools
from dr_drills.failover.observe.keys import StoreKeys, path_of, read_first
from govcloud.text import Text
from health.probes.etcd import coded
from topology.planning.steps import Case, Step
from topology.planning.world import World


def attach_city(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Configure the city cluster to replicate from the DR site, then start its stopped databases.

    A running cluster is reconfigured through Patroni, which shuts its primary down cleanly; a stopped one directly in
    etcd. Raises Refused, OutsideFailed, NoAnswer.
    """
    del world, step
    reserve_city_slot(tools)
    told = running(tools, tools.database.city)
    if told:
        follow_dr(tools)
    else:
        _write_settings(tools, case)
    stopped = [place for place in tools.database.city.places if place not in told]
    if stopped:
        start_all(tools, stopped)


def _write_settings(tools: Tools, case: Case) -> None:
    web = tools.web(CALL_SECONDS)
    address, keys = read_first(web, tools.database.city, case.to)
    if keys.follows is None:
        raise Refused(
            Text("the cluster has no Patroni configuration in etcd", "etcd 中没有该集群的 Patroni 配置"),
            code="patroni-config-missing",
            where=keys.scope,
        )
    if not transact(web, address, attached(keys, build_dr_source(tools))):
        raise Refused(
            Text(
                "the Patroni configuration in etcd was modified concurrently; nothing was changed",
                "etcd 中的 Patroni 配置被并发修改，未作任何更改",
            ),
            code="etcd-concurrent-change",
            where=keys.scope,
        )


def attached(keys: StoreKeys, source: dict[str, Any]) -> dict[str, Any]:
    """Return the etcd transaction that makes a stopped cluster a standby of `source` and clears its leader key."""
    settings = {**keys.document("config"), "standby_cluster": source}
    settings.pop("pause", None)  # The pause kept databases from starting before their upstream was configured.
    config, leader, failover = (coded(path_of(keys.scope, name)) for name in ("config", "leader", "failover"))
    return {
        "compare": [same_revision(config, keys.held["config"].revision)],
        "success": [
            {"requestPut": {"key": config, "value": coded(json.dumps(settings))}},
            {"requestDeleteRange": {"key": leader}},
            {"requestDeleteRange": {"key": failover}},
        ],
    }
