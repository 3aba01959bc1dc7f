"""Containers without TLS log in to a real member, which requires it, through the gateway."""

from collections.abc import Iterator

import pymysql
import pytest

from playbooks.host.applications.containers import gateway
from playbooks.host.applications.settings import CA_FILE, Need
from playbooks.host.mysql.settings import PORT
from tests.playbooks.host.applications.containers.gateways import run_gateway
from tests.playbooks.host.mysql.mysql_host import NEIGHBOUR, SHOP, MysqlHost

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

PASSWORD = f"secret-of-{SHOP}"


@pytest.fixture
def port(mysql: MysqlHost, monkeypatch: pytest.MonkeyPatch) -> Iterator[int]:
    """The server has cached no login, as after a failover."""
    monkeypatch.setattr(gateway, "LOOPBACK", mysql.host.address)
    mysql.query_as_root("FLUSH LOCAL PRIVILEGES")
    with run_gateway(Need("db", "database", PORT, engine="mysql"), PASSWORD, mysql.host.locate_file(CA_FILE)) as port:
        yield port


def read_cipher(port: int, user: str = SHOP, password: str = PASSWORD, **options: object) -> str:
    login = {"host": "127.0.0.1", "port": port, "user": user, "password": password, "ssl_disabled": True}
    with pymysql.connect(**login | options) as session, session.cursor() as cursor:
        cursor.execute("SHOW SESSION STATUS LIKE 'Ssl_cipher'")
        return cursor.fetchone()[1]


def test_first_and_cached_logins_are_encrypted(port: int) -> None:
    assert read_cipher(port)
    assert read_cipher(port)


def test_a_client_with_tls_passes_through(port: int) -> None:
    assert read_cipher(port, ssl_disabled=False, ssl={"check_hostname": False})


@pytest.mark.parametrize(("user", "password"), [(SHOP, "wrong"), (SHOP, ""), (NEIGHBOUR, PASSWORD)])
def test_the_gateway_s_password_lets_nobody_else_in(port: int, user: str, password: str) -> None:
    for _ in ("before a login is cached", "afterwards"):
        with pytest.raises(pymysql.OperationalError, match="Access denied"):
            read_cipher(port, user, password)
        assert read_cipher(port)
