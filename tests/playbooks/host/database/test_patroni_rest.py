"""Patroni's real REST server on loopback, with the settings of the role patroni."""

import socket
import ssl
import time
from datetime import UTC, datetime
from pathlib import Path

import yaml
from patroni.api import RestApiServer

import playbooks
from inventories.certificates import create_ca, issue_certificate
from playbooks.host.database.patroni_rest import READ_TIMEOUT_S
from tests.ports import free_port


def test_server_waits_for_a_slow_handshake_as_long_as_its_clients(tmp_path: Path) -> None:
    ca = create_ca("test", now := datetime.now(UTC))
    pair, file, port = issue_certificate(ca, "db", ["127.0.0.1"], now), tmp_path / "host.pem", free_port()
    file.write_text(pair.certificate + pair.key)
    template = (Path(playbooks.__file__).with_name("roles") / "patroni/templates/patroni.yml.j2").read_text()
    settings = yaml.safe_load(template[template.index("\nrestapi:") : template.index("  authentication:")])["restapi"]
    settings |= dict.fromkeys(("listen", "connect_address"), f"127.0.0.1:{port}")
    settings |= dict.fromkeys(("certfile", "keyfile", "cafile"), str(file))
    server = RestApiServer(None, settings)
    server.start()
    try:
        with socket.create_connection(("127.0.0.1", port), 30) as connection:
            time.sleep(READ_TIMEOUT_S)
            context = ssl.create_default_context(cadata=ca.certificate)
            with context.wrap_socket(connection, server_hostname="127.0.0.1") as secured:
                assert secured.version()
    finally:
        server.shutdown()
        server.server_close()
