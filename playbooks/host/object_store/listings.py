"""Makes each object server record a write in the listing of its own replica, instead of one that the proxy chose.

A replica then lists exactly the objects that it holds, so a quorum of listings names every acknowledged object.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from swift.common.ring import Ring

from playbooks.host.object_store.rings import RINGS
from playbooks.host.object_store.settings import load_settings

WsgiApplication = Callable[[dict[str, Any], Any], Any]


def filter_factory(_global_conf: dict[str, str], **_local_conf: str) -> Callable[[WsgiApplication], WsgiApplication]:
    """Return the filter of the object server's pipeline; paste.deploy calls this."""
    ring, replica = Ring(str(RINGS / "storage"), ring_name="container"), load_settings().own.replica

    def wrap(server: WsgiApplication) -> WsgiApplication:
        def redirect_update(environment: dict[str, Any], start_response: Any) -> Any:
            if partition := environment.get("HTTP_X_CONTAINER_PARTITION"):
                node = next(node for node in ring.get_part_nodes(int(partition)) if node["region"] == replica)
                environment["HTTP_X_CONTAINER_HOST"] = f"{node['ip']}:{node['port']}"
                environment["HTTP_X_CONTAINER_DEVICE"] = node["device"]
            return server(environment, start_response)

        return redirect_update

    return wrap
