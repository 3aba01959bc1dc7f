"""The settings of a MySQL host, as its Ansible role writes them, and the paths of its files."""

from __future__ import annotations

import json
import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from playbooks.host.files import replace_file

SETTINGS = Path("/etc/govcloud/mysql/settings.json")
CONFIGURATION = SETTINGS.with_name("my.cnf")
PROGRAM = Path("/opt/govcloud/mysql")
HOME = Path("/var/lib/mysql")
DATA, DIVERGED, WORK = HOME / "data", HOME / "diverged", HOME / "work"
SOCKET = Path("/run/mysql/mysql.sock")
"""Only root and the server may enter its directory, so the account root@localhost needs no password."""
STATE, RUNTIME = Path("/var/lib/govcloud/mysql"), Path("/run/govcloud-mysql")
UNIT, AGENT_UNIT = "govcloud-mysql.service", "govcloud-mysql-agent.service"
RECOVERY_USER = "govcloud_recovery"
PORT, GROUP_PORT, STATUS_PORT, CHECK_PORT = 3306, 33061, 8008, 8009


class ToolFailed(Exception):
    """An action failed. `code` tells the controller how, and `detail` is for the operator."""

    def __init__(self, code: str, detail: str) -> None:
        super().__init__(detail)
        self.code, self.detail = code, detail


@dataclass(frozen=True)
class Database:
    """A database and the account that owns it. `size_mb` is None without a size limit."""

    name: str
    user: str
    connections: int
    size_mb: int | None
    generated_keys: bool = True


@dataclass(frozen=True)
class Settings:
    """One member's settings. `members` has every member's address by name, those at active sites first.

    `backup` is empty if the cloud has no object store. With `needs_second_site`, commits wait for a replica's disk.
    """

    name: str
    is_dr: bool
    members: dict[str, str]
    databases: list[Database]
    lower_case_table_names: str
    packages: list[str]
    repositories: list[str]
    passwords: dict[str, str] = field(repr=False)
    backup: dict[str, Any] = field(repr=False)
    needs_second_site: bool = False


def load_settings() -> Settings:
    document = json.loads(SETTINGS.read_text(encoding="utf-8"))
    return Settings(**document | {"databases": [Database(**one) for one in document["databases"]]})


def read_record(path: Path, default: Any) -> Any:
    try:
        return json.loads(path.read_text(encoding="utf-8"))
    except FileNotFoundError:
        return default


def write_record(path: Path, value: Any) -> None:
    """Replace a JSON file so that it survives a power loss."""
    replace_file(path, json.dumps(value), writer=str(os.getpid()))
