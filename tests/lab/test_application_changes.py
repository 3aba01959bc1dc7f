"""A tiny managed application and many databases on a lab city: updating, isolating, breaking and removing them.

GOVCLOUD_TEST_TOPOLOGY has the same meaning as in test_applications.py. These tests have a city of their own, because
two cores cannot drill Redmine and Keycloak beside further applications.
"""

import json
import secrets
import socket
import ssl
import subprocess
import time
from pathlib import Path

import psycopg
import pytest

from govcloud.errors import OutsideFailed
from tests.lab.application_city import (
    ApplicationCity,
    list_ready_instances,
)

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

REDMINE, TICKER = "petitions-hotline", "identity-ticker"
TICK_INTERVAL_S, WATCHED_TICKS = 30, 4
OTHER_SITE = {"north": "south", "south": "north"}
SELF_MANAGED = {
    "template": "external",
    "tier": "important",
    "needs": {"db": {"database": "records", "connections": 2}},
}
CONNECT = (
    "import socket, sys; s = socket.socket(); s.settimeout(3); print(s.connect_ex((sys.argv[1], int(sys.argv[2]))))"
)
LOG_IN = "import psycopg, sys; print(psycopg.connect(sys.argv[1], dbname=sys.argv[2]).info.dbname)"
LOGIN_REFUSED = "pg_hba.conf|permission denied|authentication failed|not permitted to log in"


@pytest.fixture(scope="module")
def city(application_city: ApplicationCity) -> ApplicationCity:
    return application_city


@pytest.fixture(scope="module")
def redmine(city: ApplicationCity) -> float | None:
    return city.add_application("petitions", "hotline", "redmine")


@pytest.fixture(scope="module")
def ticker(city: ApplicationCity) -> list[str]:
    """Return the hosts of a tiny application that the tests may break."""
    city.add_application("identity", "ticker", Path(__file__).parent / "ticker")
    return [instance.name for instance in city.read_application(TICKER).instances]


@pytest.fixture(autouse=True)
def _begin_healthy(city: ApplicationCity) -> None:
    city.wait_until_healthy()


def test_scheduled_job_runs_once_in_the_cloud(city: ApplicationCity, ticker: list[str]) -> None:
    """All three hosts have the timer, so without coordination the job would run three times as often."""
    began = time.time()
    time.sleep(WATCHED_TICKS * TICK_INTERVAL_S)
    logs = (city.run_on(host, "sh", "-c", "cat /var/lib/application/ticks || true") for host in ticker)
    ticks = [moment for log in logs for moment in map(int, log.split()) if moment >= began]

    assert WATCHED_TICKS - 1 <= len(ticks) <= WATCHED_TICKS + 1, ticks


def test_update_reaches_every_host_and_migrates_once(city: ApplicationCity, ticker: list[str]) -> None:
    """A changed file is a new version of the program."""
    count = ("identity_ticker_db", "SELECT count(*) FROM migrations")
    before, version = int(city.query_primary(*count)), secrets.token_hex(4)
    (city.path.parent / "apps/ticker/opt/ticker/version").write_text(version)
    city.deploy()

    assert {city.run_on(host, "cat", "/opt/ticker/version") for host in ticker} == {version}
    assert int(city.query_primary(*count)) == before + 1


def test_application_host_cannot_reach_the_control_ports(city: ApplicationCity, ticker: list[str]) -> None:
    """A DNS host, which needs etcd and Patroni's API, reaches the same ports."""

    def is_reachable(source: str, address: str, port: int) -> bool:
        return city.run_on(source, "python3", "-c", CONNECT, address, str(port)) == "0"

    ports = {"quorum": 2379, "records": 8008}
    targets = [(host.address, ports[host.service]) for host in city.read_fleet().hosts if host.service in ports]

    assert len(targets) == 6
    assert [target for target in targets if not is_reachable("entrance-north-1", *target)] == []
    assert [target for target in targets if is_reachable(ticker[0], *target)] == []


@pytest.mark.last
@pytest.mark.usefixtures("redmine")
def test_application_host_has_no_access_to_the_data_of_another(city: ApplicationCity, ticker: list[str]) -> None:
    """Its login opens only its own database, its folder shows only its own files, and it holds only its own secrets."""
    host, (own, other) = ticker[0], city.read_values(TICKER, REDMINE)
    login = f"host=127.0.0.1 port=15432 sslmode=require user={own['db']['user']} password={own['db']['password']}"
    assert city.run_on(host, "python3", "-c", LOG_IN, login, own["db"]["name"]) == own["db"]["name"]
    with pytest.raises(OutsideFailed, match=LOGIN_REFUSED):
        city.run_on(host, "python3", "-c", LOG_IN, login, other["db"]["name"])

    name, redmine_host = f"{secrets.token_hex(4)}.txt", f"{REDMINE}-north-1"
    attachment = f"{other['attachments']['path']}/{name}"
    city.run_on(redmine_host, "touch", attachment)
    city.run_on(ticker[1], "touch", f"/srv/ticker/own-{name}")
    visible = city.run_on(host, "ls", "/srv/ticker").split()
    city.run_on(redmine_host, "rm", attachment)
    assert f"own-{name}" in visible
    assert name not in visible

    def find_secret(value: str) -> str:
        return city.run_on(host, "sh", "-c", 'grep -rlsF -e "$0" /etc /opt /var/lib/govcloud || true', value)

    settings = json.loads(city.run_on(redmine_host, "cat", "/etc/govcloud/application/active.json"))
    s3_secret = settings["secrets"]["attachments"]
    assert find_secret(own["db"]["password"])
    assert not any(map(find_secret, (other["db"]["password"], other["session_key"], s3_secret)))


def test_own_domain_is_served_with_its_own_certificate(city: ApplicationCity, ticker: list[str]) -> None:
    """The internal name keeps the certificate of the cloud's CA, which the probe verifies."""
    domain, key, certificate = "ticker.example.org", city.scratch / "own.key", city.scratch / "own.crt"
    request = ("-x509", "-newkey", "rsa:2048", "-nodes", "-days", "90", "-keyout", key, "-out", certificate)
    names = ("-subj", f"/CN={domain}", "-addext", f"subjectAltName=DNS:{domain}")
    subprocess.run(("openssl", "req", *request, *names), check=True, capture_output=True, timeout=60)
    context = ssl.create_default_context(cafile=certificate)
    with city.restore_afterwards(city.path):
        with city.edit_applications("identity") as applications:
            applications["ticker"]["domain"] = domain
        city.run("app certificate", TICKER, "--certificate", certificate, "--key", key)
        city.deploy()

        for instance in city.read_application(TICKER).instances:
            with socket.create_connection((instance.address, 443), 10) as connection:
                context.wrap_socket(connection, server_hostname=domain).close()
        city.write_record(TICKER)


def read_main_pids(city: ApplicationCity, hosts: list[str]) -> set[tuple[str, str]]:
    show = ("systemctl", "show", "--value", "--property=MainPID", "ticker.service")
    return {(host, city.run_on(host, *show)) for host in hosts}


def require_stopped_rollout(city: ApplicationCity, hosts: list[str], cause: str) -> None:
    """Deploy a faulty program, and check that it takes down one instance and restarts no other."""
    before = read_main_pids(city, hosts)
    ended = city.deploy(expect=None)
    untouched = {host for host, _ in before & read_main_pids(city, hosts)}

    assert ended.code != 0, ended.text
    assert cause in " ".join(ended.text.split())
    assert len(untouched) == len(hosts) - 1
    assert {one.name for one in list_ready_instances(city.read_application(TICKER))} == untouched
    city.write_record(TICKER)


def test_program_that_does_not_start_stops_the_rollout(city: ApplicationCity, ticker: list[str]) -> None:
    """The message has the program's own output, and the corrected program repairs the failed host."""
    unit = city.path.parent / "apps/ticker/etc/systemd/system/ticker.service.j2"
    with city.restore_afterwards(unit):
        unit.write_text(unit.read_text().replace("http.server", "no_such_module"))
        require_stopped_rollout(city, ticker, "no_such_module")


def test_hook_that_hangs_is_killed_and_stops_the_rollout(city: ApplicationCity, ticker: list[str]) -> None:
    """A child that has left the hook's session is killed too."""
    hook = {"command": ["/bin/sh", "-c", "setsid sleep 3601 & sleep 3602"], "timeout": "5s"}
    with city.restore_afterwards(city.path):
        with city.edit_applications("identity") as applications:
            applications["ticker"]["program"]["hooks"]["install"] = hook
        require_stopped_rollout(city, ticker, "application-hook")
        assert not any("sleep 360" in city.run_on(host, "ps", "-eo", "args") for host in ticker)


def test_removed_application_is_refused_until_named_and_keeps_its_data(city: ApplicationCity) -> None:
    """The refusal changes nothing. After `--retire-data` the login ends, and the rows remain."""
    key = f"old{secrets.token_hex(3)}"
    database = f"petitions_{key}_db"
    with city.restore_afterwards(city.path, "--retire-data", database):
        with city.edit_applications("petitions") as applications:
            applications[key] = SELF_MANAGED
        city.deploy()
        (values,) = city.read_values(f"petitions-{key}")
        with city.connect(values) as session:
            session.execute("CREATE TABLE cases AS SELECT 7 AS id")
        with city.edit_applications("petitions") as applications:
            del applications[key]

        refusal = city.deploy("--json", expect=4)
        assert "application-data-undeclared" in refusal.out
        assert database in refusal.out
        city.connect(values).close()

    with pytest.raises(psycopg.OperationalError, match=LOGIN_REFUSED):
        city.connect(values)
    assert city.query_primary(database, "SELECT id FROM cases") == "7"


def test_forty_databases_fail_over_together_and_stay_apart(city: ApplicationCity) -> None:
    """Each keeps its row and accepts writes with unchanged connection details. No role may open another's database."""
    keys, mark = [f"db{number}" for number in range(40)], secrets.token_hex(4)
    retire = (word for key in keys for word in ("--retire-data", f"petitions_{key}_db"))
    with city.restore_afterwards(city.path, *retire):
        with city.edit_applications("petitions") as applications:
            applications.update(dict.fromkeys(keys, SELF_MANAGED))
        city.deploy()
        every, site = city.read_values(*(f"petitions-{key}" for key in keys)), city.find_primary_site()
        for values in every:
            with city.connect(values) as session:
                session.execute(f"CREATE TABLE t{mark} AS SELECT current_user::text AS owner")

        city.run_drill("site-network-loss-fast", "--site", site)

        assert city.find_primary_site() == OTHER_SITE[site]
        openable = "SELECT datname FROM pg_database WHERE datname ~ '_db$' AND has_database_privilege(oid, 'CONNECT')"
        for values, neighbour in zip(every, [*every[1:], every[0]], strict=True):
            with city.connect(values) as session:
                assert session.execute(f"DELETE FROM t{mark} RETURNING owner").fetchall() == [(values["db"]["user"],)]
                assert session.execute(openable).fetchall() == [(values["db"]["name"],)]
            with pytest.raises(psycopg.OperationalError, match=LOGIN_REFUSED):
                city.connect(values, dbname=neighbour["db"]["name"])
