"""A collation and a time zone that a need declares after its database was deployed, on a lab city.

GOVCLOUD_TEST_TOPOLOGY has the same meaning as in test_applications.py. The test removes the application that it adds.
"""

import secrets

import pytest

from govcloud.polling import wait_until
from tests.lab.application_city import ApplicationCity

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

CREATE = """CREATE TABLE people AS SELECT name, name COLLATE "zh_CN.utf8" AS named
    FROM string_to_table('张三 陈一 李四', ' ') AS name"""
READ = "SELECT string_agg(name, ' ' ORDER BY name) || ' ' || current_setting('TimeZone') FROM people"
EXPECTED = "陈一 李四 张三 Asia/Urumqi"


def test_every_replica_and_backup_host_opens_a_database_with_a_chinese_locale(
    application_city: ApplicationCity,
) -> None:
    """The locale is installed while the servers run. A database with a table then keeps its collation."""
    city, key = application_city, f"names{secrets.token_hex(2)}"
    name, need = f"petitions_{key}_db", {"database": "records", "connections": 3, "size_gb": 1}
    with city.restore_afterwards(city.path, "--retire-data", name):

        def declare(**options: str) -> None:
            with city.edit_applications("petitions") as applications:
                applications[key] = {"template": "external", "tier": "important", "needs": {"db": need | options}}

        declare()
        city.deploy()
        declare(collation="zh_CN.UTF-8", time_zone="Asia/Urumqi")
        city.run("bundle")
        city.deploy()
        with city.connect(city.read_values(f"petitions-{key}")[0]) as session:
            session.execute(CREATE)
        at = city.query_primary("postgres", "SELECT now()")

        written = city.query_primary("postgres", "SELECT pg_current_wal_lsn()")
        has_table = f"SELECT coalesce(pg_last_wal_replay_lsn() >= '{written}' OR NOT pg_is_in_recovery(), true)"
        for host in (one.name for one in city.read_fleet().hosts if one.service == "records"):
            assert wait_until(lambda host=host: city.query(host, "postgres", has_table) == "t", 60, 1)
            assert city.query(host, name, READ) == EXPECTED
        (copy,) = city.run("restore", "--service", "records", "--database", name, "--at", at, "--json").document[
            "copies"
        ]
        assert [table["restored_rows"] for table in copy["tables"] if "people" in table["table"]] == [3]

        declare(collation="icu:zh-CN", time_zone="Asia/Urumqi")
        assert city.deploy(expect=None).code != 0
        assert city.query_primary(name, READ) == EXPECTED
