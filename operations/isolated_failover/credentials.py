"""Creates the CA, certificates and passwords for one test failover. Production accepts none of them."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime

from inventories.certificates import CertificatePair, create_ca, issue_certificate
from operations.isolated_failover.plan import IsolatedFailoverPlan, PlannedTestServer
from stacks.passwords import generate_password
from topology.model import Cloud


@dataclass(frozen=True)
class IsolatedCredentials:
    """The credentials of a test failover: a CA, a certificate per test server, and passwords by secret name.

    `time_zones` are those that production's services were deployed with, which their copies must have too.
    """

    ca_certificate: str
    certificates: Mapping[str, CertificatePair]
    passwords: Mapping[str, str] = field(repr=False)
    time_zones: Mapping[str, str] = field(default_factory=dict)


def create_credentials(cloud: Cloud, plan: IsolatedFailoverPlan, production: Mapping[str, str]) -> IsolatedCredentials:
    """Create a new CA, server certificates, database passwords and S3 keys for a test failover.

    An application's own secrets (needs of kind `secret`) keep their production values, because its data may be
    encrypted with them.
    """
    now, passwords = datetime.now(UTC), {}
    for need in (need for application in plan.applications for need in application.list_needs()):
        if need.provider:
            passwords[need.secret_name] = generate_password()
        elif need.kind == "secret" and need.secret_name in production:
            passwords[need.secret_name] = production[need.secret_name]
    ca = create_ca(f"test of {cloud.name}", now)
    dns_names = {one.name: [one.build_dns_name(cloud)] for one in plan.applications if one.is_routed}

    def issue(copy: PlannedTestServer) -> CertificatePair:
        names = (copy.name, "localhost", copy.address, "127.0.0.1", *dns_names.get(copy.service, ()))
        # A database server that forms a group connects to itself.
        return issue_certificate(ca, copy.name, names, now, server_only=copy.kind != "database")

    return IsolatedCredentials(ca.certificate, {copy.name: issue(copy) for copy in plan.copies}, passwords)
