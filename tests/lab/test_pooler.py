"""The connection pooler and the proxy's overhead, on a lab city.

GOVCLOUD_TEST_TOPOLOGY names the topology of a running lab to use; without it a city is raised.
"""

import re
import resource
import statistics
import subprocess
from dataclasses import replace

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from tests.soak.city import LabCity
from tests.soak.cluster import find_primary, require, wait_for, wait_for_roles
from tests.soak.endpoints import Endpoint
from tests.soak.pgbench import find_pgbench, provide_tables
from topology.kinds.dns import get_pool_port

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]
CLIENTS, TRANSACTIONS_EACH = 1000, 3
ROUNDS, ROUND_S = 5, 8


@pytest.fixture
def pooler(soak_city: LabCity) -> Endpoint:
    """The pool port of the first proxy."""
    proxy = soak_city.proxies[0]
    port = get_pool_port(soak_city.cloud, soak_city.find_host(proxy.name).service, soak_city.scope)
    assert port, f"services.{soak_city.scope} needs `pooler: transaction`"
    return replace(proxy, port=port)


def build_conninfo(pooler: Endpoint, **changes: str) -> str:
    """PgBouncer refuses `options`, and a thousand logins at once take longer than the usual timeout."""
    patient = {"options": "", "connect_timeout": "120", "tcp_user_timeout": "0"}
    return make_conninfo(pooler.conninfo, **patient | changes)


def run_pgbench(endpoint: Endpoint, conninfo: str, *options: str, script: str = "") -> str:
    argv = [find_pgbench(), "--no-vacuum", *options, conninfo]
    done = subprocess.run(
        argv, input=script, env=endpoint.environ, capture_output=True, text=True, timeout=900, check=False
    )
    assert done.returncode == 0, done.stderr[-2000:]
    return done.stdout


def test_pooler_serves_a_thousand_clients_at_once(soak_city: LabCity, pooler: Endpoint) -> None:
    """All are connected before the first writes. The server has far fewer connections, and every write arrives."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with soak_city.proxies[0].connect() as direct:
        assert direct.execute("SELECT current_setting('max_connections')::int < %s", [CLIENTS]).fetchone() == (True,)
        direct.execute("DROP TABLE IF EXISTS public.pooled; CREATE TABLE public.pooled (client int)")
        options = (f"--client={CLIENTS}", "--jobs=4", f"--transactions={TRANSACTIONS_EACH}", "--file=-")
        script = "INSERT INTO public.pooled VALUES (:client_id)"
        print(run_pgbench(pooler, build_conninfo(pooler), *options, script=script))
        found = direct.execute("SELECT count(DISTINCT client), count(*) FROM public.pooled").fetchone()
        direct.execute("DROP TABLE public.pooled")
    assert found == (CLIENTS, CLIENTS * TRANSACTIONS_EACH)


@pytest.mark.parametrize("wrong", [{"password": "wrong"}, {"sslmode": "disable"}, {"user": "postgres"}])
def test_pooler_requires_tls_and_the_application_login(pooler: Endpoint, wrong: dict[str, str]) -> None:
    """The right login works, and is made with SCRAM."""
    right = {"password": pooler.password, "require_auth": "scram-sha-256"}
    psycopg.connect(build_conninfo(pooler, **right)).close()
    with pytest.raises(psycopg.OperationalError):
        psycopg.connect(build_conninfo(pooler, **right | wrong))


def test_stopped_pooler_of_the_standby_is_reported_and_started(soak_city: LabCity) -> None:
    """No client uses it, so only the next failover would show the fault."""
    standby = wait_for_roles(soak_city, 120).standby.name
    soak_city.run_on(standby, "systemctl", "stop", "pgbouncer")

    remarks = soak_city.run_govcloud("status", "--json").document["remarks"]
    recovered = soak_city.run_govcloud("recover", "--yes", "--json")

    assert ("S18", standby) in {(one["rule"], one["where"]) for one in remarks}
    assert recovered.code == 0, recovered.text
    assert [(one["action"], one["host"]) for one in recovered.document["repairs"]] == [("start-service", standby)]


def test_pool_port_follows_a_switchover(soak_city: LabCity, pooler: Endpoint) -> None:
    """A session from before is ended, so it cannot stay on the former primary."""
    conninfo = build_conninfo(pooler, password=pooler.password, connect_timeout="5")
    wait_for_roles(soak_city, 120)
    primary, timeline = find_primary(soak_city, soak_city.proxies[0])

    def write_on_new_timeline() -> None:
        try:
            with psycopg.connect(conninfo) as connection:
                row = connection.execute("SELECT pg_walfile_name(pg_current_wal_lsn()), txid_current()").fetchone()
        except psycopg.Error:
            row = None
        require(row and int(row[0][:8], 16) > timeline, "the pool port does not lead to the new primary")

    with psycopg.connect(conninfo, autocommit=True) as earlier:
        earlier.execute("SELECT 1")
        soak_city.run_on(primary.name, "patronictl", "switchover", "--force")
        wait_for(write_on_new_timeline, 60)
        with pytest.raises(psycopg.OperationalError):
            earlier.execute("SELECT 1")
    wait_for_roles(soak_city, 180)


@pytest.mark.bench
def test_proxy_keeps_nine_tenths_of_direct_throughput(soak_city: LabCity) -> None:
    """The TPC-B-like load through the proxy at the primary's site and directly, in alternating rounds."""
    primary, _ = find_primary(soak_city, soak_city.proxies[0])
    direct = next(server for server in soak_city.servers if server.name == primary.name)
    proxy = next(one for one in soak_city.proxies if soak_city.find_host(one.name).site == primary.site)
    tps: dict[Endpoint, list[float]] = {direct: [], proxy: []}
    with provide_tables(direct, 8):
        for turn in range(ROUNDS):
            for endpoint in (direct, proxy) if turn % 2 else (proxy, direct):
                output = run_pgbench(endpoint, endpoint.conninfo, "--client=8", f"--time={ROUND_S}")
                tps[endpoint].append(float(re.findall(r"tps = ([\d.]+)", output)[0]))
    ratio = statistics.median(through / plain for through, plain in zip(tps[proxy], tps[direct], strict=True))
    print(f"proxy / direct: median {ratio:.3f} of {ROUNDS} rounds; tps proxy {tps[proxy]}, direct {tps[direct]}")
    assert ratio >= 0.9
