"""Patches Neutron to skip repeated work, and work for agents and extensions that a lab site does not have."""

# Skipping the work for agents saves 17 s in `make demo`.

from __future__ import annotations

from collections.abc import Callable
from threading import local
from typing import Any

from neutron.api.rpc.agentnotifiers.l3_rpc_agent_api import L3AgentNotifyAPI
from neutron.db.db_base_plugin_common import DbBasePluginCommon
from neutron.db.l3_db import L3_NAT_dbonly_mixin
from neutron.notifiers.nova import Notifier
from neutron.plugins.ml2 import ovo_rpc
from neutron.services.segments import plugin as segments
from pecan import util

from govlab.lean import cache_per_function
from govlab.round_trips import WRITTEN

Read = Callable[[Any, Any, str], Any]


def cache_pecan_signatures() -> None:
    """Cache pecan's signature lookup, which runs on every call and creates a new class each time."""
    util._getargspec = cache_per_function(util._getargspec)


def skip_redundant_nova_notifications() -> None:
    """Skip notifying Nova of a port that Nova itself has just attached, which would only make it reread the port."""
    notify = Notifier.send_network_change

    def send_network_change(self: Any, action: str, before: Any, after: Any) -> None:
        if action != "update_port" or before.get("device_id") == after["port"]["device_id"]:
            notify(self, action, before, after)

    Notifier.send_network_change = send_network_change


def skip_agent_pushes() -> None:
    """Patch Neutron not to reread every changed object for pushing it to agents; a lab site has no agents."""
    ovo_rpc.OVOServerRpcInterface = lambda: None


def skip_router_agents() -> None:
    """Skip looking up the agents that host a changed router; there are no agents."""
    L3AgentNotifyAPI._notification = lambda *_, **__: None


def skip_segment_inventories() -> None:
    """Patch Neutron not to update the IP inventory of routed segments for every changed port; a lab has none."""
    segments.NovaSegmentNotifier = lambda: None


class _CallCache(local):
    """The thread-local cache of what the current API call has read since its last write."""

    stamp: Any = None
    read: dict[Any, Any]


def cache_repeated_reads() -> None:
    """Cache the router and subnet lookups that each step of one API call repeats."""
    L3_NAT_dbonly_mixin._get_router = _cache_per_call(L3_NAT_dbonly_mixin._get_router)
    DbBasePluginCommon._get_subnets_by_network = _cache_per_call(DbBasePluginCommon._get_subnets_by_network)


def _cache_per_call(read: Read, call: _CallCache = _CallCache()) -> Read:  # noqa: B008 - one cache shared by all wrappers
    """Wrap the database lookup `read` in a cache that lasts until the current API call ends or writes.

    Lookups inside a transaction bypass the cache.
    """

    def known(self: Any, context: Any, key: str) -> Any:
        if hasattr(context, "transaction_ctx"):
            return read(self, context, key)
        stamp = context.request_id, WRITTEN.count
        if call.stamp != stamp:
            call.stamp, call.read = stamp, {}
        name = read, context.is_admin, key
        if name not in call.read:
            call.read[name] = read(self, context, key)
        return call.read[name]

    return known
