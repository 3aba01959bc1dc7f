"""The Spring Boot example, Flyway and Liquibase, with the real MySQL and Redis of the roles."""

import json
import re
import subprocess
from base64 import b64decode
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path

import httpx
import pytest

from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from health.probes.transaction import Presence, TransactionProbe
from playbooks.host.applications.cache_keys import read_cache_key
from playbooks.host.applications.settings import LOOPBACK
from tests.examples.java_host import CACHE_PORT, SECRETS, JavaHost, run_java_host
from tests.examples.spring_boot import EXAMPLE, JAR, build_example, build_project
from tests.health.tracker import INSTANCE, KEYS, describe_tracker
from tests.playbooks.host.local_hosts import wait_for
from tests.playbooks.host.mysql.mysql_host import NEIGHBOUR, SHOP
from tests.topology.town import ROOT
from topology.editing.application_folder import read_application_folder

pytestmark = [pytest.mark.extended, pytest.mark.slow, pytest.mark.timeout(1800)]
DESCRIPTION = read_application_folder(EXAMPLE)
FILES = {file.source_name: file.content for file in DESCRIPTION.files}
MANUAL = (ROOT / "docs/how-to/java.md").read_text(encoding="utf-8").partition("## Flyway and Liquibase")[2]
BASELINE, HISTORY_TABLE = re.findall(r"```\w+\n(.*?)```", MANUAL, re.DOTALL)[:2]
START_S = 600
LONG_TIMEOUT = "--spring.data.redis.timeout=20s"
"""A busy machine must not look like a lost server."""


@dataclass(frozen=True)
class RunningJar:
    port: int
    process: subprocess.Popen
    log: Path

    def open_browser(self) -> httpx.Client:
        return httpx.Client(base_url=f"http://{LOOPBACK}:{self.port}", trust_env=False, verify=False, timeout=120)

    def is_ready(self) -> bool:
        assert self.process.poll() is None, self.log.read_text()
        with suppress(httpx.TransportError), self.open_browser() as browser:
            return browser.get("/ready").json() == {"code": 200, "msg": "OK", "data": "Asia/Shanghai"}
        return False

    def build_probe(self) -> TransactionProbe:
        def read_cache(_host: str, _command: Sequence[str], stdin: str, timeout: float) -> str:
            key = json.loads(stdin)["key"]
            return json.dumps(read_cache_key((LOOPBACK, CACHE_PORT), SECRETS["sessions"], key, timeout))

        application = describe_tracker(self.port, {}, tls=False, secret_names={"probe_password": "probe_password"})
        probe = DESCRIPTION.spec.probe.model_copy(update={"timeout": 120})
        return TransactionProbe(replace(application, probe=probe), replace(KEYS, passwords=SECRETS), read_cache)


@contextmanager
def run_jar(root: Path, jar: Path, port: int, *options: str) -> Iterator[RunningJar]:
    """Run the command of the example's unit, with the files below `root`."""
    command = re.search(r"ExecStart=(.*)", (root / "etc/systemd/system/cases.service").read_text())[1]
    command = command.replace("/etc/", f"{root}/etc/").replace(DESCRIPTION.spec.program.artifacts[0].to, str(jar))
    argv, log = [*command.split(), LONG_TIMEOUT, *options], root / "output.log"
    with log.open("wb") as output, subprocess.Popen(argv, cwd=root, stdout=output, stderr=output) as process:
        try:
            yield RunningJar(port, process, log)
        finally:
            process.kill()


@pytest.fixture(scope="module")
def jars(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    folder = tmp_path_factory.mktemp("build")
    migrator = build_project(Path(__file__).with_name("migrator"), folder)
    return {"example": build_example(folder) / JAR, "migrator": migrator / "target/migrator.jar"}


@pytest.fixture(scope="module")
def host(jars: dict[str, Path]) -> Iterator[JavaHost]:
    """The jars are built first, because the host's network has no route to Maven Central."""
    with run_java_host() as running:
        yield running


@pytest.fixture(scope="module")
def instances(host: JavaHost, jars: dict[str, Path], tmp_path_factory) -> Iterator[list[RunningJar]]:
    """Two instances. The first starts while the database is away."""
    folder, stack = tmp_path_factory.mktemp("hosts"), ExitStack()

    def start_instance(port: int) -> RunningJar:
        host.install_program(folder / str(port), FILES, SHOP, DESCRIPTION.spec.needs["db"].sql_files, port)
        return stack.enter_context(run_jar(folder / str(port), jars["example"], port))

    with stack:
        with host.proxies["db"].cut_connections():
            first = start_instance(8081)
            assert wait_until(lambda: not first.is_ready() and "Retrying" in first.log.read_text(), START_S, 1)
        assert wait_until(first.is_ready, START_S, 1)
        second = start_instance(8082)
        assert wait_until(second.is_ready, START_S, 1)
        yield [first, second]


def log_in(host: JavaHost, browser: httpx.Client, **changed: str) -> int:
    """Log in as a person would, and return the code in the response's body."""
    challenge = browser.get("/captcha").json()["data"]
    assert b64decode(challenge["image"]).startswith(b"\x89PNG")
    form = {"name": "admin", "password": SECRETS["admin_password"], "uuid": challenge["uuid"]}
    form["code"] = host.query_cache("GET", f"captcha:{challenge['uuid']}")
    return browser.post("/login", data=form | changed).raise_for_status().json()["code"]


def test_probe_reads_on_one_instance_what_it_wrote_on_another(host: JavaHost, instances: list[RunningJar]) -> None:
    """It logs in again after the cache is emptied, as by a restore, and tells a lost file from an unreadable one."""
    writer, reader = (one.build_probe() for one in instances)
    first = writer.write(INSTANCE, "first-mark")
    host.query_cache("FLUSHALL")
    second = writer.write(INSTANCE, "second-mark")

    for found in (reader.read(INSTANCE, first), reader.read(INSTANCE, second)):
        assert (found.record, found.file) == (Presence.PRESENT, Presence.PRESENT)
    (scan := instances[0].log.parents[1] / "uploads" / second.kept["id"]).unlink()
    assert reader.read(INSTANCE, second).file is Presence.MISSING
    scan.mkdir()
    assert reader.read(INSTANCE, second).file is Presence.UNKNOWN
    reader.clean_up(INSTANCE, first)
    found = writer.read(INSTANCE, first)
    assert (found.record, found.file) == (Presence.MISSING, Presence.MISSING)


def test_login_is_checked_shared_and_expires(host: JavaHost, instances: list[RunningJar]) -> None:
    """The session is valid on another instance, whose listener learns of its expiry."""
    with instances[0].open_browser() as browser:
        elsewhere = f"http://{LOOPBACK}:{instances[1].port}/cases"
        assert "CAPTCHA" in browser.get("/").text
        assert log_in(host, browser, code="wrong") == log_in(host, browser, password="x" * 21) == 400
        assert log_in(host, browser, password="wrong") == browser.get(elsewhere).json()["code"] == 401
        assert log_in(host, browser) == browser.get(elsewhere).json()["code"] == 200
        session = b64decode(browser.cookies["SESSION"]).decode()

    def is_expiry_logged() -> bool:
        # The last request may still renew the session after its response.
        host.query_cache("PEXPIRE", f"spring:session:sessions:expires:{session}", "1")
        return "A session of admin has expired" in instances[1].log.read_text()

    wait_for(is_expiry_logged)


@pytest.mark.parametrize("need", ["db", "sessions"])
def test_instances_reconnect_after_an_outage(host: JavaHost, instances: list[RunningJar], need: str) -> None:
    """During the outage, the readiness check fails although the status is 200. The first one after it passes."""
    probe = instances[0].build_probe()
    with host.proxies[need].cut_connections(), pytest.raises(NoAnswer, match=r"HTTP 200.*code: 500"):
        probe.check_ready(INSTANCE)
    for one in instances:
        assert one.is_ready()

    assert probe.read(INSTANCE, probe.write(INSTANCE, f"mark-after-{need}")).record is Presence.PRESENT


def test_indexed_store_cannot_start_with_its_default_action(host: JavaHost, jars: dict, tmp_path: Path) -> None:
    """This is why the example sets `configure-action`."""
    host.install_program(root := tmp_path / "host", FILES, NEIGHBOUR, ())
    options = ("--spring.flyway.enabled=false", "--spring.session.data.redis.configure-action=notify-keyspace-events")

    with run_jar(root, jars["example"], 8080, *options) as program:
        assert program.process.wait(START_S) == 1

    assert "NOPERM" in program.log.read_text()


@pytest.mark.parametrize(
    ("tool", "generated_keys", "follows_manual", "error"),
    [
        ("flyway", False, True, ""),
        ("flyway", True, True, "Multiple primary key defined"),
        ("flyway", False, False, "Found non-empty schema"),
        ("liquibase", False, True, ""),
        ("liquibase", True, False, "Multiple primary key defined"),
        ("liquibase", False, False, "does not comply with the requirements by an external plugin"),
    ],
)
def test_migrations_change_primary_keys_as_the_manual_says(
    host: JavaHost, jars: dict, tmp_path: Path, *, tool: str, generated_keys: bool, follows_manual: bool, error: str
) -> None:
    """Each of the manual's settings is needed. With generated keys, only the migration that changes a key fails."""
    host.reset_database(NEIGHBOUR, generated_keys=generated_keys)
    sql_files = ["/etc/history.sql"] if follows_manual and tool == "liquibase" else []
    host.install_program(
        root := tmp_path / "host", FILES | {"etc/history.sql": HISTORY_TABLE.encode()}, NEIGHBOUR, sql_files
    )
    options = [f"--spring.{tool}.enabled=true", *(f"--{line}" for line in BASELINE.split() if follows_manual)]

    for _ in range(1 if error else 2):  # a second start must find the history of the first
        with run_jar(root, jars["migrator"], 0, *options) as program:
            assert program.process.wait(START_S) == bool(error), program.log.read_text()

    assert error in program.log.read_text()
    if generated_keys:
        assert host.mysql.query(NEIGHBOUR, "SELECT * FROM offices") == [(1,)]
    if not error:
        assert host.mysql.query(NEIGHBOUR, "SELECT * FROM permits ORDER BY office") == [(1, 1), (1, 2)]
