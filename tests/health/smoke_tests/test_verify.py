"""The smoke tests, against local fake servers and an in-memory database."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from types import SimpleNamespace
from typing import Any

import pytest

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes import etcd, exporter, gslb, patroni
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.smoke_tests import context, replication, runner
from health.smoke_tests.verify import SMOKE_TESTS, VerifyReport, verify_services
from health.verdicts import CheckResult, Verdict
from tests.dr_drills.pretence import KEYS, Answer, answering, certified, serving
from tests.health.probes.test_etcd import Member
from tests.health.probes.test_exporter import PAGE
from tests.health.probes.test_patroni import PRIMARY
from tests.ports import free_port

NAME = "permits.testcity.internal"
A, B, C = "127.0.0.2", "127.0.0.3", "127.0.0.4"


class FakeCloud:
    """The state of a fake cloud, which tests change to inject faults."""

    def __init__(self) -> None:
        self.receipts: dict[str, str] = {}
        self.lost: set[str] = set()
        self.alone = False
        self.states = {A: "ready", B: "ready"}
        self.deleted: list[str] = []
        self.removable = True
        self.member = Member()
        self.writable = True

    def app(self, site: str, address: str) -> Any:
        def handle(method: str, path: str, body: Any) -> Answer:
            if path == "/health":
                return 200, {"state": self.states[address], "site": site, "primary": A}
            if method == "POST":
                number = self.receipts.setdefault(body["key"], f"R{len(self.receipts)}")
                return 201, {"receipt": number, "site": site, "answered_by": site}
            number = path.rpartition("/")[2]
            if site in self.lost or number not in self.receipts.values():
                return 404, {"error": "missing"}
            return 200, {"receipt": number, "site": "a", "answered_by": site}

        return handle

    def database(self, role: str) -> Any:
        def handle(*_: Any) -> Answer:
            followers = [] if self.alone else PRIMARY["replication"]
            return 200, {**PRIMARY, "role": role, "replication": followers}

        return handle

    def query(
        self,
        login: DatabaseLogin,
        _keys: ProbeCredentials,
        statement: str,
        values: Sequence[Any],
        _seconds: float,
        *,
        writes: bool = False,
    ) -> tuple[Any, ...]:
        """Replace `query_row` for the fake cloud's databases."""
        if writes:
            if not self.removable:
                raise NoAnswer(Text("read-only", "只读"))
            self.deleted += values[0]
            return (len(values[0]),)
        if "recovery" in statement:
            return (self.writable,)
        return (values[0] in self.receipts.values() and login.address not in self.lost,)


def host(service: str, kind: str, site: str, address: str, **variables: Any) -> dict[str, Any]:
    role = "dr" if site == "c" else "active"
    base = {"site": site, "service": service, "kind": kind, "address": address, "site_role": role}
    return {f"govcloud_{name}": value for name, value in base.items()} | variables


def database(site: str, address: str, **variables: Any) -> dict[str, Any]:
    defaults = {"patroni_scope": "db", "patroni_synchronous": True, "patroni_standby_of": []}
    named = {"patroni_databases": [{"name": "permits", "owner": "permits"}]}
    return host("db", "postgresql", site, address, **{**defaults, **named, **variables})


@pytest.fixture
def fake() -> FakeCloud:
    return FakeCloud()


@pytest.fixture
def cloud(fake: FakeCloud, monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, Any]]:
    """Serve the fake cloud at three loopback addresses and return the variables of its hosts."""
    monkeypatch.setattr(runner, "RETRY_INTERVAL_S", 0.1)
    monkeypatch.setattr(replication, "SYNC_REPLAY_TIMEOUT_S", 0.3)
    monkeypatch.setattr(replication, "DR_REPLICATION_TIMEOUT_S", 0.3)
    monkeypatch.setattr(context, "query_row", fake.query)
    monkeypatch.setattr("health.kinds.app.read_postgres", lambda *_: SimpleNamespace(commits=[("SYSTEM", "on")]))
    with ExitStack() as stack:

        def serve(handle: Any, address: str, port: int = 0) -> int:
            pair = certified(address)
            return stack.enter_context(serving(handle, pair, address=address, port=port))

        def plain(handle: Any, address: str, port: int = 0) -> int:
            return stack.enter_context(serving(handle, address=address, port=port))

        apps = {address: serve(fake.app(site, address), address) for site, address in (("a", A), ("b", B))}
        health = plain(fake.app("a", A), A, free_port(A, B))
        plain(fake.app("b", B), B, health)
        rest = serve(fake.database("primary"), A, free_port(A, B))
        serve(fake.database("replica"), B, rest)
        store, names = serve(fake.member, A), stack.enter_context(answering({NAME: [A, B]}, address=A))
        index = serve(lambda *_: (200, "Package: a\n\nPackage: b\n"), C)
        metrics = plain(lambda *_: (200, PAGE), C)
        for module, port in ((patroni, rest), (etcd, store), (gslb, names), (exporter, metrics)):
            monkeypatch.setattr(module, "PORT", port)
        yield {
            **{f"permits-{site}-1": _app(site, address, apps[address]) for site, address in (("a", A), ("b", B))},
            "db-a-1": database("a", A),
            "db-b-1": database("b", B),
            "db-c-1": database("c", C, patroni_scope="db-c", patroni_synchronous=False, patroni_standby_of=[{}]),
            "quorum-a-1": host("quorum", "etcd", "a", A, etcd_cluster="quorum", etcd_name="quorum-a-1"),
            "dns-a-1": _dns_server(health),
            "packages-c-1": host("packages", "repository", "c", f"{C}:{index}", repository_address=C),
            "files-c-1": host("files", "object-store", "c", C, backup_stanzas=[{"name": "db"}]),
        }


def _app(site: str, address: str, port: int) -> dict[str, Any]:
    proxies = [{"name": "dns-a-1", "site": "a", "address": A, "port": 5000}]
    variables = {"app_port": port, "app_database": "permits", "app_database_user": "permits", "app_entrances": proxies}
    return host("permits", "app", site, address, **variables)


def _dns_server(health: int) -> dict[str, Any]:
    name = {"name": "permits", "port": health, "path": "/health", "groups": [[A, B], []]}
    clusters = [{"service": "db", "write_port": 5000, "read_port": 5001}]
    variables = {"dns_names": [name], "dns_domain": "testcity.internal", "haproxy_clusters": clusters}
    return host("dns", "dns", "a", A, **variables)


def verdicts(report: VerifyReport, rule: str) -> dict[str, Verdict]:
    return {result.where: result.verdict for result in report.rows if result.rule == rule}


def failing_rules(report: VerifyReport) -> set[str]:
    return {result.rule for result in report.rows if result.verdict is not Verdict.PASS}


def test_healthy_cloud_passes_every_smoke_test(cloud: dict[str, Any], fake: FakeCloud) -> None:
    """Every smoke test runs, and the test data is deleted afterwards."""
    report = verify_services(cloud, KEYS, 10)

    assert failing_rules(report) == set()
    elsewhere = {"V20", "V21", "V31", "V32", "V33"}  # in kinds/test_object_store.py and kinds/test_monitoring.py
    elsewhere |= {"V39"}  # in tests/playbooks/test_remote_write.py
    elsewhere |= {"V14", "V15"}  # in tests/lab/test_mysql_applications.py
    elsewhere |= {"V10", "V11", "V12", "V13"}  # in kinds/test_application.py
    assert {result.rule for result in report.rows} | elsewhere == {rule.id for rule in SMOKE_TESTS}
    assert (report.exit_code, report.messages) == (0, ())
    assert verdicts(report, "V01") == {"a -> b": Verdict.PASS, "b -> a": Verdict.PASS}
    assert sorted(fake.deleted) == sorted(fake.receipts)


@pytest.mark.slow
def test_write_without_a_synchronous_standby_fails(cloud: dict[str, Any], fake: FakeCloud) -> None:
    """It fails although the receipt can be read at the other site."""
    fake.alone = True
    report = verify_services(cloud, KEYS, 0.5)

    assert set(verdicts(report, "V01").values()) == {Verdict.FAIL}
    assert "db-a-1" in next(result.message.en for result in report.rows if result.rule == "V01")
    assert report.exit_code == 1


@pytest.mark.slow
def test_lost_write_fails_only_where_it_is_missing(cloud: dict[str, Any], fake: FakeCloud) -> None:
    """The other active site, the synchronous standby and the DR site are checked separately."""
    fake.lost = {"b"}
    assert verdicts(verify_services(cloud, KEYS, 0.5), "V01") == {"a -> b": Verdict.FAIL, "b -> a": Verdict.PASS}

    fake.lost = {B}
    report = verify_services(cloud, KEYS, 0.5)
    assert (verdicts(report, "V02"), verdicts(report, "V03")) == (
        {"db": Verdict.FAIL},
        {"db-c-1": Verdict.PASS},
    )

    fake.lost = {C}
    report = verify_services(cloud, KEYS, 0.5)
    assert (verdicts(report, "V02"), verdicts(report, "V03")) == ({"db": Verdict.PASS}, {"db-c-1": Verdict.FAIL})


@pytest.mark.slow
def test_dns_answer_with_an_unready_instance_fails(cloud: dict[str, Any], fake: FakeCloud) -> None:
    """An instance that responds is not necessarily ready."""
    fake.states[B] = "draining"

    assert failing_rules(verify_services(cloud, KEYS, 0.5)) == {"V04"}


@pytest.mark.slow
def test_proxy_that_routes_to_a_replica_fails(cloud: dict[str, Any], fake: FakeCloud) -> None:
    """The write port must lead to a server that accepts writes."""
    fake.writable = False

    assert failing_rules(verify_services(cloud, KEYS, 0.5)) == {"V05"}


@pytest.mark.slow
def test_closed_etcd_port_fails_and_only_selected_services_are_tested(cloud: dict[str, Any]) -> None:
    """A refused connection is a failure rather than unknown."""
    cloud["quorum-a-1"]["govcloud_address"] = "127.0.0.9"
    report = verify_services(cloud, KEYS, 0.5, only=["quorum"])

    assert [(result.rule, result.verdict) for result in report.rows] == [("V06", Verdict.FAIL)]


def test_failed_cleanup_lists_the_remaining_test_data(cloud: dict[str, Any], fake: FakeCloud) -> None:
    """The message has the key of every test submission."""
    fake.removable = False
    report = verify_services(cloud, KEYS, 0.5, only=["permits"])

    (result,) = [result for result in report.rows if result.rule == "V09"]
    assert result.verdict is Verdict.UNKNOWN
    assert all(key in result.message.en for key in fake.receipts)
    assert report.exit_code == 5


def test_failure_message_names_the_smoke_test_and_a_next_step() -> None:
    """It also names the service and the host."""
    report = VerifyReport((CheckResult("V06", Verdict.FAIL, "quorum", "quorum-a-1", Text("lost", "丢失")),))

    (message,) = report.messages
    assert message.say("en").startswith("quorum (quorum-a-1): V06 lost\n  -> ")
    assert report.document()["rows"][0]["verdict"] == "fail"
