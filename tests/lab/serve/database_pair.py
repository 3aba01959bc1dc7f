"""The two database hosts at the active sites of a deployed city, for tests that break them."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from govcloud.polling import poll
from lab.injector import LabInjector
from tests.lab.serve.deployed_city import DeployedCity

PSQL = ("runuser", "-u", "postgres", "--", "psql", "-qAtX", "-vON_ERROR_STOP=1", "-c")
COPIES = "/var/lib/postgresql/diverged/timeline-*"
ETCD_HOST, DR_HOST = "quorum-away-1", "records-away-1"
WAIT_S = 90.0


class DatabasePair:
    """`primary` and `standby` are the hosts that had these roles at first."""

    def __init__(self, city: DeployedCity) -> None:
        self.city, self.injector = city, LabInjector(city.cloud, city.layout)
        sync = json.loads(self.read_key("sync"))
        self.primary, self.standby = sync["leader"], sync["sync_standby"]
        assert self.standby

    def run(self, host: str, script: str) -> str:
        return self.injector.enter(host, ("sh", "-ec", script), WAIT_S).strip()

    def query(self, host: str, statement: str) -> str:
        return self.injector.enter(host, ("env", "-C", "/", *PSQL, statement), WAIT_S).strip()

    def list_rows(self, host: str) -> list[str]:
        return self.query(host, "SELECT name FROM marks ORDER BY 1").split()

    def read_key(self, name: str) -> str:
        return self.run(ETCD_HOST, f"etcdctl get --print-value-only /service/records/{name}")

    def wait_for_leader(self, host: str) -> None:
        """Wait until `host` is the primary or, if it is empty, until the lease is vacant."""
        assert any(self.read_key("leader") == host for _ in poll(WAIT_S, 0.5))
        assert not host or any(self.query(host, "SELECT pg_is_in_recovery()") == "f" for _ in poll(WAIT_S, 0.5))

    def recover(self, option: str, code: int) -> dict[str, Any]:
        return self.city.govcloud.run("recover", self.city.path, option, "--json", expect=code, limit=600).document

    def miss_promotion(self) -> None:
        """Promote `standby`, let it and the DR replica get the row `newer`, crash it, and start `primary` again."""
        self.run(self.primary, "systemctl stop patroni")
        self.wait_for_leader(self.standby)
        self.query(self.standby, "INSERT INTO marks VALUES ('newer')")
        assert any("newer" in self.list_rows(DR_HOST) for _ in poll(WAIT_S, 0.5))
        self.injector.inject("power", "host", self.standby)
        self.run(self.primary, "systemctl start patroni")
        self.wait_for_leader("")

    def list_saved_rows(self, host: str) -> list[str]:
        """Wait until a host has a saved copy of its data, and return its rows."""
        for _ in poll(2 * WAIT_S, 1.0):
            if copy := self.run(host, f"ls -dt {COPIES} 2>/dev/null | head -1"):
                return self.run(host, f"runuser -u postgres -- {copy}/query -Atc 'TABLE marks ORDER BY 1'").split()
        return []


@contextmanager
def open_database_pair(city: DeployedCity) -> Iterator[DatabasePair]:
    """Yield the pair with the row `older`. Afterwards, `recover` must make the city healthy with that row intact."""
    pair = DatabasePair(city)
    pair.query(pair.primary, "DROP TABLE IF EXISTS marks; CREATE TABLE marks AS SELECT 'older' AS name")
    try:
        yield pair
    finally:
        for fault in pair.injector.in_force():
            pair.injector.heal(*fault)
        pair.recover("--yes", 0)
        for host in (pair.primary, pair.standby, DR_HOST):
            pair.run(host, f"rm -rf {COPIES}")
    leader = pair.read_key("leader")
    assert "older" in pair.list_rows(leader)
    pair.query(leader, "DROP TABLE marks")
