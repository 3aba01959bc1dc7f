"""The context that smoke tests share: hosts, clients, and a record of the test data to delete afterwards."""

import secrets
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, LiteralString

from govcloud.parallel import NoAnswer, NotReached, Unknown, call_parallel
from govcloud.text import Text
from health.probes.application import NotReceived, ReceiptReading, submit_form
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin, query_row
from health.probes.http_client import ProbeClient
from health.probes.patroni import PatroniReading, read_patroni
from health.probes.service_probe import load_service_probe
from health.probes.step_timeouts import WARM_UP_S
from health.probes.transaction import RunOnHost, TransactionProbe
from health.smoke_tests.application_records import ApplicationRecords
from health.smoke_tests.runner import SmokeTestFailed
from health.verdicts import CheckResult, Verdict
from inventories.applications import DeployedApplication
from inventories.components import Component
from inventories.fleet import Fleet, Host

CLEANUP_TIMEOUT_S = 60.0
TEST_RECORD_LABEL = "govcloud verify"


@dataclass
class SmokeTestContext:
    """The hosts, credentials and helper queries that smoke tests use.

    `seconds` is the timeout of each call. `written` has the idempotency keys of the test submissions, by database.
    `records` has the test records of the departments' applications.
    """

    fleet: Fleet
    keys: ProbeCredentials
    web: ProbeClient
    seconds: float
    written: dict[str, set[str]] = field(default_factory=dict)
    run_on_host: RunOnHost | None = None
    records: dict[str, ApplicationRecords] = field(default_factory=dict)

    @property
    def active_instances(self) -> tuple[Host, ...]:
        """Return the application instances at the active sites."""
        return tuple(host for host in self.fleet.running(Component.APP) if host.active)

    def one_instance_per_app(self) -> tuple[Host, ...]:
        """Return one active instance of each application."""
        return tuple({app.service: app for app in reversed(self.active_instances)}.values())

    def get_records(self, application: DeployedApplication) -> ApplicationRecords:
        """Return the test records and the probe of a department's application, which all of its tests share."""
        if application.name not in self.records:
            probe = TransactionProbe(application, self.keys, self.run_on_host, warm_up_s=WARM_UP_S)
            self.records.setdefault(application.name, ApplicationRecords(application.name, probe))
        return self.records[application.name]

    def create_idempotency_key(self, app: Host) -> str:
        """Return a new idempotency key for a test submission."""
        return f"verify-{app.name[:20]}-{secrets.token_hex(8)}"

    def submit_test_form(self, app: Host, key: str, scan: bytes = b"") -> ReceiptReading:
        """Submit a test form through one instance and return the receipt. Raises NoAnswer.

        The key is recorded for cleanup unless the submission certainly was not stored.
        """
        keys = self.written.setdefault(app.app.database, set())
        new = key not in keys
        keys.add(key)
        try:
            return submit_form(self.web, app.address, key, TEST_RECORD_LABEL, app.app.port, scan=scan)
        except NotReached, NotReceived:
            if new:
                keys.discard(key)
            raise

    def database_servers(self, app: Host) -> tuple[Host, ...]:
        """Return all servers of an application's database, including those at the DR site."""
        database_name = app.app.database
        return tuple(
            host
            for host in self.fleet.running(Component.PATRONI)
            if any(database.name == database_name for database in host.patroni.databases)
        )

    def find_primary(self, app: Host) -> tuple[Host, PatroniReading]:
        """Return the current primary of an application's database at the active sites. Raises SmokeTestFailed."""
        return self.find_primary_among(self.database_servers(app))

    def find_primary_among(self, hosts: Sequence[Host]) -> tuple[Host, PatroniReading]:
        """Return the current primary among a database's servers at the active sites. Raises SmokeTestFailed."""
        servers = [host for host in hosts if not host.patroni.is_dr_standby]
        responses = call_parallel(
            {host: partial(read_patroni, self.web, host.address) for host in servers}, self.seconds
        )
        primaries = [
            (host, reading)
            for host, reading in responses.items()
            if not isinstance(reading, Unknown) and reading.role == "primary" and reading.state == "running"
        ]
        if len(primaries) != 1:
            names = ", ".join(host.name for host, _ in primaries) or "none"
            raise SmokeTestFailed(f"expected exactly one primary, found: {names}", f"应有且仅有一个主库，现为：{names}")
        return primaries[0]

    def has_receipt(self, server: Host, app: Host, number: str) -> bool:
        """Return whether the test submission with this receipt number exists on a database server. Raises NoAnswer."""
        login, statement = self._build_login(server.address, app), load_service_probe().sql.has_number
        return bool(query_row(login, self.keys, statement, [number], self.seconds)[0])

    def list_service_servers(self, service: str) -> tuple[Host, ...]:
        """Return all servers of a database service, including those at the DR site."""
        return tuple(host for host in self.fleet.running(Component.PATRONI) if host.service == service)

    def query_value(self, login: DatabaseLogin, statement: LiteralString, *, writes: bool = False) -> Any:
        """Run a statement and return its first value. Raises NoAnswer."""
        return query_row(login, self.keys, statement, [], self.seconds, writes=writes)[0]

    def delete_test_data(self) -> tuple[CheckResult, ...]:
        """Delete the test data; return a result for each database or application where that failed."""
        left = {database: sorted(keys) for database, keys in self.written.items() if keys}
        results = [self._delete_from_database(database, keys) for database, keys in left.items()]
        records = dict(self.records)
        deleted = call_parallel({name: one.delete_all for name, one in records.items()}, CLEANUP_TIMEOUT_S)
        results += (
            records[name].describe_remaining(one.reason) if isinstance(one, Unknown) else one
            for name, one in deleted.items()
        )
        return tuple(result for result in results if result)

    def _delete_from_database(self, database: str, keys: list[str]) -> CheckResult | None:
        reason: Text = Text("the database is unreachable", "无法访问数据库")
        app = next(host for host in self.fleet.running(Component.APP) if host.app.database == database)
        for proxy in app.app.proxies:
            login = self._build_login(proxy.address, app, proxy.port)
            try:
                query_row(login, self.keys, load_service_probe().sql.delete_by_keys, [keys], self.seconds, writes=True)
            except NoAnswer as error:
                reason = error.what
            else:
                return None
        message = Text(
            f"test submissions may remain in the database ({', '.join(keys)}): {reason.en}",
            f"本次检查写入的申请可能仍在（{', '.join(keys)}）：{reason.zh}",
        )
        return CheckResult("V09", Verdict.UNKNOWN, app.service, database, message)

    def _build_login(self, address: str, app: Host, port: int | None = None) -> DatabaseLogin:
        overrides: dict[str, Any] = {} if port is None else {"port": port, "proxied": True}
        return DatabaseLogin(address, app.app.database, app.app.database_user, **overrides)
