"""Adds a real journald and the role's audit agent to a local host, and reads what they record."""

import json
from collections.abc import Mapping
from typing import Any

from playbooks.host.audit.trail import IDENTIFIER, JOURNAL
from tests.playbooks.host import local_hosts
from tests.playbooks.host.local_hosts import LocalHost, wait_for

JOURNALD = "/lib/systemd/systemd-journald"
PASSWORD, ROW = "Tr0ub4dor", "350583199001011234"
Record = dict[str, Any]


def start_command(host: LocalHost, name: str, command: str, user: str = "") -> None:
    content = f"User={user}\nExecStart={command}\n"
    host.install_files([{"path": f"/etc/systemd/system/{name}.service", "content": content}])
    host.start_unit(name)


def start_journal(host: LocalHost) -> None:
    local_hosts.require_files(JOURNALD)
    settings = "[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\nRateLimitIntervalSec=0\nForwardToWall=no\n"
    host.run_program("mount", "-t", "tmpfs", "tmpfs", "/var/log")  # hides this machine's journal
    host.install_files(
        [{"path": "/etc/machine-id", "content": "a" * 32}, {"path": "/etc/systemd/journald.conf", "content": settings}]
    )
    start_command(host, "journald", JOURNALD)
    wait_for(host.locate_file(JOURNAL).exists)


def start_agent(host: LocalHost, variables: Mapping[str, Any]) -> None:
    host.install_files(local_hosts.render_role_variables("audit", {"host": variables}, "audit_files")["host"])
    host.start_unit("govcloud-audit")
    wait_for_record(host, event="agent-started")


def read_journal(host: LocalHost, *options: str) -> str:
    return host.run_program("journalctl", "--quiet", "--all", "--output=cat", *options).decode()


def list_records(host: LocalHost, **wanted: object) -> list[Record]:
    records = map(json.loads, read_journal(host, "-t", IDENTIFIER).splitlines())
    return [record for record in records if wanted.items() <= record.items()]


def wait_for_record(host: LocalHost, **wanted: object) -> Record:
    return wait_for(lambda: list_records(host, **wanted))[0]
