"""Asking the other members' agents, and entering a group."""

import socket
import threading
from types import SimpleNamespace

import pymysql
import pytest

from govcloud.polling import wait_until
from playbooks.host.mysql import member
from playbooks.host.mysql.server import Server
from tests.playbooks.host.local_hosts import wait_for


def test_a_malformed_answer_counts_as_no_answer(monkeypatch) -> None:
    """An exception would end the agent that asks."""
    bodies = {"a:8008": b'{"name": "a"}', "b:8008": b'{"name": ', "c:8008": None}
    monkeypatch.setattr(member, "fetch_status", lambda endpoint, *_: bodies[endpoint])

    assert list(member.ask_agents({name: name for name in "abc"})) == ["a"]


def test_only_a_server_that_hangs_while_entering_a_group_is_killed(monkeypatch, tmp_path) -> None:
    """A socket that never answers stands in for it. The first attempt succeeds, and its timer ends."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(member.applier, "RECORD", tmp_path / "record")
    with socket.create_server("mysql.sock", family=socket.AF_UNIX) as hung:
        calls = []
        monkeypatch.setattr(member, "systemctl", lambda verb, *_: (calls.append(verb), hung.close()))
        before = set(threading.enumerate())
        member._start_replication(SimpleNamespace(run=print), "group")
        assert wait_until(lambda: set(threading.enumerate()) <= before, 30, 0.01)
        monkeypatch.setattr(member, "START_TIMEOUT_S", 2)
        with pytest.raises(pymysql.OperationalError):
            member._start_replication(Server("mysql.sock"), "group")

    assert calls == ["kill"]


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_a_running_server_admits_the_declared_members_and_no_former_one(mysql) -> None:
    """The server is first put into the state in which a site's replacement finds it."""
    read = "SELECT @@group_replication_ip_allowlist, GROUP_CONCAT(host ORDER BY host) FROM mysql.user"
    read += " WHERE user = 'govcloud_recovery' AND repl_slave_priv = 'Y'"
    ((allowed, accounts),) = declared = mysql.query_as_root(read)
    own, _, new = allowed.split(",")
    assert new in accounts

    earlier = mysql.query_as_root(
        f"RENAME USER govcloud_recovery@'{new}' TO govcloud_recovery@'192.0.2.1'",
        f"SET GLOBAL group_replication_ip_allowlist = '{own},192.0.2.1'",
        read,
    )

    assert earlier != declared
    assert [mysql.run_action("admit") for _ in range(2)] == [True, False]
    wait_for(lambda: mysql.query_as_root(read) == declared)
