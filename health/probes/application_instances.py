"""Reads the state of the departments' applications: their instances, DNS names and own-domain certificates."""

import ssl
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from cryptography import x509

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.application_agent import InstanceReading, InstanceState, read_agent
from health.probes.gslb import DnsReading, resolve_name
from health.probes.http_client import CA_MISSING, ProbeClient, RequestTimeouts
from health.probes.step_http import (
    HttpRequest,
    HttpTarget,
    create_application_tls_context,
    open_connection_to,
    send_request,
)
from health.probes.step_responses import find_unready_reason
from inventories.applications import ApplicationInstance, DeployedApplication
from inventories.components import Component
from inventories.fleet import Fleet, Host

DAY_S = 86400


@dataclass(frozen=True)
class ObservableApplication:
    """An application whose instances can be health-checked, because it is managed or has an HTTP readiness path.

    `deployed` is None for a managed application that has neither a DNS name nor a probe.
    """

    name: str
    is_managed: bool
    is_single_instance: bool
    instances: tuple[ApplicationInstance, ...]
    deployed: DeployedApplication | None = None
    dns_servers: tuple[Host, ...] = ()

    @property
    def dns_name(self) -> str:
        return self.deployed.dns_name if self.deployed else ""

    @property
    def readiness_path(self) -> str | None:
        deployed = self.deployed
        return deployed.probe.ready if deployed and deployed.probe and deployed.port else None


@dataclass(frozen=True)
class DomainCertificateReading:
    """The result of checking an instance's TLS certificate: whether it covers the domain, and the days until expiry."""

    names_domain: bool
    days_left: float


def list_observable_applications(fleet: Fleet) -> tuple[ObservableApplication, ...]:
    """Return the applications that can be health-checked. A managed one includes only its instances in `fleet`."""
    hosts: dict[str, list[Host]] = {}
    for host in fleet.running(Component.APPLICATION):
        hosts.setdefault(host.service, []).append(host)
    found = {
        name: ObservableApplication(
            name,
            is_managed=True,
            is_single_instance=members[0].application.is_single_instance,
            instances=tuple(ApplicationInstance(host.name, host.site, host.address, host.active) for host in members),
        )
        for name, members in hosts.items()
    }
    dns_hosts = fleet.running(Component.DNS)
    for one in fleet.list_applications():
        servers = tuple(host for host in dns_hosts if one.dns_name and host.service == one.dns_service)
        unmanaged = ObservableApplication(one.name, one.is_managed, one.is_single_instance, one.instances)
        application = replace(found.get(one.name, unmanaged), deployed=one, dns_servers=servers)
        if application.instances and (application.is_managed or application.readiness_path):
            found[one.name] = application
    return tuple(found.values())


def read_instance(
    web: ProbeClient, application: ObservableApplication, instance: ApplicationInstance
) -> InstanceReading:
    """Return the state of an instance. Raises NoAnswer if its agent, or a self-managed instance, does not answer.

    A managed instance is ready only if its agent reports that and it also answers on the port that clients use.
    """
    timeouts = RequestTimeouts(web.connect_timeout, web.seconds)
    reading = read_agent(instance.address, timeouts) if application.is_managed else InstanceReading(InstanceState.READY)
    deployed, path = application.deployed, application.readiness_path
    if reading.state is not InstanceState.READY or deployed is None or deployed.port is None:
        return reading
    if deployed.tls and web.keys is None:
        raise NoAnswer(CA_MISSING, code="probe-ca-missing")
    tls = create_application_tls_context(web.keys.ca_certificate) if deployed.tls and web.keys else None
    target = HttpTarget(instance.address, deployed.port, deployed.dns_name, tls)
    try:
        if path is None:
            open_connection_to(target, timeouts).close()
            return reading
        problem = find_unready_reason(path, send_request(target, HttpRequest("GET", path), timeouts))
    except NoAnswer as error:
        if not application.is_managed:
            raise
        return replace(reading, state=InstanceState.FAILED, reason=f"port {deployed.port}: {error.what.en}")
    return replace(reading, state=InstanceState.FAILED, reason=problem.en) if problem else reading


def resolve_application_name(server: str, name: str, *timeouts: float) -> DnsReading:
    """Query a DNS server as `resolve_name` does, but return no addresses if the server does not know the name."""
    try:
        return resolve_name(server, name, *timeouts)
    except NoAnswer as error:
        if error.code != "dns-query-rejected":
            raise
        return DnsReading((), None)


def read_domain_certificate(web: ProbeClient, address: str, port: int, domain: str) -> DomainCertificateReading:
    """Return the certificate that an instance presents to a client that asks for `domain`. Raises NoAnswer.

    The certificate is not verified, because the department chose its CA. Nothing is sent over the connection.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    timeouts = RequestTimeouts(web.connect_timeout, web.seconds)
    with open_connection_to(HttpTarget(address, port, domain, context), timeouts) as connection:
        encoded = connection.getpeercert(binary_form=True) if isinstance(connection, ssl.SSLSocket) else None
    try:
        certificate = x509.load_der_x509_certificate(encoded or b"")
        names = {
            name.lower()
            for extension in certificate.extensions
            if isinstance(extension.value, x509.SubjectAlternativeName)
            for name in extension.value.get_values_for_type(x509.DNSName)
        }
    except ValueError:
        raise NoAnswer(Text("the certificate cannot be parsed", "无法解析证书"), code="probe-tls-failed") from None
    days_left = (certificate.not_valid_after_utc - datetime.now(UTC)).total_seconds() / DAY_S
    return DomainCertificateReading(bool(names & {domain, f"*.{domain.partition('.')[2]}"}), days_left)
