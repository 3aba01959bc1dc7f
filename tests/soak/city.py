"""A deployed lab city as the soak test and the benchmarks use it: its hosts, its database and its command line."""

import os
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from govcloud.home import get_state_directory
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from inventories.components import Component
from inventories.fleet import Fleet, Host
from inventories.operator_credentials import issue_operator_credentials
from lab import power
from lab.injector import LabInjector
from lab.layout import resolve_layout
from tests.inventories.recorded import open_inventory
from tests.lab.command import CommandResult, RunningCommand
from tests.lab.serve.deployed_city import DeployedCity, deployed
from tests.soak.endpoints import Endpoint
from topology.load import load_cloud

TOPOLOGY = Path(__file__).parent / "city.yaml"
POSTGRESQL_PORT = 5432


class LabCity:
    """A running lab city. The load goes to the database of its first application, as that application's user."""

    DEFAULT_TOPOLOGY = TOPOLOGY

    def __init__(self, path: Path, environ: Mapping[str, str], scratch: Path) -> None:
        self.path, self.environ = path, dict(environ)
        self.cloud = load_cloud(path)
        self.place = resolve_layout(self.cloud.name, environ)
        self.injector = LabInjector(self.cloud, self.place)
        self.fleet = Fleet.from_variables(open_inventory(path, environ, lambda _: None).inventory.variables)
        found = issue_operator_credentials(get_state_directory(self.cloud.name, environ), environ, lambda _: None)
        assert found is not None, f"{path} is not deployed: run `govcloud deploy` or check GOVCLOUD_HOME"
        self._keys = ProbeCredentials.from_operator_keys(found)
        self.web = ProbeClient(self._keys, 3.0)
        self._ca_file = scratch / "ca.crt"
        self._ca_file.write_text(self._keys.ca_certificate)
        self._find_database()

    def _find_database(self) -> None:
        self._app = self.fleet.running(Component.APP)[0]._variables
        self.database = str(self._app["app_database"])
        self.scope = next(
            host.service
            for host in self.fleet.running(Component.PATRONI)
            if any(one["name"] == self.database for one in host._variables["patroni_databases"])
        )

    @property
    def database_hosts(self) -> tuple[Host, ...]:
        """The hosts of the database at all sites, the DR site included."""
        return tuple(host for host in self.fleet.running(Component.PATRONI) if host.service == self.scope)

    @property
    def etcd_hosts(self) -> tuple[Host, ...]:
        """The etcd members that hold the lease of the active sites' cluster."""
        primary_candidate = next(host for host in self.database_hosts if host.active)
        return tuple(self.find_host(member["name"]) for member in primary_candidate._variables["patroni_etcd"])

    @property
    def backup_hosts(self) -> tuple[str, ...]:
        """The repositories of the active sites' cluster. The first one starts its backups without a delay."""
        member = next(host for host in self.database_hosts if host.active)
        return tuple(repository["name"] for repository in member._variables.get("backup_repositories", ()))

    @property
    def proxies(self) -> tuple[Endpoint, ...]:
        """The write ports of the proxies at the active sites."""
        return tuple(
            self._build_endpoint(proxy["name"], proxy["address"], proxy["port"])
            for proxy in self._app["app_entrances"]
            if self.find_host(proxy["name"]).active
        )

    @property
    def servers(self) -> tuple[Endpoint, ...]:
        """PostgreSQL's own port on every database host."""
        return tuple(self._build_endpoint(host.name, host.address, POSTGRESQL_PORT) for host in self.database_hosts)

    @property
    def other_tenant(self) -> Endpoint | None:
        """The login, through a proxy, of a department's application that shares the cluster with the load."""
        for one in self.database_hosts[0]._variables["patroni_databases"]:
            if "limits" in one:
                password = self._keys.passwords[one["secret_name"]]
                return replace(self.proxies[0], database=one["name"], user=one["owner"], password=password)
        return None

    def find_host(self, name_or_address: str) -> Host:
        return next(host for host in self.fleet.hosts if name_or_address in {host.name, host.address})

    def run_on(self, host: str, *argv: str, timeout_s: float = 120.0) -> str:
        """Run a command as root on a host, whatever is cut, and return its output. Raises OutsideFailed."""
        return self.injector.enter(host, argv, timeout_s)

    def run_sql_on(self, host: str, statement: str, timeout_s: float = 120.0) -> str:
        """Run SQL as the superuser on a database host and return the unaligned output. Raises OutsideFailed."""
        psql = ("runuser", "-u", "postgres", "--", "psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", self.database)
        return self.run_on(host, "env", "-C", "/", *psql, "-c", statement, timeout_s=timeout_s).strip()

    def has_unit(self, host: str, unit: str) -> bool:
        return self.run_on(host, "systemctl", "show", "--property=LoadState", "--value", unit).strip() == "loaded"

    def power_off_host(self, host: str) -> None:
        """Power off a host without noting a fault in the lab, because the product is expected to start it again."""
        power.power_off(self.cloud, self.place, power.PowerTargets(hosts=(host,)))

    def power_on_site(self, site: str) -> None:
        """Restore a site's power and leave its servers off, as Nova does."""
        targets = power.PowerTargets(sites=(site,))
        power.power_on(self.cloud, self.place, targets, lambda *_: None, start_servers=False)

    def run_govcloud(self, command: str, *options: str, timeout_s: float = 900.0) -> CommandResult:
        """Run a govcloud command on this city's topology."""
        return RunningCommand((*command.split(), str(self.path), *options), self.environ).wait(timeout_s)

    def _build_endpoint(self, name: str, address: str, port: int) -> Endpoint:
        user = str(self._app["app_database_user"])
        return Endpoint(name, address, int(port), self.database, user, self._keys.passwords[user], self._ca_file)


@contextmanager
def open_city(
    topology: Path | None, environ: Mapping[str, str] = os.environ, kind: type[LabCity] = LabCity
) -> Iterator[LabCity]:
    """Attach to the running lab city of a topology. Without one, raise a city and take it down afterwards."""
    # The lab mounts overlays below its folder, which /tmp often cannot hold.
    with tempfile.TemporaryDirectory(prefix="govcloud-soak-", dir="/var/tmp") as name:
        if topology:
            yield kind(topology.absolute(), environ, Path(name))
            return
        with deployed(DeployedCity(Path(name), kind.DEFAULT_TOPOLOGY)) as city:
            yield kind(city.path, city.govcloud.environ, Path(name))
