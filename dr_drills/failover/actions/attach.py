"""Turns one of a database's two Patroni clusters, running or stopped, into a standby cluster of the other."""

import json
from typing import Any

from dr_drills.failover.actions.errors import Refused
from dr_drills.failover.actions.lease import run_transaction
from dr_drills.failover.actions.patroni import (
    build_city_source,
    build_dr_source,
    make_city_standby,
    query_running_members,
    reserve_city_slot,
)
from dr_drills.failover.actions.servers import start_databases
from dr_drills.failover.actions.tools import API_TIMEOUT_S, ActionTools
from dr_drills.failover.observe.keys import PatroniKeys, build_key_path, read_from_first_member
from dr_drills.failover.observe.services import PatroniCluster
from govcloud.text import Text
from playbooks.host.etcd_api import build_delete_op, build_put_op, build_range, compare_revision
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep


def attach_city(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Make the active sites' Patroni cluster replicate from the DR site, then start its stopped databases.

    A running cluster is reconfigured through Patroni, which shuts its primary down cleanly. A stopped cluster is
    reconfigured directly in etcd. Raises Refused, OutsideFailed, NoAnswer.
    """
    del state, step
    reserve_city_slot(tools)
    running_hosts = query_running_members(tools, tools.database.city)
    if running_hosts:
        make_city_standby(tools)
    else:
        _write_standby_config(tools, tools.database.city, build_dr_source(tools), context.to)
    stopped = [host for host in tools.database.city.servers if host not in running_hosts]
    if stopped:
        start_databases(tools, stopped)


def attach_dr(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Make the stopped DR cluster replicate from the active sites, then start it. Raises as `attach_city` does."""
    del state, context
    cluster = tools.get_cluster_at(step.target)
    _write_standby_config(tools, cluster, build_city_source(tools, cluster), step.target, slots={})
    start_databases(tools, cluster.servers)


def _write_standby_config(
    tools: ActionTools, cluster: PatroniCluster, source: dict[str, Any], site: str, **more: object
) -> None:
    client = tools.create_client(API_TIMEOUT_S)
    address, keys = read_from_first_member(client, cluster, site)
    if keys.is_standby_cluster is None:
        raise Refused(
            Text("the cluster has no Patroni configuration in etcd", "etcd 中没有该集群的 Patroni 配置"),
            code="patroni-config-missing",
            where=keys.scope,
        )
    if not run_transaction(client, address, build_attach_transaction(keys, source, **more)):
        raise Refused(
            Text(
                "the Patroni configuration in etcd was modified concurrently; nothing was changed",
                "etcd 中的 Patroni 配置被并发修改，未作任何更改",
            ),
            code="etcd-concurrent-change",
            where=keys.scope,
        )


def build_attach_transaction(keys: PatroniKeys, source: dict[str, Any], **more: object) -> dict[str, Any]:
    """Return the etcd transaction that makes a stopped cluster a standby of `source` and clears its leader key."""
    settings = {**keys.get_json("config"), "standby_cluster": source, **more}
    settings.pop("pause", None)  # The pause kept databases from starting before their upstream was configured.
    config, leader, failover, failsafe = (
        build_key_path(keys.scope, name) for name in ("config", "leader", "failover", "failsafe")
    )
    return {
        "compare": [compare_revision(config, keys.entries["config"].revision)],
        "success": [
            build_put_op(config, json.dumps(settings)),
            build_delete_op(build_range(leader)),
            build_delete_op(build_range(failover)),
            # Patroni elects only a member of this list, and none while a node outside it has more WAL.
            build_delete_op(build_range(failsafe)),
        ],
    }
