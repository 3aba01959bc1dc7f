"""The test client of a department's application, which uses the application's own probe as a user would."""

import time
from collections.abc import Mapping, Sequence
from itertools import count
from typing import Protocol

from dr_drills.workloads.app_clients import resolve_with_fallback
from dr_drills.workloads.attempts import Attempt, AttemptOutcome, ClientKind
from dr_drills.workloads.receipt_log import ReceiptLog
from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text, make_printable
from health.probes.transaction import ReadResult, WriteReceipt
from inventories.applications import ApplicationInstance, DeployedApplication
from topology.model.applications import Probe

CONNECT_TIMEOUT_S = 1.0
"""The connect timeout for one address before the next is tried."""
LOOKUP_ALLOWANCE_S = 3.0
"""The time that an attempt may spend on DNS servers and addresses that do not respond."""
MARK_PREFIX = "drill-"
"""The prefix of every test record's marker, so that a department can recognise drill data in its application."""


class ApplicationProbe(Protocol):
    """The methods of `TransactionProbe` that a drill uses to write, read and delete an application's test records."""

    def check_ready(self, instance: ApplicationInstance) -> None: ...
    def write(self, instance: ApplicationInstance, mark: str, connect_timeout_s: float) -> WriteReceipt: ...
    def read(self, instance: ApplicationInstance, receipt: WriteReceipt) -> ReadResult: ...
    def clean_up(self, instance: ApplicationInstance, receipt: WriteReceipt) -> None: ...


class InstanceFinder:
    """Finds the application instances to send a test request to, through DNS or else from the inventory."""

    def __init__(self, application: DeployedApplication, dns_servers: Sequence[str]) -> None:
        self._dns_name, self._dns_servers = application.dns_name, dns_servers
        # A self-managed application without a DNS name lists no servers. Its SQL steps need none.
        instances = application.instances or (ApplicationInstance(application.name, "", "", active=True),)
        self._instances = tuple(sorted(instances, key=lambda instance: not instance.active))
        self._request_counter, self._dns_server_index, self._preferred_index = count(), 0, 0

    def list_instances(self) -> tuple[ApplicationInstance, ...]:
        """Return the instances in the order in which to try them. Raises NoAnswer if the name does not resolve."""
        if not self._dns_name:
            return _rotate(self._instances, self._preferred_index)
        self._dns_server_index, addresses = resolve_with_fallback(
            self._dns_servers, self._dns_name, self._dns_server_index
        )
        found = tuple(instance for instance in self._instances if instance.address in addresses)
        if not found:
            name, listed = self._dns_name, ", ".join(addresses)
            raise NoAnswer(
                Text(f"{name} resolves to unknown addresses: {listed}", f"{name} 解析为未知地址：{listed}"),
                code="dns-resolution-failed",
            )
        return _rotate(found, next(self._request_counter))

    def record_failure(self, instance: ApplicationInstance) -> None:
        """Prefer the next instance after a failure. This matters only for an application without a DNS name."""
        if instance == self._instances[self._preferred_index]:
            self._preferred_index = (self._preferred_index + 1) % len(self._instances)


class TransactionClient:
    """An application's test client: each request writes one test record through the application's probe.

    If the probe cannot both write and read, the client only checks readiness.

    A write that was sent is never repeated at another instance; without a clear answer, its outcome is indeterminate.
    """

    def __init__(
        self, application: DeployedApplication, probe: ApplicationProbe, finder: InstanceFinder, receipts: ReceiptLog
    ) -> None:
        self.application, self.probe, self.finder, self._receipts = application, probe, finder, receipts
        self.name = self.service = application.name
        self.steps = application.probe or Probe()
        self.kind = ClientKind.TRANSACTION if self.steps.write and self.steps.read else ClientKind.READINESS

    @property
    def attempt_limit_s(self) -> float:
        """The time limit of one test request, from the probe's timeout. A slow success within it is no outage."""
        steps = len(self.steps.login) + len(self.steps.write) if self.kind.writes else 1
        return steps * float(self.steps.timeout) + LOOKUP_ALLOWANCE_S

    def attempt(self, marker: str) -> Attempt:
        began_s, mark = time.monotonic(), MARK_PREFIX + marker if self.kind.writes else ""
        outcome, where, detail = self._try_instances(mark)
        return Attempt(self.name, mark, began_s, time.monotonic(), outcome, where, make_printable(detail))

    def close(self) -> None:
        """Do nothing: the probe keeps no connections."""

    def _try_instances(self, mark: str) -> tuple[AttemptOutcome, str, str]:
        try:
            instances = self.finder.list_instances()
        except NoAnswer as error:
            return AttemptOutcome.REFUSED, "", f"DNS: {error.what.en}"
        failures: dict[str, str] = {}
        for instance in instances:
            try:
                self._send(instance, mark)
            except NoAnswer as error:
                self.finder.record_failure(instance)
                failures[instance.name] = error.what.en
                if not isinstance(error, NotReached):
                    return self.kind.unclear_outcome, "", _join_failures(failures)
            else:
                return AttemptOutcome.ACKNOWLEDGED, instance.site, ""
        return AttemptOutcome.REFUSED, "", _join_failures(failures)

    def _send(self, instance: ApplicationInstance, mark: str) -> None:
        if self.kind.writes:
            self._receipts.add_receipt(self.name, self.probe.write(instance, mark, CONNECT_TIMEOUT_S))
        else:
            self.probe.check_ready(instance)


def _join_failures(failures: Mapping[str, str]) -> str:
    return "; ".join(f"{name}: {reason}" for name, reason in failures.items())


def _rotate(instances: Sequence[ApplicationInstance], offset: int) -> tuple[ApplicationInstance, ...]:
    first = offset % len(instances)
    return (*instances[first:], *instances[:first])
