"""The `repository` service kind: the package repository and NTP server for all hosts of the cloud."""

from __future__ import annotations

from topology.derived.service_kind import MANAGEMENT, TENANTS, KindIngressRule, ServiceKindSpec

KIND = ServiceKindSpec(
    ingress=(
        KindIngressRule("tcp", 443, TENANTS, "packages for every host of the cloud"),
        KindIngressRule("tcp", 443, MANAGEMENT, "status"),
        KindIngressRule("udp", 123, TENANTS, "the cloud's time"),
    ),
)
