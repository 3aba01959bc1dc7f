"""Checks booted recovery points from a disposable server in their network.

A mover is never used for this, because it holds the warm volumes and a guest may be compromised.
"""

import base64
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from socketserver import StreamRequestHandler, TCPServer
from threading import Thread
from typing import Any

from dr_drills.evidence.isolated_failovers import IsolatedVerdict
from govcloud.errors import GovcloudError, InputInvalid, WrongUsage
from govcloud.polling import poll
from govcloud.text import Text
from health.probes.step_http import HttpTarget
from health.probes.step_sender import SSH_ALLOWANCE_S
from health.probes.trial import ProbeTrial
from health.verdicts import Verdict
from operations.isolated_failover.hosts import call_concurrently
from operations.protection.movers import MoverFleet, find_external_network
from playbooks.controller.calls import CallFailed
from playbooks.controller.connections import CALL_TIMEOUT_S, HostConnections
from playbooks.host.prober import NIC_TIMEOUT_S, NO_CONNECTION, AwaitGuest, Exchange, GuestAddress, JoinNetwork
from stacks.isolated_network.api import NEUTRON, NOVA
from stacks.isolated_network.spec import SSH_PORT
from stacks.recovery_points.boot import ServerBuilder, await_server
from stacks.recovery_points.description import ServerDescription
from stacks.recovery_points.movers import resolve_reference
from stacks.recovery_points.sandbox import Sandbox
from topology.model.applications import Application

PROBER = "test-prober"
RETRY_INTERVAL_S, CONNECT_TIMEOUT_S = 2.0, 3.0
Judgement = tuple[IsolatedVerdict, Text | None]


@dataclass(frozen=True)
class Prober:
    """A running prober. `nics` has the MAC address of its NIC in each subnet, by the ID of the original subnet.

    `timeout_s` is the time that a guest gets to boot, and then an application to serve.
    """

    server: str
    hosts: HostConnections
    nics: Mapping[str, str]
    timeout_s: float

    def list_addresses(self, server: ServerDescription) -> list[GuestAddress]:
        return [
            GuestAddress(address, port.mac, self.nics[subnet])
            for port in server.ports
            for address, subnet in port.addresses.items()
            if subnet in self.nics
        ]

    def watch_boot(self, server: ServerDescription, port: int | None, start: Callable[[], object]) -> str:
        """Call `start`, and return how the guest showed that its operating system is up, or "" if it did not."""
        if not (addresses := self.list_addresses(server)):
            start()
            return ""
        # A guest with a firewall may send nothing but an announcement of its address, so the prober listens first.
        with self.hosts.start(PROBER, AwaitGuest(addresses, port or SSH_PORT, self.timeout_s)) as watching:
            watching.wait_for_pause()
            start()
            return watching.resume()

    def check_application(
        self, spec: Application, servers: Sequence[ServerDescription], secrets: Mapping[str, str]
    ) -> Judgement:
        """Wait until one of an application's servers passes its probe. Raises GovcloudError if the prober is lost."""
        assert spec.port
        problems: dict[bool, Text] = {}
        for _ in poll(self.timeout_s, RETRY_INTERVAL_S):
            # The server that clients use is usually the last to start.
            for server, guest in ((one, guest) for one in reversed(servers) for guest in self.list_addresses(one)):
                is_open = False
                try:
                    self._exchange(Exchange(guest, spec.port, CONNECT_TIMEOUT_S))
                    is_open = True
                    verdict, reason = self._run_probe(spec, guest, secrets)
                except CallFailed as error:
                    if error.cause != NO_CONNECTION:
                        raise
                    verdict, reason = "fail", error.what
                if verdict != "fail" or not reason:
                    return verdict, reason
                place = f"{server.name} ({guest.address}:{spec.port})"
                problems[is_open] = Text(f"{place}: {reason.en}", f"{place}：{reason.zh}")
        return "fail", problems[max(problems)]

    def _exchange(self, call: Exchange) -> bytes:
        return base64.b64decode(self.hosts.call(PROBER, call, call.seconds + CALL_TIMEOUT_S))

    def _run_probe(self, spec: Application, guest: GuestAddress, secrets: Mapping[str, str]) -> Judgement:
        if not (probe := spec.probe):
            return "pass", None
        port, name = spec.port or 0, spec.domain or guest.address
        host = name if spec.tls and port == 443 else HttpTarget(name, port, name).host_header

        def send(request: bytes) -> bytes:
            request = re.sub(rb"\r\nHost: [^\r]*", f"\r\nHost: {host}".encode(), request, count=1)
            return self._exchange(Exchange(guest, port, probe.timeout, request, name if spec.tls else ""))

        # The copy is thrown away, so the test record need not be deleted.
        relayed = probe.model_copy(update={"cleanup": (), "timeout": probe.timeout + int(SSH_ALLOWANCE_S)})
        with _relay_requests(send) as url:
            try:
                trial = ProbeTrial(spec.model_copy(update={"probe": relayed}), url, secrets, None, lambda *_: None)
            except (InputInvalid, WrongUsage) as error:
                return "unknown", error.what
            for result in (one for one in trial.run_checks() if one.verdict is not Verdict.PASS):
                if result.check != "control":
                    return "fail", result.reason
                return "unknown", Text(
                    f"the probe does not show that a record that was never written is missing: {result.reason.en}",
                    f"探针未能判定从未写入的记录缺失：{result.reason.zh}",
                )
        return "pass", None


@contextmanager
def _relay_requests(send: Callable[[bytes], bytes]) -> Iterator[str]:
    """Yield a local URL whose requests `send` answers. An error of `send` is raised at the end of the block.

    The probe is given only this URL, so it cannot write to the production server, which has the guest's address.
    """
    errors: list[GovcloudError] = []

    class Handler(StreamRequestHandler):
        timeout = CONNECT_TIMEOUT_S

        def handle(self) -> None:
            with suppress(OSError):
                head = b""
                while (line := self.rfile.readline()).strip():
                    head += line
                size = re.search(rb"\r\nContent-Length: (\d+)", head)
                try:
                    if head:
                        self.wfile.write(send(head + line + self.rfile.read(int(size[1]) if size else 0)))
                except GovcloudError as error:
                    errors.append(error)

    with TCPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
    for error in errors:
        raise error


@contextmanager
def open_prober(fleet: MoverFleet, builder: ServerBuilder, sandbox: Sandbox) -> Iterator[Prober]:
    """Create a prober like a mover, and connect it to a built sandbox. It is removed with the test's resources."""
    api, site = builder.api, fleet.cloud.sites[builder.api.site]
    settings = fleet.get_settings(api.site)
    port, address = _create_login_port(fleet, builder, resolve_reference(api, "network", settings.network))
    fields = {
        "name": f"{builder.prefix}-prober",
        "imageRef": resolve_reference(api, "image", settings.image),
        "flavorRef": resolve_reference(api, "flavor", settings.flavor),
        "networks": [{"port": port}],
        "metadata": {builder.mark_key: builder.mark, "govcloud_service": "prober"},
        "config_drive": True,
        "user_data": fleet.user_data,
        **({"availability_zone": site.availability_zone} if site.availability_zone else {}),
    }
    server = api.send(NOVA, "POST", "/servers", {"server": fields})["server"]["id"]
    await_server(api, server, PROBER)
    # In another thread, so that Ctrl-C need not wait for the boot.
    hosts, _ = call_concurrently({PROBER: partial(fleet.log_in, api.site, PROBER, server, address)})[PROBER]
    with closing(hosts):
        # The test's ports are attached only now, because cloud-init would take a default route from them.
        for inner in sandbox.prober_ports.values():
            api.send(NOVA, "POST", f"/servers/{server}/os-interface", {"interfaceAttachment": {"port_id": inner["id"]}})
        for subnet, inner in sandbox.prober_ports.items():
            own = f"{_get_address(inner)}/{sandbox.subnets[subnet]['cidr'].partition('/')[2]}"
            hosts.call(PROBER, JoinNetwork(inner["mac_address"], own), NIC_TIMEOUT_S + CALL_TIMEOUT_S)
        nics = {subnet: inner["mac_address"] for subnet, inner in sandbox.prober_ports.items()}
        yield Prober(server, hosts, nics, site.limits.boot)


def _create_login_port(fleet: MoverFleet, builder: ServerBuilder, network: str) -> tuple[str, str]:
    """Return a port that accepts SSH from the operators and can open no connection, and the address to log in to."""
    api = builder.api
    ssh = {"direction": "ingress", "ethertype": "IPv4", "protocol": "tcp"}
    ports = {"port_range_min": SSH_PORT, "port_range_max": SSH_PORT}
    rules = [{**ssh, **ports, "remote_ip_prefix": str(source)} for source in fleet.cloud.management_at(api.site)]
    groups = [builder.ensure_group("login", rules)]
    port = builder.ensure("port", "login", network_id=network, security_groups=groups, port_security_enabled=True)
    if not fleet.cloud.sites[api.site].access.floating:
        return port["id"], _get_address(port)
    edge = find_external_network(api, network)
    body = {"floatingip": {"floating_network_id": edge, "port_id": port["id"], "description": builder.mark}}
    return port["id"], api.send(NEUTRON, "POST", "/floatingips", body)["floatingip"]["floating_ip_address"]


def _get_address(port: Any) -> str:
    return str(next(one["ip_address"] for one in port["fixed_ips"] if ":" not in one["ip_address"]))
