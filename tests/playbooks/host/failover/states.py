"""A cluster of two database hosts as Patroni and the agents leave it in etcd."""

import json

from playbooks.host.etcd_api import EtcdKeyValue
from playbooks.host.failover.policy import Cluster, ClusterState, Vote

CLUSTER = Cluster("db", {"db-a": "a", "db-b": "b"})
LEADER, SYNC, CONFIG, FAILOVER = (CLUSTER.patroni_key(name) for name in ("leader", "sync", "config", "failover"))
STANDBY = CLUSTER.patroni_key("members/db-b")
TERM = 7
LOST_AFTER = 7
DESCRIPTION = {
    "scope": "db",
    "databases": [{"name": f"db-{site}", "address": f"db-{site}", "site": site} for site in "ab"],
    "etcd": [{"name": "etcd", "address": "127.0.0.1", "site": "c"}],
}
HEALTHY = {
    LEADER: "db-a",
    SYNC: json.dumps({"leader": "db-a", "sync_standby": "db-b"}),
    CONFIG: json.dumps({"synchronous_mode": True}),
    STANDBY: json.dumps({"state": "running"}),
}


def build_vote(site, reachable=("db-b",), term=TERM, host="etcd"):
    """Return the key and value of an observer's vote against db-a."""
    name = f"{host}-{site}"
    return {CLUSTER.agent_key(f"votes/{name}"): Vote(name, site, term, tuple(reachable)).to_json()}


def build_state(keys):
    """Return the healthy cluster with some keys changed; None deletes a key."""
    values = {**HEALTHY, **keys}
    return ClusterState(
        CLUSTER, {key: EtcdKeyValue(text, TERM, TERM) for key, text in values.items() if text is not None}
    )
