"""Tests that a topology can tune PostgreSQL but cannot set unsafe parameters or inject configuration."""

import json
from pathlib import Path

import pytest

from tests.topology.town import write_town
from topology.load import read

PARAMETERS_LINE = 24


def write_with_parameters(folder: Path, parameters: str) -> Path:
    services = f"""services:
  quorum: {{kind: etcd, department: health, placement: {{east: 1}}, zone: extranet}}
  db:
    parameters: {parameters}
    kind: postgresql
    department: health
    placement: {{east: 1}}
    zone: extranet
"""
    return write_town(folder, ("services:\n", services))


def test_tuning_parameters_are_read_as_text(tmp_path: Path) -> None:
    """Numbers and booleans need no quotes."""
    cloud = read(
        write_with_parameters(tmp_path, "{work_mem: 64MB, random_page_cost: 1.1, jit: false, temp_file_limit: -1}")
    ).cloud

    assert cloud is not None
    assert list(cloud.services["db"].parameters.values()) == ["64MB", "1.1", "off", "-1"]


UNSAFE = [
    "fsync",
    "synchronous_commit",
    "synchronous_standby_names",
    "full_page_writes",
    "wal_level",
    "wal_log_hints",
    "wal_keep_size",
    "archive_command",
    "archive_library",
    "restore_command",
    "primary_conninfo",
    "recovery_min_apply_delay",
    "ssl",
    "ssl_passphrase_command",
    "max_connections",
    "max_wal_senders",
    "session_preload_libraries",
    "jit_provider",
    "log_statement",
    "include",
    "data_directory",
    "hba_file",
    "password_encryption",
    "listen_addresses",
    "autovacuum",
    "statement_timeout",
    "default_transaction_read_only",
    "work_men",
]


@pytest.mark.parametrize(
    ("name", "value", "rule"),
    [
        *((name, "1", "T372") for name in UNSAFE),
        ("shared_preload_libraries", "/tmp/own.so", "T373"),
        ("max_locks_per_transaction", "many", "T373"),
        ("max_worker_processes", "1", "T373"),
        ("log_connections", "off", "T373"),
        *(("work_mem", value, "T") for value in ("1'", "{{ 7 }}", "$(id)", "1 fsync=off", "", ["1"], None)),
        ("work_mem", "4MB\n", "T"),
        ("FSYNC", "1", "T1"),
        ("work_mem=1", "1", "T1"),
    ],
)
def test_unsafe_parameter_is_refused_at_its_line(tmp_path: Path, name: str, value: object, rule: str) -> None:
    """The topology does not load, so no command can deploy it."""
    reading = read(write_with_parameters(tmp_path, json.dumps({name: value})))

    assert reading.cloud is None
    assert [(finding.id[: len(rule)], finding.place.line) for finding in reading.findings] == [(rule, PARAMETERS_LINE)]
