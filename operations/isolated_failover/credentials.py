"""The credentials of a test network. They are made for one test, and production accepts none of them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime

from inventories.certificates import CertificatePair, create_ca, issue_certificate
from operations.isolated_failover.plan import IsolatedFailoverPlan, PlannedCopy
from stacks.passwords import generate_password
from topology.model import Cloud


@dataclass(frozen=True)
class IsolatedCredentials:
    """A CA, the certificate of each test server by name, and passwords under the names that they have in production."""

    ca_certificate: str
    certificates: Mapping[str, CertificatePair]
    passwords: Mapping[str, str] = field(repr=False)


def create_credentials(cloud: Cloud, plan: IsolatedFailoverPlan, production: Mapping[str, str]) -> IsolatedCredentials:
    """Return a new CA, new database passwords and new S3 keys.

    Only the applications' own `secret` needs keep their values, because the data may be encrypted with them.
    """
    now, passwords = datetime.now(UTC), {}
    for need in (need for application in plan.applications for need in application.list_needs()):
        if need.service:
            passwords[need.secret_name] = generate_password()
        elif need.kind == "secret" and need.secret_name in production:
            passwords[need.secret_name] = production[need.secret_name]
    ca = create_ca(f"test of {cloud.name}", now)
    dns_names = {one.name: [one.build_dns_name(cloud)] for one in plan.applications if one.is_routed}

    def issue(copy: PlannedCopy) -> CertificatePair:
        names = (copy.name, "localhost", copy.address, "127.0.0.1", *dns_names.get(copy.service, ()))
        return issue_certificate(ca, copy.name, names, now, server_only=True)

    return IsolatedCredentials(ca.certificate, {copy.name: issue(copy) for copy in plan.copies}, passwords)
