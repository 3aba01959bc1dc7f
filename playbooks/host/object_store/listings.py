"""Makes each replica list the objects that it holds, so that a quorum of listings names every acknowledged object.

An object server records a write in the listing of its own replica, instead of one that the proxy chose. It also
reports its clock in every answer, lets a download pause, and keeps its promises.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

from swift.account.backend import AccountBroker
from swift.common.ring import Ring
from swift.container.backend import ContainerBroker

from playbooks.host.object_store.promises import Promises
from playbooks.host.object_store.replicas import ANSWER_SECONDS, CLOCK_HEADER
from playbooks.host.object_store.rings import RINGS
from playbooks.host.object_store.settings import load_settings

WsgiApplication = Callable[[dict[str, Any], Any], Any]


def filter_factory(_global_conf: dict[str, str], **_local_conf: str) -> Callable[[WsgiApplication], WsgiApplication]:
    """Return the filter of the object server's pipeline; paste.deploy calls this."""
    ring, replica = Ring(str(RINGS / "storage"), ring_name="container"), load_settings().own.replica

    def wrap(server: WsgiApplication) -> WsgiApplication:
        server = Promises(server)

        def redirect_update(environment: dict[str, Any], start_response: Any) -> Any:
            if environment["REQUEST_METHOD"] == "GET":
                # The proxy or the tunnel ends an unread download. `client_timeout` would also apply to replication.
                environment["eventlet.input"].get_socket().settimeout(None)
            if partition := environment.get("HTTP_X_CONTAINER_PARTITION"):
                node = next(node for node in ring.get_part_nodes(int(partition)) if node["region"] == replica)
                environment["HTTP_X_CONTAINER_HOST"] = f"{node['ip']}:{node['port']}"
                environment["HTTP_X_CONTAINER_DEVICE"] = node["device"]

            def add_clock(status: str, headers: Any, *more: Any) -> Any:
                return start_response(status, [*headers, (CLOCK_HEADER, str(time.time()))], *more)

            return server(environment, add_clock)

        return redirect_update

    return wrap


def forbid_stale_listings() -> None:
    """Patch Swift to wait for a listing's newest entries, or else to fail.

    It leaves them out if another process holds their lock for 0.1 s, and has no setting for this.
    """

    def wrap(list_entries: Callable[..., Any]) -> Callable[..., Any]:
        def list_current_entries(broker: Any, *args: Any, **more: Any) -> Any:
            broker.stale_reads_ok, broker.pending_timeout = False, ANSWER_SECONDS
            return list_entries(broker, *args, **more)

        return list_current_entries

    ContainerBroker.list_objects_iter = wrap(ContainerBroker.list_objects_iter)
    AccountBroker.list_containers_iter = wrap(AccountBroker.list_containers_iter)
