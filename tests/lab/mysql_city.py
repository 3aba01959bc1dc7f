"""A lab city with MySQL and WordPress, and a client that checks acknowledged writes with none of govcloud's code."""

import itertools
import json
import secrets
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from threading import Event, Thread
from typing import Any

import pymysql

from govcloud.errors import GovcloudError
from govcloud.polling import wait_until
from lab.hosts import cgroups
from lab.hosts.lookup import find_machine
from tests.lab.application_city import ApplicationCity
from tests.lab.command import Govcloud
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.on_call import OnCallOperator
from tests.soak.mysql import prepare_sysbench
from tests.soak.mysql_city import MysqlCity, Sysbench

TOPOLOGY = Path(__file__).parent / "mysql_city.yaml"
SERVICE, WORDPRESS, WIKI, ARCHIVE = "content", "petitions-site", "petitions-wiki", "petitions-archive"
SITES = ("north", "south", "away")
CACHE_CLIENT = """
import json, socket, sys
settings = json.load(open("/etc/govcloud/application/active.json"))
port = next(need["port"] for need in settings["needs"] if need["kind"] == "cache")
try:
    stream = socket.create_connection(("127.0.0.1", port), 0.5).makefile("rw", newline="")
    for number, command in enumerate((f"AUTH {settings['secrets']['sessions']}", *sys.argv[1:])):
        print(command, file=stream, flush=True)
        answer = stream.readline().strip()
        number and print(answer)
except OSError:
    pass
"""
HANG_THREADS = """
import ctypes, os, sys
SEIZE, INTERRUPT, ALL = 0x4206, 0x4207, 0x40000000
for thread in sys.argv[1:]:
    assert [ctypes.CDLL(None).ptrace(request, int(thread), None, None) for request in (SEIZE, INTERRUPT)] == [0, 0]
while os.WIFSTOPPED(os.waitpid(-1, ALL)[1]):
    pass
"""


def name_member(site: str) -> str:
    return f"{SERVICE}-{site}-1"


def read_members(city: ApplicationCity) -> dict[str, dict[str, Any]]:
    """Return the status of each member whose host runs, by site."""
    found = {}
    for site in SITES:
        with suppress(GovcloudError, KeyError):
            answer = json.loads(city.run_on(name_member(site), "/usr/local/sbin/govcloud-mysql", "status"))
            found[site] = answer["result"][name_member(site)]
    return found


def wait_for_group(city: ApplicationCity, seconds: float = 240) -> str:
    """Wait until each member sees all three online, and return the primary's site.

    A member's own state is not enough: one that was frozen reports itself online for seconds after its expulsion.
    """

    def find_primary() -> str:
        members = read_members(city)
        is_whole = [list(one["members"].values()) for one in members.values()] == [["ONLINE"] * 3] * 3
        return next((site for site, one in members.items() if is_whole and one["is_serving"]), "")

    site = wait_until(find_primary, seconds, 1.0)
    assert site, read_members(city)
    return site


def connect(city: ApplicationCity, values: dict[str, Any], address: str, seconds: float = 60) -> Any:
    return pymysql.connect(
        host=address,
        port=values["port"],
        user=values["user"],
        password=values["password"],
        database=values["name"],
        ssl={"ca": str(city.ca_file), "check_hostname": False},
        autocommit=True,
        connect_timeout=min(seconds, 0.5),
        read_timeout=seconds,
    )


def query(city: ApplicationCity, application: str, *statements: str, site: int = 0) -> list[tuple[Any, ...]]:
    """Run statements with an application's own account, and return the rows of the last."""
    values = city.read_values(application)[0]["db"]
    with closing(connect(city, values, values["addresses"][site])) as connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return list(cursor.fetchall())


def ask_cache(city: ApplicationCity, site: str, *commands: str) -> list[str]:
    """Send commands to the wiki's cache from one of its hosts, and return the lines of the answers."""
    return city.run_on(f"{WIKI}-{site}-1", "python3", "-c", CACHE_CLIENT, *commands).splitlines()


@dataclass
class Ledger:
    """The time and the server of each acknowledged write, by its key."""

    writes: dict[str, tuple[float, str]] = field(default_factory=dict)

    def find_longest_gap(self, since: float) -> float:
        times = sorted((since, time.monotonic(), *(at for at, _ in list(self.writes.values()) if at > since)))
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    def wait_for_write(self, seconds: float) -> None:
        count = len(self.writes)
        assert wait_until(lambda: len(self.writes) > count + 20, seconds, 0.2), "no write was acknowledged"

    def list_lost(self, city: ApplicationCity, site: int = 0) -> list[str]:
        acknowledged = list(self.writes)
        present = {key for (key,) in query(city, ARCHIVE, "SELECT id FROM ledger", site=site)}
        return [key for key in acknowledged if key not in present]


@contextmanager
def keep_writing(city: ApplicationCity, site: int = 0) -> Iterator[Ledger]:
    """Write up to 20 rows a second through each site's proxy. That of `site` must be up."""
    query(city, ARCHIVE, "CREATE TABLE IF NOT EXISTS ledger (id char(16) PRIMARY KEY)", site=site)
    values, ledger, stop = city.read_values(ARCHIVE)[0]["db"], Ledger(), Event()

    def write(address: str) -> None:
        while not stop.wait(0.1):
            with suppress(pymysql.Error, OSError), closing(connect(city, values, address, 2)) as connection:
                cursor = connection.cursor()
                cursor.execute("SELECT @@report_host")
                (server,) = cursor.fetchone()
                while not stop.wait(0.05):
                    cursor.execute("INSERT INTO ledger VALUES (%s)", [key := secrets.token_hex(8)])
                    ledger.writes[key] = time.monotonic(), server

    threads = [Thread(target=write, args=(address,)) for address in values["addresses"]]
    for thread in threads:
        thread.start()
    try:
        ledger.wait_for_write(30)
        yield ledger
    finally:
        stop.set()
        for thread in threads:
            thread.join()


@contextmanager
def run_sysbench(city: ApplicationCity, rate: int = 40) -> Iterator[None]:
    """Keep sysbench at `rate` transactions a second."""
    prepare_sysbench(target := MysqlCity(city.path, city.environ, city.scratch))
    began = time.monotonic()
    with Sysbench(target.proxies, 4, rate) as sysbench:
        assert wait_until(lambda: sysbench.has_committed_since(began), 30, 0.2), sysbench.last_error
        yield


@contextmanager
def inject(city: ApplicationCity, fault: str, kind: str, *names: str) -> Iterator[float]:
    """Yield the time at which the fault began, and heal it afterwards."""
    try:
        began = time.monotonic()
        for name in names:
            city.injector.inject(fault, kind, name)
        yield began
    finally:
        for name in names:
            city.injector.heal(fault, kind, name)


def hang_threads(city: ApplicationCity, host: str, name: str, seconds: int) -> None:
    """Stop the threads with a name on a lab host, as a debugger does, and wait until their process is killed."""
    pids = cgroups.list_pids(find_machine(city.sites, host).group)
    tasks = (task for pid in pids for task in Path(f"/proc/{pid}/task").glob("*"))
    threads = [task.name for task in tasks if (task / "comm").read_text().strip() == name]
    assert threads
    subprocess.run([sys.executable, "-c", HANG_THREADS, *threads], check=True, timeout=seconds)


def create_operator(city: ApplicationCity, folder: Path) -> OnCallOperator:
    govcloud = Govcloud(Path(), Path())
    govcloud.environ = city.environ
    folder.mkdir(exist_ok=True)
    return OnCallOperator(govcloud, city.path, create_approvers(folder, city.path, ("li.na", "chen.jing")))


def move_primary(city: ApplicationCity, site: str) -> None:
    if wait_for_group(city) != site:
        city.run("switchover", "--service", SERVICE, "--to", site, "--yes")
    assert wait_for_group(city) == site
