"""The `application` service kind: the hosts of a department's managed application.

A topology cannot declare a service of this kind. The model derives one from each application that has a `program`.
"""

from __future__ import annotations

from collections.abc import Mapping

from govcloud.text import Text
from topology.assess.application_models import ApplicationModelBuilder
from topology.assess.failure_models import ApplicationModel
from topology.assess.failure_state import ServerSlot
from topology.assess.hosts import HostGroup
from topology.derived.applications import HEALTH_PORT, HTTPS_PORT, list_applications
from topology.derived.network_flows import list_flow_ingress
from topology.derived.service_kind import MANAGEMENT, TENANTS, KindIngressRule, ServiceKindSpec
from topology.model import Cloud


def _build_failure_model(cloud: Cloud, name: str) -> tuple[ApplicationModel, Mapping[ServerSlot, HostGroup]]:
    return ApplicationModelBuilder(cloud).build(next(one for one in list_applications(cloud) if one.name == name))


KIND = ServiceKindSpec(
    ingress=(
        KindIngressRule("tcp", HTTPS_PORT, MANAGEMENT, "smoke tests and drills"),
        KindIngressRule("tcp", HEALTH_PORT, MANAGEMENT, "status"),
        KindIngressRule("tcp", HEALTH_PORT, TENANTS, "health checks by the DNS servers and by monitoring"),
    ),
    ingress_of=list_flow_ingress,
    drilled=True,
    shape=_build_failure_model,
    down=Text(
        "none of the application's remaining servers can reach all its dependencies", "没有剩余的服务器能连到其全部依赖"
    ),
)
