"""A small ticket application on local HTTP servers, with a DNS name and a probe, that tests can break."""

import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from threading import Lock
from typing import Any

import pytest

from dr_drills.workloads.applications import ApplicationWorkload
from dr_drills.workloads.receipt_log import RECEIPTS_FILE, ReceiptLog
from dr_drills.workloads.transaction_clients import InstanceFinder, TransactionClient
from govcloud.text import Text
from health.probes import gslb
from health.probes.transaction import TransactionProbe
from inventories.applications import ApplicationInstance, DeployedApplication
from tests.dr_drills.pretence import KEYS, Answer, answering, serving
from tests.ports import free_port
from topology.model.applications import Probe

NAME, DNS_NAME = "roads-tickets", "tickets.roads.testcity.internal"
TITLE = Text("Road tickets", "道路工单")
INSTANCES = (
    ApplicationInstance("roads-tickets-a-1", "a", "127.0.0.1", active=True),
    ApplicationInstance("roads-tickets-b-1", "b", "127.0.0.2", active=True),
)
PROBE: dict[str, Any] = {
    "ready": "/ready",
    "write": [{"post": "/tickets", "json_body": {"subject": "{mark}"}, "keep": {"id": "id"}}],
    "read": [
        {"get": "/tickets/{id}", "contains": "{mark}"},
        {"get": "/files/{id}", "contains": "{mark}", "counts": "file"},
    ],
    "cleanup": [{"delete": "/tickets/{id}"}],
}


@dataclass
class TicketService:
    """The application's data and faults. `answers` holds the addresses that its DNS name resolves to."""

    tickets: dict[int, str] = field(default_factory=dict)
    files: dict[int, str] = field(default_factory=dict)
    answers: list[str] = field(default_factory=lambda: [one.address for one in INSTANCES])
    down_until_s: float = 0.0
    delay_s: float = 0.0
    failing_reads: int = 0
    port: int = 0
    last_id: int = 0
    lock: Lock = field(default_factory=Lock)

    def add_ticket(self, subject: str) -> int:
        self.last_id += 1
        self.tickets[self.last_id] = self.files[self.last_id] = subject
        return self.last_id

    def handle(self, method: str, path: str, body: Any) -> Answer:
        time.sleep(self.delay_s)
        with self.lock:
            if time.monotonic() < self.down_until_s:
                return 503, "down"
            if method == "POST":
                return 201, {"id": self.add_ticket(body["subject"])}
            if path.startswith("/find/"):
                return 200, [{"id": n, "subject": one} for n, one in self.tickets.items() if path == f"/find/{one}"]
            if path.startswith(("/ready", "/search")):
                return 200, f"results for {path}"
            return self._handle_stored(method, *path.strip("/").split("/"))

    def _handle_stored(self, method: str, table: str, key: str) -> Answer:
        if method == "DELETE":
            numbers = [n for n, subject in self.tickets.items() if key in {str(n), subject}]
            for number in numbers:
                del self.tickets[number]
            return (200 if numbers else 404), ""
        if self.failing_reads:
            self.failing_reads -= 1
            return 500, "busy"
        found = (self.tickets if table == "tickets" else self.files).get(int(key))
        return (404, "") if found is None else (200, found)


@contextmanager
def run_ticket_service(patch: pytest.MonkeyPatch) -> Iterator[TicketService]:
    """Serve the application at both instances' addresses, and its DNS name at 127.0.0.1."""
    service = TicketService(port=free_port(*(instance.address for instance in INSTANCES)))
    with ExitStack() as stack:
        for instance in INSTANCES:
            stack.enter_context(serving(service.handle, address=instance.address, port=service.port))
        patch.setattr(gslb, "PORT", stack.enter_context(answering({DNS_NAME: service.answers})))
        yield service


def build_workload(
    service: TicketService,
    folder: Path,
    notes: list[Text],
    instances: Sequence[ApplicationInstance] = INSTANCES,
    **probe: Any,
) -> ApplicationWorkload:
    """Return the workload that a run in `folder` would build for the application; `probe` replaces keys of PROBE."""
    application = DeployedApplication(
        name=NAME,
        title=TITLE,
        tier="critical",
        is_managed=False,
        is_single_instance=False,
        dns_service="entrance",
        dns_name=DNS_NAME,
        port=service.port,
        tls=False,
        user="",
        instances=tuple(instances),
        databases={},
        secret_names={},
        services=(),
        probe=Probe.model_validate({**PROBE, **probe}),
    )
    receipts, finder = ReceiptLog(folder / RECEIPTS_FILE), InstanceFinder(application, ["127.0.0.1"])
    client = TransactionClient(application, TransactionProbe(application, KEYS), finder, receipts)
    return ApplicationWorkload([client], receipts, folder, notes.append)
