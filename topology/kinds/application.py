"""The `application` service kind: the hosts of a department's managed application.

A topology cannot declare a service of this kind. The model derives one from each application that has a `program`.
"""

from __future__ import annotations

from govcloud.text import Text
from topology.derived.applications import HEALTH_PORT, HTTPS_PORT
from topology.derived.service_kind import MANAGEMENT, TENANTS, KindIngressRule, ServiceKindSpec

KIND = ServiceKindSpec(
    ingress=(
        KindIngressRule("tcp", HTTPS_PORT, MANAGEMENT, "smoke tests and drills"),
        KindIngressRule("tcp", HEALTH_PORT, MANAGEMENT, "status"),
        KindIngressRule("tcp", HEALTH_PORT, TENANTS, "health checks by the DNS servers and by monitoring"),
    ),
    drilled=True,
    down=Text("none of its instances can serve clients", "没有实例能对外服务"),
)
