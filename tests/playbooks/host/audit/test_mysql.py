"""The audit agent beside a real MySQL member."""

import re
import signal
from collections.abc import Iterator

import pymysql
import pytest

from playbooks.host.mysql.settings import DATA
from tests.playbooks.host.audit.audited_host import (
    PASSWORD,
    ROW,
    list_records,
    read_journal,
    start_agent,
    start_journal,
    wait_for_record,
)
from tests.playbooks.host.local_hosts import wait_for
from tests.playbooks.host.mysql.mysql_host import MEMBER, NEIGHBOUR, SHOP, MysqlHost, derive_variables, run_mysql_host

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def mysql() -> Iterator[MysqlHost]:
    with run_mysql_host() as mysql:
        start_journal(mysql.host)
        start_agent(mysql.host, derive_variables(MEMBER))
        yield mysql


def test_statements_are_recorded_once_without_password_or_row(mysql: MysqlHost) -> None:
    """They run while the agent is dead, and across two logs. As a control, the logs have the row and the hash."""
    wait_for_record(mysql.host, event="login", user="root")
    mysql.host.stop_unit("govcloud-audit", signal.SIGKILL)
    mysql.query(
        SHOP,
        "SET timestamp = 1",
        f"CREATE TABLE people (id varchar(20) PRIMARY KEY DEFAULT \"{ROW}\") COMMENT '{ROW}' /* {ROW} */",
        f"INSERT INTO people VALUES ('{ROW}')",
    )
    mysql.query_as_root(
        "FLUSH BINARY LOGS",
        f"CREATE USER clerk IDENTIFIED BY '{PASSWORD}'",
        f"GRANT SELECT ON {SHOP}.people TO clerk",
    )
    mysql.host.start_unit("govcloud-audit")

    wait_for_record(mysql.host, event="privilege", detail=f"GRANT SELECT ON `{SHOP}`.`people` TO 'clerk'@'%'")
    (created,) = (one for one in list_records(mysql.host, event="schema", database=SHOP) if "people" in one["detail"])
    assert created["time"] > "2000"
    assert any(
        one["detail"].startswith("CREATE USER 'clerk'@'%'") for one in list_records(mysql.host, command="CREATE")
    )
    logs = b"".join(log.read_bytes() for log in mysql.host.locate_file(DATA).glob("binlog.0*")).decode("latin-1")
    assert ROW in logs
    assert "$A$005$" in logs
    assert not re.search(rf"{PASSWORD}|{ROW}|\$A\$", read_journal(mysql.host))


def test_statement_of_an_open_session_has_its_user(mysql: MysqlHost) -> None:
    with mysql.connect(SHOP) as connection:
        connection.cursor().execute("CREATE VIEW seen AS SELECT 1")
        assert "`seen`" in wait_for_record(mysql.host, event="schema", user=SHOP, database=SHOP)["detail"]


def test_logins_are_counted_and_refused_ones_are_not_among_them(mysql: MysqlHost) -> None:
    wait_for_record(mysql.host, event="login", user="root")
    for _ in range(5):
        mysql.connect(NEIGHBOUR).close()
    with pytest.raises(pymysql.OperationalError):
        mysql.connect(NEIGHBOUR, password="wrong")

    wait_for_record(mysql.host, event="login-failed", user=NEIGHBOUR, database=NEIGHBOUR)
    mysql.host.restart_unit("govcloud-audit")
    mysql.query_as_root("CREATE ROLE after_restart")
    wait_for(lambda: "after_restart" in read_journal(mysql.host))
    assert sum(one["count"] for one in list_records(mysql.host, event="login", user=NEIGHBOUR)) == 5
    assert len(list_records(mysql.host, event="login-failed", user=NEIGHBOUR)) == 1
