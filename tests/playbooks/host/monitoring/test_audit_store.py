"""Audit records pass through a real journald and the roles' shipper and receiver, all on one local host."""

import json
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from playbooks.host.paths import METRICS_FOLDER, TLS
from tests.playbooks.host import local_hosts
from tests.playbooks.host.audit.audited_host import start_command, start_journal
from tests.playbooks.host.local_hosts import LocalHost, wait_for

pytestmark = pytest.mark.slow
RSYSLOG, VOLUME = Path(sys.prefix, "tools/rsyslog"), "/var/lib/monitoring"
TRAILS = {"db-1": "operator", "db-1@login-attempts": "operator", "db-1@shop": "roads"}
VARIABLES = {
    "ansible_managed": "",
    "audit_engine": "postgresql",
    "govcloud_kind": "postgresql",
    "monitoring_audit_trails": TRAILS,
    "telemetry_monitors": [{"name": "watch-1", "address": "127.0.0.1"}],
}


@pytest.fixture(scope="module")
def host() -> Iterator[LocalHost]:
    local_hosts.require_files(RSYSLOG / "rsyslogd")
    with (
        local_hosts.enter_private_network([]),
        local_hosts.run_host("127.0.0.1", {}, {RSYSLOG: Path("/opt/rsyslog")}) as host,
    ):
        host.create_folders("root", VOLUME, "/var/lib/govcloud-log-receiver", "/var/lib/govcloud-log-shipper")
        host.run_program("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", VOLUME)
        host.create_folders("root", f"{VOLUME}/audit")
        host.run_program("cp", TLS / "ca.crt", TLS / "log-ca.crt")
        files = {"/etc/hosts": "127.0.0.1 db-1\n", "/etc/govcloud/audit-trails.json": json.dumps(TRAILS)}
        host.install_files({"path": path, "content": content} for path, content in files.items())
        start_journal(host)
        for role, name in (("monitoring", "log-receiver"), ("telemetry", "log-shipper")):
            lookup, path = f"lookup('template', '{name}.conf.j2')", f"/etc/govcloud/{name}.conf"
            content = local_hosts.render_role_variables(role, {"host": VARIABLES}, lookup)["host"]
            # The host's test certificate has no name.
            host.install_files([{"path": path, "content": content.replace('authmode="name"', 'authmode="certvalid"')}])
            start_command(host, name, f"/opt/rsyslog/rsyslogd -n -iNONE -M/opt/rsyslog -f {path}")
        yield host


def log(host: LocalHost, tag: str, *lines: str) -> None:
    host.run_program("systemd-cat", "-t", tag, stdin="".join(f"{line}\n" for line in lines).encode())


def read_folder(host: LocalHost, folder: str) -> str:
    return host.run_program("sh", "-c", f"cat {VOLUME}/{folder}/*.log 2>/dev/null", check=False).decode()


def test_records_are_stored_by_database_apart_from_other_logs(host: LocalHost) -> None:
    """A record cannot choose its host, or a folder that the topology lacks."""
    log(host, "govcloud-audit", '{"database": "shop", "detail": "名单", "host": "other"}', '{"database": "../x"}', "[")
    log(host, "govcloud-audit", '{"event": "login-failed", "database": "shop"}')
    log(host, "patroni", "an ordinary message")

    wait_for(lambda: "unreadable" in read_folder(host, "audit/db-1") and "ordinary" in read_folder(host, "logs/db-1"))
    assert '{"database": "shop", "detail": "名单", "host": "db-1"}\n' in read_folder(host, "audit/db-1@shop")
    wait_for(lambda: "login-failed" in read_folder(host, "audit/db-1@login-attempts"))
    assert "../x" in read_folder(host, "audit/db-1")
    assert "shop" not in read_folder(host, "logs/db-1")
    assert "ordinary" not in read_folder(host, "audit/*")


def test_full_volume_is_reported_and_loses_no_record(host: LocalHost) -> None:
    """There are more records than the receiver keeps in memory."""
    metrics, count = host.locate_file(METRICS_FOLDER / "govcloud_audit_store.prom"), 1500
    host.run_program("dd", "if=/dev/zero", f"of={VOLUME}/other", "status=none", check=False)
    log(host, "govcloud-audit", *(json.dumps({"database": "shop", "number": number}) for number in range(count)))
    wait_for(lambda: metrics.exists() and 'cause="No space left on device"} 1' in metrics.read_text())

    host.run_program("rm", f"{VOLUME}/other")

    wait_for(lambda: read_folder(host, "audit/db-1@shop").count("number") >= count)
    records = map(json.loads, read_folder(host, "audit/db-1@shop").splitlines())
    assert sorted(one["number"] for one in records if "number" in one) == list(range(count))
    assert metrics.read_text().endswith(" 0\n")
