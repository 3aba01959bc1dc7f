"""The `repository` service kind: the package repository and NTP server for all hosts of the cloud."""

from topology.derived.service_kind import HOSTS, MANAGEMENT, KindIngressRule, ServiceKindSpec

KIND = ServiceKindSpec(
    ingress=(
        KindIngressRule("tcp", 443, HOSTS, "packages for every host of the cloud"),
        KindIngressRule("tcp", 443, MANAGEMENT, "status"),
        KindIngressRule("udp", 123, HOSTS, "the cloud's time"),
    ),
)
