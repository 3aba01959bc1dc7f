"""Saving the transactions that the primary lacks. A script plays mysqlbinlog, with lines as 8.4.2 prints them."""

import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from playbooks.host.mysql import commit_time, diverged, member, metrics, server
from playbooks.host.mysql.group import MemberStatus
from playbooks.host.mysql.received_logs import ReceivedLogs
from playbooks.host.mysql.settings import ToolFailed
from tests.playbooks.host.mysql.test_group import NEW, OLD, build_offline, build_online

PRIMARY = build_online("away", "away", ["away"], f"{OLD}:1-10,{NEW}:1-2", NEW)
OPENING = (
    "CREATE USER IF NOT EXISTS 'govcloud_recovery'@'10.0.0.1' IDENTIFIED WITH 'caching_sha2_password'",
    "GRANT REPLICATION SLAVE, BACKUP_ADMIN, CONNECTION_ADMIN ON *.* TO 'govcloud_recovery'@'10.0.0.1'",
)
INSERT = "### INSERT INTO `shop`.`orders`"
SETTINGS = SimpleNamespace(members={"away": "10.0.0.3"}, backup={})


class FakeServer:
    def __init__(self):
        self.has_replaced_data = False

    def run(self, statement, *values):
        self.has_replaced_data |= statement.startswith("CLONE INSTANCE")
        if statement.startswith("CLONE LOCAL"):
            Path(values[0]).mkdir()


@pytest.fixture
def home(monkeypatch, tmp_path):
    for module, name, path in (
        (commit_time, "DATA", "data"),
        (diverged, "DATA", "data"),
        (diverged, "DIVERGED", "diverged"),
        (diverged, "DRAFT", "diverged/draft"),
        (diverged, "EARLIER_RECORDS", "saved.json"),
        (member, "WAS_RUNNING", "was-running"),
        (member, "ONCE_EXECUTED", "executed"),
        (metrics, "HOME", ""),
        (metrics, "METRICS_FOLDER", ""),
        (server, "PROGRAM", ""),
    ):
        monkeypatch.setattr(module, name, tmp_path / path)
    monkeypatch.setattr(shutil, "chown", lambda *_: None)
    monkeypatch.setattr(diverged, "run_program", lambda *_: b"")  # syncing a shared disk can take seconds
    for folder in ("data", "bin"):
        (tmp_path / folder).mkdir()
    (tmp_path / "data/orders.ibd").write_bytes(bytes(5000))
    (tmp_path / "bin/mysqlbinlog").write_text('#!/bin/sh\nshift 4; cat "$@"; ! grep -q DAMAGED "$@"\n')
    (tmp_path / "bin/mysqlbinlog").chmod(0o755)
    return tmp_path


def write_log(home, *statements, name="binlog.000001", since=100):
    lines = (f"# original_commit_timestamp={at}000000 (UTC)\n{one}\n" for at, one in enumerate(statements, since))
    (home / "data" / name).write_text("DELIMITER /*!*/;\n" + "# at 158\n" * 1000 + "".join(lines))


def copy_primary(last, executed=None, into=None):
    own = MemberStatus("north", transactions=f"{OLD}:1-{last}", executed=f"{OLD}:1-{executed or last}")
    member.copy_from(into := into or FakeServer(), SETTINGS, own, PRIMARY, ReceivedLogs())
    assert into.has_replaced_data
    return diverged.list_unreviewed()


def test_the_users_transactions_in_both_logs_are_saved_once(home) -> None:
    """The copy may be tried again. The file has no line for each event that was left out."""
    write_log(home, *OPENING, INSERT)
    write_log(home, INSERT, INSERT, name="relay-group_replication_applier.000001", since=200)
    (saved,) = copy_primary(15, executed=13)
    keys = ("gtids", "transactions", "is_exact", "first_commit_at", "last_commit_at")
    assert [saved[key] for key in keys] == [f"{OLD}:11-15", 3, True, 102, 201]
    text = Path(saved["path"]).read_text()
    assert (text.count(INSERT), text.count("# at")) == (3, 2)
    assert copy_primary(15, executed=13) == [saved]


def test_the_group_s_own_transactions_leave_nothing_to_review(home) -> None:
    """A group that served nobody has only these."""
    write_log(home, *OPENING)
    assert copy_primary(12) == []


def test_a_full_copy_is_saved_if_the_logs_lack_a_transaction(home) -> None:
    """Logs expire after three days."""
    write_log(home, INSERT)
    (saved,) = copy_primary(14)
    assert (saved["transactions"], saved["is_exact"]) == (4, False)
    assert Path(saved["path"]).with_suffix(".data").is_dir()


@pytest.mark.parametrize(("statement", "free"), [("DAMAGED", 10**9), (INSERT, 4999)])
def test_the_data_stays_if_saving_fails_and_the_attempt_leaves_no_file(home, monkeypatch, statement, free) -> None:
    """Repeated attempts would fill the volume."""
    write_log(home, statement)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=free))
    with pytest.raises(ToolFailed):
        copy_primary(14, into=(refusing := FakeServer()))
    assert not refusing.has_replaced_data
    assert list((home / "diverged").iterdir()) == []


def test_a_kill_before_the_file_has_its_name_does_not_count_as_saved(home) -> None:
    """The record is written first, so it alone proves nothing."""
    write_log(home, INSERT)
    (saved,) = copy_primary(11)
    (home / "diverged/draft").mkdir()
    Path(saved["path"]).rename(home / "diverged/draft/sql")
    assert diverged.list_unreviewed() == []
    (saved,) = copy_primary(11)
    assert INSERT in Path(saved["path"]).read_text()


def test_a_saved_file_is_published_until_it_is_reviewed(home) -> None:
    """The space that a full copy needs leaves out the logs."""

    def read_metrics():
        metrics.write_metrics(build_offline("north", saved=diverged.list_unreviewed()), SETTINGS, {})
        return dict(line.split() for line in (home / "govcloud_mysql.prom").read_text().splitlines())

    write_log(home, INSERT, INSERT)
    path = copy_primary(12)[0]["path"]
    name, before = f'govcloud_diverged_transactions{{path="{path}"}}', read_metrics()
    assert (before[name], before["govcloud_diverged_space_needed_bytes"]) == ("2", "5000")
    Path(f"{path}.reviewed").touch()
    assert name not in read_metrics()
