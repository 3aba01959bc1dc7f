"""SQL probes, and the checks of a cloud without the demo application, against a real primary and standby."""

import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from dr_drills.repair.client_probes import probe_clients
from govcloud.parallel import NoAnswer, NotReached
from health.kinds import postgresql
from health.probes import database, patroni
from health.probes import postgresql as postgresql_probes
from health.probes.http_client import ProbeClient
from health.probes.transaction import Presence, TransactionProbe, WriteReceipt
from health.smoke_tests import replication
from health.smoke_tests.verify import verify_services
from health.verdicts import Verdict
from inventories.applications import ProxiedDatabase
from inventories.components import ProxyEndpoint
from inventories.connections import Endpoint
from inventories.fleet import Fleet
from tests.dr_drills.pretence import certified, serving, unreachable
from tests.health import tracker
from tests.health.probes.test_patroni import PRIMARY
from tests.health.smoke_tests.test_verify import host
from tests.health.tracker import INSTANCE, PASSWORD, describe_tracker
from tests.ports import free_port

PROGRAMS = Path("/usr/lib/postgresql/15/bin")
A, B = "127.0.0.2", "127.0.0.3"
KEYS = replace(tracker.KEYS, passwords={**tracker.KEYS.passwords, "application/role": "secret"})
STEPS: dict[str, Any] = {
    "write": [{"sql": "INSERT INTO notes (text) VALUES ({mark}) RETURNING id", "keep": {"id": "body"}}],
    "read": [{"sql": "SELECT id, text FROM notes WHERE id = {id} AND text LIKE '%' || '{mark}'", "contains": "{mark}"}],
    "cleanup": [{"sql": "DELETE FROM notes WHERE id = {id}"}],
}
pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.geteuid() != 0 or not (PROGRAMS / "initdb").exists(), reason="needs root and PostgreSQL 15"),
]


def run(*argv: str | Path) -> str:
    words = [str(word) for word in argv]
    return subprocess.run(
        words, check=True, timeout=120, user="postgres", cwd="/", capture_output=True, text=True
    ).stdout


@dataclass(frozen=True)
class Cluster:
    """A primary at A and its standby at B, on the same port."""

    folder: Path
    port: int

    def execute(self, address: str, statement: str, name: str = "owner") -> str:
        return run(
            PROGRAMS / "psql",
            "-h",
            self.folder / f"{address}.run",
            "-p",
            str(self.port),
            "-d",
            name,
            "-XqAtc",
            statement,
        )

    def describe(self, *addresses: str) -> ProxiedDatabase:
        proxies = tuple(ProxyEndpoint(f"dns-{address}", "a", address, self.port) for address in addresses)
        return ProxiedDatabase("db", "owner", "owner", "application/role", proxies)


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="govcloud-probes-")))
        found, pair = Cluster(folder, free_port(A, B)), certified(A, B)
        (folder / "pem").write_text(pair.certificate + pair.key, encoding="ascii")
        (folder / "pem").chmod(0o600)
        for path in (folder, folder / "pem"):
            shutil.chown(path, "postgres", "postgres")

        def start(address: str) -> None:
            run("mkdir", f"{folder / address}.run")
            options = f"-h {address} -p {found.port} -k {folder / address}.run -F -l -c ssl_cert_file={folder}/pem"
            options += f" -c ssl_key_file={folder}/pem"
            run(
                PROGRAMS / "pg_ctl",
                "-D",
                folder / address,
                "-w",
                "-l",
                folder / f"{address}.log",
                "-o",
                options,
                "start",
            )
            stack.callback(run, PROGRAMS / "pg_ctl", "-D", folder / address, "-w", "-m", "immediate", "stop")

        run(PROGRAMS / "initdb", "-D", folder / A, "-E", "UTF8", "--auth=peer", "--auth-host=scram-sha-256", "-N")
        start(A)
        found.execute(A, "CREATE ROLE owner LOGIN PASSWORD 'secret'", "postgres")
        found.execute(A, "CREATE DATABASE owner OWNER owner", "postgres")
        found.execute(A, "SET ROLE owner; CREATE TABLE notes (id serial, text text)")
        run(
            PROGRAMS / "pg_basebackup",
            "-h",
            f"{folder / A}.run",
            "-p",
            str(found.port),
            "-D",
            folder / B,
            "-RN",
            "-c",
            "fast",
        )
        start(B)
        yield found


def build_probe(cluster: Cluster, **steps: Any) -> TransactionProbe:
    return TransactionProbe(describe_tracker(None, STEPS | steps, databases={"db": cluster.describe(A)}), KEYS)


def test_sql_probe_writes_reads_and_deletes_with_bound_values(cluster: Cluster) -> None:
    """A mark that looks like SQL is stored as it is."""
    probe, mark = build_probe(cluster), "'); DROP TABLE notes; -- 标记"
    receipt = probe.write(INSTANCE, mark)

    assert cluster.execute(A, f"SELECT text FROM notes WHERE id = {receipt.kept['id']}").strip() == mark
    assert probe.read(INSTANCE, receipt).record is Presence.PRESENT
    assert probe.read(INSTANCE, replace(receipt, mark="other")).record is Presence.MISSING
    probe.clean_up(INSTANCE, receipt)
    assert probe.read(INSTANCE, receipt).record is Presence.MISSING


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT {key}::text::int",
        "DELETE FROM notes RETURNING text",
        "SELECT set_config('statement_timeout', '0', false), pg_sleep(20)",
        "SELECT 1; SELECT 2",
        "SELECT repeat('x', 1000) FROM generate_series(1, 10000)",
        "COPY notes TO STDOUT",
    ],
)
def test_sql_read_that_fails_or_exceeds_a_limit_is_unknown(cluster: Cluster, statement: str) -> None:
    """A read cannot write, and PostgreSQL's message, which quotes the secret, is not shown."""
    probe, started = (
        build_probe(cluster, read=[{"sql": statement, "contains": "{mark}"}], timeout="2s"),
        time.monotonic(),
    )
    result = probe.read(INSTANCE, WriteReceipt("mark", {}))

    assert result.record is Presence.UNKNOWN
    assert PASSWORD not in result.reason
    assert time.monotonic() - started < 8


def test_commit_that_waits_for_a_standby_is_not_acknowledged(cluster: Cluster) -> None:
    """PostgreSQL's statement timeout does not end this wait, so the probe's own deadline must."""
    cluster.execute(A, "ALTER SYSTEM SET synchronous_standby_names = 'absent'")
    cluster.execute(A, "SELECT pg_reload_conf(), pg_sleep(1)")
    try:
        with pytest.raises(NoAnswer) as caught:
            build_probe(cluster, timeout="2s").write(INSTANCE, "waiting")
    finally:
        cluster.execute(A, "ALTER SYSTEM RESET synchronous_standby_names")
        cluster.execute(A, "SELECT pg_reload_conf()")

    assert not isinstance(caught.value, NotReached)


def test_sql_probe_uses_the_next_proxy_if_one_is_unreachable(cluster: Cluster) -> None:
    """With no other proxy, nothing was sent."""
    with unreachable() as port:
        dead, working = ProxyEndpoint("dead", "a", "127.0.0.1", port), cluster.describe(A)
        both, alone = (
            TransactionProbe(describe_tracker(None, STEPS, databases={"db": replace(working, proxies=proxies)}), KEYS)
            for proxies in ((dead, *working.proxies), (dead,))
        )
        assert both.write(INSTANCE, "mark", 0.2).kept
        with pytest.raises(NotReached):
            alone.write(INSTANCE, "mark", 0.2)


@pytest.fixture
def cloud(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, Any]]:
    """Yield the variables of a cloud whose cluster has the built-in probe's database and 55 others."""
    for module in (database, postgresql_probes):
        monkeypatch.setattr(module, "resolve_probe_endpoint", lambda address, _: Endpoint(address, cluster.port))
    monkeypatch.setattr(replication, "SYNC_REPLAY_TIMEOUT_S", 1.0)
    variables = {
        "patroni_scope": "db",
        "patroni_synchronous": True,
        "patroni_standby_of": [],
        "patroni_etcd": [],
        "patroni_databases": [{"name": f"other{number}", "owner": f"other{number}"} for number in range(55)],
        "govcloud_probe_database": asdict(cluster.describe(A)),
    }
    proxied = {"haproxy_clusters": [{"service": "db", "write_port": cluster.port, "read_port": 1}]}
    with (
        serving(lambda *_: (200, PRIMARY), certified(A), address=A, port=free_port(A, B)) as port,
        serving(lambda *_: (200, {**PRIMARY, "role": "replica"}), certified(B), address=B, port=port),
    ):
        monkeypatch.setattr(patroni, "PORT", port)
        yield {
            "db-a-1": host("db", "postgresql", "a", A, **variables),
            "db-b-1": host("db", "postgresql", "b", B, **variables),
            "dns-a-1": host("dns", "dns", "a", A, **proxied),
            "dns-b-1": host("dns", "dns", "b", B, **proxied),
        }


def test_built_in_probe_verifies_replication_and_proxies(cloud: dict[str, Any], cluster: Cluster) -> None:
    """A standby that does not replay fails, and so does the proxy that leads to the standby."""
    rows = verify_services(cloud, KEYS, 3).rows
    assert [(row.rule, row.verdict) for row in rows] == [("V02", "pass"), ("V05", "pass"), ("V05", "fail")]

    cluster.execute(B, "SELECT pg_wal_replay_pause()")
    try:
        assert [row.verdict for row in verify_services(cloud, KEYS, 1, only=["db"]).rows] == [Verdict.FAIL]
    finally:
        cluster.execute(B, "SELECT pg_wal_replay_resume()")


def test_status_logs_in_once_per_server_as_the_built_in_probe(cloud: dict[str, Any]) -> None:
    """Before a deployment has created that role, it does not log in at all."""

    def list_logins(keys: Any) -> list[Any]:
        calls = postgresql.KIND.probes(Fleet.from_variables(cloud), ProbeClient(keys, 5))
        return [call for call in calls if call.reader is postgresql_probes.read_postgres]

    assert [call.reader(*call.args).archives for call in list_logins(KEYS)] == [False, False]
    assert list_logins(tracker.KEYS) == []


def test_recover_writes_through_the_proxies_without_the_demo(cloud: dict[str, Any], cluster: Cluster) -> None:
    """A proxy that leads to the standby does not serve clients."""
    assert [one.served for one in probe_clients(Fleet.from_variables(cloud), KEYS, None)] == ["yes"]

    cloud["db-a-1"]["govcloud_probe_database"] = asdict(cluster.describe(B))
    assert [one.served for one in probe_clients(Fleet.from_variables(cloud), KEYS, None)] == ["no"]


@pytest.mark.parametrize(("table", "verdict"), [("notes", Verdict.PASS), ("absent", Verdict.SKIPPED)])
def test_self_managed_sql_probe_is_skipped_until_its_table_exists(cluster: Cluster, table: str, verdict: str) -> None:
    """The application has no address, so only its database can be probed."""
    steps = {phase: [{**step, "sql": step["sql"].replace("notes", table)}] for phase, (step,) in STEPS.items()}
    application = describe_tracker(None, steps, is_managed=False, instances=(), databases={"db": cluster.describe(A)})
    entry = asdict(application) | {"title": application.title._asdict(), "probe": steps}
    dns = host("dns", "dns", "a", A, dns_domain="testcity.internal", dns_names=[], govcloud_applications=[entry])
    report = verify_services({"dns-a-1": dns}, KEYS, 3, only=["roads-tracker"])

    assert [(row.rule, row.verdict) for row in report.rows] == [("V11", verdict), ("V12", verdict)]
    assert report.exit_code == 0


def test_sql_step_supplies_a_value_to_an_http_login(cluster: Cluster) -> None:
    """The tracker accepts only the password, which here passes through the database."""
    last = tracker.PROBE["login"][0] | {"form": {"password": "{found}"}}
    steps = tracker.PROBE | {
        "timeout": "60s",
        "login": [{"sql": "SELECT {key}::text", "keep": {"found": "body"}}, last],
    }
    with tracker.serve_requests(tracker.Tracker()) as port:
        probe = TransactionProbe(describe_tracker(port, steps, databases={"db": cluster.describe(A)}), KEYS)

        assert probe.read(INSTANCE, probe.write(INSTANCE, "mark")).record is Presence.PRESENT
