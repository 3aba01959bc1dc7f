"""The controller's connections to a real MySQL server."""

import socket
from contextlib import closing
from types import SimpleNamespace

import pytest

from health.probes.mysql import MysqlConnection, StatementFailed
from tests.dr_drills.pretence import AUTHORITY
from tests.playbooks.host.mysql.mysql_host import SHOP

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


def test_a_broken_connection_does_not_fail_the_next_one_that_its_thread_uses(mysql) -> None:
    """A drill's clients share their connections, and would otherwise report an outage that never ends."""
    login = SimpleNamespace(address=mysql.host.address, port=3306, database=SHOP, user=SHOP, secret_name=SHOP)
    keys = SimpleNamespace(ca_certificate=AUTHORITY.certificate, passwords_of=lambda name: [f"secret-of-{name}"])
    broken, intact = (MysqlConnection(login, keys, 60, writes=False) for _ in range(2))
    with closing(broken), closing(intact):
        socket.socket.shutdown(broken._connection._sock, socket.SHUT_WR)
        with pytest.raises(StatementFailed):
            broken.run("SELECT 1")

        assert intact.run("SELECT SLEEP(0.1)") == [(0,)]
