"""The MySQL member that the tests of a module share."""

from collections.abc import Iterator

import pytest

from tests.playbooks.host.mysql.mysql_host import MysqlHost, run_mysql_host


@pytest.fixture(scope="module")
def mysql_host() -> Iterator[MysqlHost]:
    """Its scope must not be wider, because other modules' tests would then run in its private network."""
    with run_mysql_host() as running:
        yield running


@pytest.fixture
def mysql(mysql_host: MysqlHost) -> MysqlHost:
    """The member, with empty databases."""
    mysql_host.reset_databases()
    return mysql_host
