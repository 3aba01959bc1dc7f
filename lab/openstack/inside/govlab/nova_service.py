"""Runs a site's Nova in one process: conductor, scheduler, all compute hosts and the API."""

from __future__ import annotations

import os
import socket
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

os.environ["OS_NOVA_DISABLE_EVENTLET_PATCHING"] = "true"  # read when nova is first imported

from nova import monkey_patch

monkey_patch.patch()  # chooses native threads; every other import of nova comes after

import keystonemiddleware.auth_token
import MySQLdb
import nova.api.openstack.compute.routes
import nova.compute.manager
import nova.conductor.manager
import nova.conf
import nova.scheduler.manager
import os_vif
from nova import config, context, objects
from nova import service as nova_service
from nova.api.openstack import wsgi_app
from nova.compute import rpcapi as compute_rpcapi
from nova.conductor import rpcapi as conductor_rpcapi
from nova.objects import host_mapping
from nova.scheduler import rpcapi as scheduler_rpcapi
from nova.virt import node
from oslo_log import log as logging

from govlab import booting, bus, hosts, lean, web

if TYPE_CHECKING:
    from govlab.zygote import ServiceProcessSpec

NEEDS = (5000, 8778)  # the ports of Keystone and Placement; the scheduler fails if they are not up yet
START_TIMEOUT_S = 60.0
UNNEEDED_TASKS = ("update_available_resource", "_sync_scheduler_instance_info", "_heal_instance_info_cache")
"""Periodic tasks that correct what a real hypervisor or a lost message can change behind Nova's back."""

sys.modules["nova.virt.govlab"] = booting  # compute_driver names a module below nova.virt


def wait_for(address: str, port: int) -> None:
    """Wait until the port accepts connections; after a minute, raise the last connection error."""
    end = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            socket.create_connection((address, port), 1).close()
        except OSError:
            if time.monotonic() > end:
                raise
            time.sleep(0.1)
        else:
            return


def drop_unneeded_tasks() -> None:
    """Remove these periodic tasks. nova.conf cannot: Nova reads their intervals on import, before any site's file."""
    tasks = nova.compute.manager.ComputeManager._periodic_tasks  # noqa: SLF001 - oslo.service has no public way
    tasks[:] = [(name, task) for name, task in tasks if name not in UNNEEDED_TASKS]


def start_workers() -> list[nova_service.Service]:
    """Start Nova's conductor, its scheduler, and one compute service per compute host of the site."""
    workers = [
        nova_service.Service.create(binary="nova-conductor", topic=conductor_rpcapi.RPC_TOPIC),
        nova_service.Service.create(binary="nova-scheduler", topic=scheduler_rpcapi.RPC_TOPIC),
    ]
    for worker in workers:
        worker.start()
    for host in hosts.read_declared_capacity():
        worker = nova_service.Service.create(
            host=host,
            binary="nova-compute",
            topic=compute_rpcapi.RPC_TOPIC,
            topic_alt=compute_rpcapi.RPC_TOPIC_ALT,
        )
        worker.start()
        worker.manager.driver.report_interrupted_hosts()
        workers.append(worker)
    return workers


def serve(spec: ServiceProcessSpec) -> None:
    """Run Nova's conductor, scheduler, compute services and API in this process until it is killed."""
    etc = Path(spec.etc)
    os.environ["OS_NOVA_CONFIG_DIR"] = spec.etc
    os.environ["OS_NOVA_CONFIG_FILES"] = f"{sys.prefix}/etc/nova/api-paste.ini;nova.conf"
    bus.wake_on_message()
    conf = nova.conf.CONF
    hosts.register(conf)
    config.parse_args(sys.argv, default_config_files=[str(etc / "nova.conf")])
    logging.setup(conf, "nova")
    objects.register_all()
    os_vif.initialize()
    node.get_local_node_uuid()  # writes the node UUID file, without which Nova refuses to start a second time
    for port in NEEDS:
        wait_for(spec.address, port)
    lean.load_policies_once()
    hosts.allow_detach_on_all_hosts()
    drop_unneeded_tasks()
    workers = start_workers()
    host_mapping.discover_hosts(context.get_admin_context())
    wsgi_app.init_global_data = lambda *_: conf.register_opts(wsgi_app.service_opts.service_opts)  # parsed above
    web.serve(wsgi_app.init_application("osapi_compute", "nova-api-os-compute"), spec)
    del workers
