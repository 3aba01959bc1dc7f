"""A real server that has lost all its data admits no application until its backups are restored."""

import pymysql
import pytest

from playbooks.host.mysql.settings import ToolFailed
from tests.playbooks.host.mysql.mysql_host import NEIGHBOUR, SHOP, MysqlHost

pytestmark = [pytest.mark.slow, pytest.mark.extended, pytest.mark.timeout(900)]

ACCOUNTS = (SHOP, NEIGHBOUR)
WITHOUT_STORE = """
own.backup["servers"].clear()
try:
    restore.require_no_lost_history(own)
except settings.ToolFailed as error:
    print(error.detail)
"""
# Snapshots of an earlier group, which shares no transaction with this server.
STORE_EARLIER_LOGS = """
(settings.WORK / "earlier").touch()
earlier = "00000000-0000-0000-0000-000000000001:1-9"
backup.Repository(own).store(settings.WORK, ["earlier"], backup.LOGS, 1.0, "", earlier, 0)
"""


def drop_data(mysql: MysqlHost) -> None:
    names = (*ACCOUNTS, "govcloud_probe")
    mysql.query_as_root(*(f"DROP {kind} {name}" for kind in ("DATABASE", "USER") for name in names))


def assert_closed(mysql: MysqlHost) -> None:
    """For an unknown account, MySQL pretends a random login method. It gives 1524 if that one is not loaded."""
    for account in ACCOUNTS:
        with pytest.raises(pymysql.OperationalError, match=r"1045|1524.*mysql_native_password"):
            mysql.query(account, "SELECT 1")


def test_an_empty_service_opens_only_without_backups_or_after_its_rebuild(mysql: MysqlHost) -> None:
    """The first check is the control: the service's own backups are no lost history."""
    drop_data(mysql)
    mysql.run_action("accounts", if_empty="skip")
    assert_closed(mysql)
    assert b"cannot be listed" in mysql.run_python(WITHOUT_STORE)
    assert mysql.run_action("accounts", if_empty="check")
    view = "CREATE VIEW all_notes AS SELECT id FROM notes"
    mysql.query(SHOP, "CREATE TABLE notes (id int PRIMARY KEY)", "INSERT INTO notes VALUES (7)", view)
    at = float(mysql.query_as_root("SELECT UNIX_TIMESTAMP(NOW(6))")[0][0])
    assert mysql.run_action("backup")
    mysql.run_python(STORE_EARLIER_LOGS)
    drop_data(mysql)

    with pytest.raises(ToolFailed, match=r"it has backups\. Run `govcloud restore --rebuild`"):
        mysql.run_action("accounts", if_empty="check")
    assert not mysql.run_action("backup")
    mysql.run_action("compare", at=at, databases=list(ACCOUNTS))
    mysql.run_action("put-back", database=SHOP)
    assert_closed(mysql)
    assert mysql.run_action("accounts")

    assert mysql.query(SHOP, "SELECT id FROM all_notes") == [(7,)]
    assert not mysql.run_action("accounts", if_empty="check")
