"""Each site is replaced by docs/runbooks/replace-site.md while clients write: two are lost, and one is retired.

The clients and the comparisons use none of govcloud's code. GOVCLOUD_TEST_TOPOLOGY names a running lab that was
deployed after `add_applications`.
"""

import itertools
import json
import os
import re
import secrets
import shutil
import signal
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from subprocess import SubprocessError
from threading import Event, Thread

import psycopg
import pymysql
import pytest

from govcloud.errors import GovcloudError
from govcloud.polling import wait_until
from tests.lab import census, mysql_city
from tests.lab.application_city import ApplicationCity
from tests.lab.command import RunningCommand
from tests.lab.disaster import SqlClient
from tests.lab.serve.deployed_city import DeployedCity, deployed
from topology.load import load_cloud

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

DR, TICKER = "away", "petitions-ticker"
KINDS = {"postgresql": ("postgresql", "objects", "files"), "mysql": ("mysql", "cache")}
"""The kinds of data in each engine's lab. The hosts for all of them at once would saturate two cores."""
FAILURES = (psycopg.Error, pymysql.Error, SubprocessError, GovcloudError, OSError)
MAX_PAUSE_S = 90
"""This only detects an outage that lasts until a replica has been copied."""


def add_applications(city: DeployedCity, engine: str) -> None:
    """Give every kind of data a user, and the site that will be lost the only repository. Hosts run Debian 13."""
    shutil.copytree(Path(__file__).with_name("ticker") / "files", city.folder / "ticker")
    with city.edit() as data:
        data["images"] = {"debian-13": {"file": "images/debian-13.yaml", "release": "trixie"}}
        data["default_image"] = "debian-13"
        services, applications = data["services"], data["departments"]["petitions"]["applications"]
        services["packages"]["placement"] = {"north": 1}
        program = {"files": "ticker", "units": ["ticker.service"]}
        ticker = {"template": "web", "tier": "important", "port": 8000, "program": program, "probe": {"ready": "/"}}
        applications["ticker"] = ticker
        if engine == "mysql":
            del services["records"], services["quorum"], data["drills"]
            services["monitor"] = {"kind": "monitoring", "department": "operator", "placement": {DR: 1}}
            ticker["needs"] = {"sessions": {"cache": "caches", "memory_mb": 32}}
            shutil.rmtree(city.folder / "ticker/opt")  # the migration needs PostgreSQL
            return
        del services["content"], services["caches"]
        applications["archive"]["needs"] = {"db": {"database": "records"}, "docs": {"bucket": "files", "size_gb": 1}}
        ticker["needs"] = {
            "db": {"database": "records", "connections": 5},
            "shared": {"folder": "/srv/ticker", "store": "files", "size_gb": 1},
        }
        program["hooks"] = {"migrate": {"command": ["/usr/bin/python3", "/opt/ticker/migrate.py"]}}
        ticker["probe"] |= {
            "write": [{"sql": "INSERT INTO marks VALUES ({mark})"}],
            "read": [{"sql": "SELECT mark FROM marks WHERE mark = {mark}", "contains": "{mark}"}],
        }


@pytest.fixture(scope="module", params=KINDS)
def lab(request: pytest.FixtureRequest) -> Iterator[DeployedCity]:
    if topology := os.environ.get("GOVCLOUD_TEST_TOPOLOGY"):
        if request.param not in {service.kind for service in load_cloud(Path(topology)).services.values()}:
            pytest.skip(f"the running lab has no {request.param} service")
        yield DeployedCity(Path(topology).parent)
        return
    with (
        tempfile.TemporaryDirectory(prefix="govcloud-sites-", dir="/var/tmp") as name,
        deployed(
            DeployedCity(Path(name), mysql_city.TOPOLOGY), partial(add_applications, engine=request.param)
        ) as made,
    ):
        yield made


def find_engine(city: ApplicationCity) -> str:
    (engine,) = KINDS.keys() & {service.kind for service in load_cloud(city.path).services.values()}
    return engine


def open_city(lab: DeployedCity) -> ApplicationCity:
    """The injector knows the sites that the topology has now."""
    return ApplicationCity(lab.path, lab.govcloud.environ, lab.folder)


def rename_site(lab: DeployedCity, old: str, new: str) -> None:
    lab.path.write_text(re.sub(rf"\b{old}\b", new, lab.path.read_text(encoding="utf-8")), encoding="utf-8")


def ask_cache(city: ApplicationCity, site: str, *commands: str) -> list[str]:
    return city.run_on(f"{TICKER}-{site}-1", "python3", "-c", mysql_city.CACHE_CLIENT, *commands).splitlines()


@dataclass
class Writers:
    """The time at which each key was acknowledged, by kind of data."""

    acknowledged: dict[str, dict[str, float]] = field(default_factory=dict)

    def wait_for_writes(self) -> None:
        since = time.monotonic()

        def list_idle() -> list[str]:
            return [kind for kind, keys in self.acknowledged.items() if max([0, *list(keys.values())]) < since]

        assert wait_until(lambda: not list_idle(), 2 * MAX_PAUSE_S, 1.0), list_idle()

    def measure_pauses(self, since: float) -> dict[str, float]:
        times = {
            kind: [since, *(at for at in list(keys.values()) if at > since)] for kind, keys in self.acknowledged.items()
        }
        return {kind: round(max(b - a for a, b in itertools.pairwise(one)), 1) for kind, one in times.items()}


@contextmanager
def keep_writing(city: ApplicationCity, site: str) -> Iterator[Writers]:
    """Write each kind of data through the proxies of a site that stays."""
    (values,) = city.read_values(mysql_city.ARCHIVE)
    local = {host.address for host in city.read_fleet().hosts if host.site == site}
    engine = find_engine(city)
    for key in values.keys() & {"docs", "db"}:
        values[key]["addresses"] = [one for one in values[key]["addresses"] if one in local]

    def run_postgresql(statement: str) -> bool:
        options = {"hostaddr": values["db"]["addresses"][0], "connect_timeout": 3, "sslrootcert": str(city.ca_file)}
        with psycopg.connect(values["db"]["url"], **options, autocommit=True) as connection:
            return bool(connection.execute(statement))

    def run_mysql(statement: str) -> bool:
        with closing(mysql_city.connect(city, values["db"], values["db"]["addresses"][0], 3)) as connection:
            return connection.query(statement) >= 0

    writes: dict[str, Callable[[str], bool]] = {
        "postgresql": lambda key: run_postgresql(f"INSERT INTO keys_written VALUES ('{key}')"),
        "mysql": lambda key: run_mysql(f"INSERT INTO keys_written VALUES ('{key}')"),
        "objects": lambda key: city.send_s3_request(values, key, "-m", "5", "-XPUT", "-d", key)[1] == "200",
        "files": lambda key: not city.run_on(f"{TICKER}-{site}-1", *WRITE_FILE, key),
        "cache": lambda key: ask_cache(city, site, f"SET {key} 1") == ["+OK"],
    }
    run = run_mysql if engine == "mysql" else run_postgresql
    run("CREATE TABLE IF NOT EXISTS keys_written (id char(16) PRIMARY KEY)")
    writers, stop = Writers({kind: {} for kind in KINDS[engine]}), Event()

    def repeat(kind: str) -> None:
        while not stop.wait(0.5 if kind.endswith("sql") else 4.0):
            with suppress(*FAILURES):
                if writes[kind](key := secrets.token_hex(8)):
                    writers.acknowledged[kind][key] = time.monotonic()

    threads = [Thread(target=repeat, args=(kind,)) for kind in KINDS[engine]]
    for thread in threads:
        thread.start()
    try:
        writers.wait_for_writes()
        yield writers
    finally:
        stop.set()
        for thread in threads:
            thread.join()


AS_PROGRAM = ("runuser", "-u", "application", "--")
WRITE_FILE = (*AS_PROGRAM, "sh", "-c", 'printf %s "$0" | dd status=none conv=fsync of="/srv/ticker/$0"')


def assert_site_has_all(city: ApplicationCity, site: str, writers: Writers) -> None:
    """Read the rows from the site's own servers, and the objects and files from its object server's disk."""
    database = city.read_values(mysql_city.ARCHIVE)[0]
    mysql = SqlClient(city.injector, "mysql", "content")
    readers = {
        "postgresql": lambda: city.query(f"records-{site}-1", database["db"]["name"], "TABLE keys_written"),
        "mysql": lambda: mysql.query(site, f"TABLE {database['db']['name']}.keys_written"),
        "objects": lambda: city.run_on(f"files-{site}-1", "sh", "-c", PRINT_OBJECTS),
    }
    readers["files"] = readers["objects"]
    for kind in writers.acknowledged.keys() - {"cache"}:  # a cache may lose its last writes
        wanted, read = writers.acknowledged[kind].keys(), readers[kind]
        assert wait_until(lambda wanted=wanted, read=read: wanted <= set(read().split()), 120, 5.0), kind
        print(f"{site} has all {len(wanted)} acknowledged writes of {kind}")


PRINT_OBJECTS = "grep -rahxE '[0-9a-f]{16}' --include='*.data' /var/lib/pgbackrest/objects"


def assert_site_takes_over(city: ApplicationCity, site: str, other: str) -> None:
    """The successor passes a drill as the lost site, and then serves everything when the other site loses power."""
    without_probe = ("--exclude-application", TICKER) if find_engine(city) == "mysql" else ()
    city.run_drill("site-network-loss", "--site", site, *without_probe)
    city.wait_until_healthy()
    with keep_writing(city, site) as writers:
        city.run("lab power off", "--site", other)
        time.sleep(15)  # until the lost site's last acknowledgements cannot arrive any more
        writers.wait_for_writes()
    assert_site_has_all(city, site, writers)


def kill_deployment(city: ApplicationCity, old: str, new: str) -> None:
    """Kill it once the new etcd member or cache has started, and before the database has its new server."""
    host, unit = (
        (f"caches-{new}-1", "govcloud-redis-agent") if find_engine(city) == "mysql" else (f"quorum-{new}-1", "etcd")
    )
    killed = RunningCommand(("deploy", str(city.path), "--yes", "--no-patch", "--retire-site", old), city.environ)
    assert wait_until(lambda: has_started(city, host, unit) or killed.process.poll(), 1200, 2.0)
    assert killed.signal(signal.SIGKILL), killed.wait().text
    killed.wait()


@pytest.mark.first
def test_a_lost_site_is_replaced(lab: DeployedCity) -> None:
    """It had the primaries."""
    open_city(lab).run("switchover", "--to", "north", "--yes", expect=None)
    replace_lost_site(lab, "north", "harbour", DR)
    city = open_city(lab)
    assert_site_takes_over(city, "harbour", "south")
    city.run("lab power on", "--site", "south")
    city.run("recover", "--yes")


@pytest.mark.last
def test_a_lost_dr_site_is_replaced(lab: DeployedCity) -> None:
    """In MySQL's lab, it had the only monitoring server."""
    replace_lost_site(lab, DR, "inland", "harbour")


def replace_lost_site(lab: DeployedCity, old: str, new: str, client_site: str) -> None:
    city = open_city(lab)
    city.wait_until_healthy()
    with keep_writing(city, client_site) as writers:
        city.run("lab power off", "--site", old)
        time.sleep(15)
        writers.wait_for_writes()
        began, cached = time.monotonic(), secrets.token_hex(8)
        has_cache = "cache" in writers.acknowledged
        assert not has_cache or ask_cache(city, client_site, f"SET {cached} 1") == ["+OK"]

        rename_site(lab, old, new)
        city.run("lab up")
        city = open_city(lab)
        assert f"--retire-site {old}" in city.deploy(expect=4).err
        kill_deployment(city, old, new)
        city.deploy("--retire-site", old)
        city.wait_until_healthy()
        writers.wait_for_writes()

    pauses = writers.measure_pauses(began)
    print(f"replaced in {time.monotonic() - began:.0f} s; longest pauses {pauses}")
    assert_site_has_all(city, new, writers)
    assert not has_cache or ask_cache(city, client_site, f"EXISTS {cached}") == [":1"]
    assert max(pauses.values()) < MAX_PAUSE_S
    assert city.run("plan", "--json").document["destroys"] == []


def has_started(city: ApplicationCity, host: str, unit: str) -> bool:
    with suppress(GovcloudError):
        return city.run_on(host, "systemctl", "is-active", unit) == "active"
    return False


def test_a_retired_site_is_replaced(lab: DeployedCity) -> None:
    """The old site keeps running while its successor is built, and its stopped servers are not deleted."""
    city = open_city(lab)
    (other,) = {one.name for one in city.sites} - {"south", DR}
    city.wait_until_healthy()
    with keep_writing(city, DR) as writers, census.connect("twocity-south", lab.folder / "clouds.yaml") as old:
        began = time.monotonic()
        city.run("switchover", "--to", other, "--yes", expect=None)
        earlier = lab.path.read_text(encoding="utf-8")
        with lab.edit() as data:
            data["sites"]["hill"] = data["sites"]["south"] | {"openstack": "twocity-hill"}
            links = [json.loads(json.dumps(one).replace('"south"', '"hill"')) for one in data["links"]]
            data["links"] += [one for one in links if "hill" in one["between"]]
        city.run("lab up")  # the lab would unplug a site that the topology lacks
        lab.path.write_text(earlier, encoding="utf-8")
        rename_site(lab, "south", "hill")
        city.deploy("--site", "hill", "--until", "build")
        refused = city.deploy("--retire-site", "south", "--json", expect=4)
        assert "retire-site-in-use" in refused.out

        servers = list(old.compute.servers(all_projects=True))
        for server in servers:
            old.compute.stop_server(server)
        for server in servers:
            old.compute.wait_for_server(server, "SHUTOFF", wait=300)
        time.sleep(60)
        city = open_city(lab)
        city.deploy("--retire-site", "south")
        city.wait_until_healthy()
        writers.wait_for_writes()

        pauses = writers.measure_pauses(began)
        print(f"replaced in {time.monotonic() - began:.0f} s; longest pauses {pauses}")
        assert max(pauses.values()) < MAX_PAUSE_S
        assert {one.id for one in old.compute.servers(all_projects=True)} == {one.id for one in servers}
    assert_site_has_all(city, "hill", writers)
