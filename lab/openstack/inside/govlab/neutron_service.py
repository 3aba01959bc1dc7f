"""Runs a site's Neutron API, without agents."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import keystonemiddleware.auth_token
import MySQLdb
import neutron.pecan_wsgi.startup
import neutron.plugins.ml2.plugin
import neutron.services.l3_router.l3_router_plugin
from neutron import policy, server
from neutron.server import api

from govlab import lean, neutron_lean, relations, web

if TYPE_CHECKING:
    from govlab.zygote import ServiceProcessSpec

SPEEDUP_PATCHES = (
    neutron_lean.cache_pecan_signatures,
    neutron_lean.skip_agent_pushes,
    neutron_lean.skip_segment_inventories,
    neutron_lean.skip_router_agents,
    neutron_lean.skip_redundant_nova_notifications,
    lean.load_policies_once,
    neutron_lean.cache_repeated_reads,
    relations.set_loading_strategies,
    relations.skip_child_queries_of_new_objects,
)


def serve(spec: ServiceProcessSpec) -> None:
    """Serve one site's Neutron API until the process is killed."""
    os.environ["OS_NEUTRON_CONFIG_DIR"] = spec.etc
    os.environ["OS_NEUTRON_CONFIG_FILES"] = "neutron.conf"
    # Patch before the plugins are created, because they keep references to the originals.
    for apply_patch in SPEEDUP_PATCHES:
        apply_patch()
    application = server.boot_server(api.api_server)
    policy.init()  # concurrent first requests would otherwise see half-loaded rules and get a 403
    web.serve(application, spec)
