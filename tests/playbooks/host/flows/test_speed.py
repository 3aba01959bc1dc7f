"""The CPU time of the agent beside that of a native subscription, for the same backlog. Run it on an idle machine."""

import time
from collections.abc import Callable
from pathlib import Path

import pytest

from playbooks.host.flows.migration import open_migration
from tests.playbooks.host.database.database_host import check_as_postgres, replicated_pair
from tests.playbooks.host.flows.conftest import LOGICAL, build_wave, create_database, dump_database

pytestmark = [pytest.mark.slow, pytest.mark.bench, pytest.mark.timeout(900)]
ROWS = "INSERT INTO t SELECT g, {} FROM generate_series({}) g"
KEYED = "CREATE TABLE t (id int PRIMARY KEY, v text)"
WORKLOADS = {
    "pgbench": ("", ""),
    "inserts": (KEYED, ROWS.format("md5(g::text)", "1, 1000000")),
    "one-row": (
        f"{KEYED}; INSERT INTO t VALUES (1)",
        "DO $$BEGIN FOR i IN 1..20000 LOOP UPDATE t SET v = i; COMMIT; END LOOP; END$$",
    ),
    "growing": (
        f"{KEYED}; {ROWS.format('g', '1, 5')}",
        f"UPDATE t SET v = 0; UPDATE t SET v = 1; UPDATE t SET v = 2; {ROWS.format('g', '6, 15005')}; UPDATE t SET v = 3",
    ),
    "citext": (
        f"CREATE EXTENSION citext; CREATE TABLE t (v int, id citext PRIMARY KEY); {ROWS.format('md5(g::text)', '1, 100000')}",
        "UPDATE t SET v = -v WHERE v % 200 = 0",
    ),
    "no-key": (
        f"CREATE TABLE t (id int, v text); ALTER TABLE t REPLICA IDENTITY FULL; {ROWS.format('md5(g::text)', '1, 50000')}",
        "UPDATE t SET v = 'x' WHERE id % 250 = 0",
    ),
}


@pytest.fixture(scope="module")
def cloud():
    with replicated_pair(LOGICAL) as (primary, replica):
        replica.stop("immediate")
        yield primary


def measure_cpu(action: Callable[[], object]) -> float:
    """Return the CPU seconds that the whole machine used during an action."""

    def read() -> float:
        user, nice, system = Path("/proc/stat").read_text(encoding="ascii").split()[1:4]
        return (int(user) + int(nice) + int(system)) / 100

    before = read()
    action()
    return read() - before


def run_subscription(source, native, is_done: str) -> None:
    with native.connect("postgres") as session, source.connect("postgres") as publisher:
        end = publisher.execute("SELECT pg_current_wal_lsn()::text").fetchone()[0]
        session.execute(f"ALTER SUBSCRIPTION {native.name} ENABLE")
        while not session.execute(is_done.format(end=end, name=native.name)).fetchone()[0]:
            time.sleep(0.1)
        session.execute(f"ALTER SUBSCRIPTION {native.name} DISABLE")


@pytest.mark.parametrize("name", WORKLOADS)
def test_cpu_time_beside_a_subscription(server, cloud, name):
    """Both ends and the agent count. The subscription copies into tables that have their indexes, as it requires."""
    (schema, writes), source, target = (
        WORKLOADS[name],
        create_database(server, "SELECT"),
        create_database(cloud, "SELECT"),
    )
    native = create_database(cloud, f"{schema}; TRUNCATE t" if schema else "SELECT")
    logins = [f"{one.server.conninfo} dbname={one.name} user={one.name}" for one in (source, native)]
    if schema:
        source.run(schema)
    else:
        check_as_postgres("pgbench", "-i", "-s", "10", logins[0])
        check_as_postgres("pgbench", "-i", "-I", "dtp", logins[1])
        for side in (source, native):
            side.run("ALTER TABLE pgbench_history REPLICA IDENTITY FULL")
    source.run("CREATE PUBLICATION native FOR TABLES IN SCHEMA public", "postgres")
    publisher = f"'{server.conninfo} dbname={source.name}' PUBLICATION native"
    native.run(f"CREATE SUBSCRIPTION {native.name} CONNECTION {publisher} WITH (enabled = false)", "postgres")
    copied = "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel"
    applied = "SELECT latest_end_lsn >= '{end}' FROM pg_stat_subscription WHERE subname = '{name}'"
    with open_migration(build_wave(source, target), is_starting=True) as migration:
        first = measure_cpu(lambda: run_subscription(source, native, copied)), measure_cpu(migration.start_copy)
        for side in (native, target):
            side.run("VACUUM ANALYZE", "postgres")
        migration.catch_up()
        if writes:
            source.run(writes)
        else:
            check_as_postgres("pgbench", "-n", "-M", "prepared", "-t", "20000", logins[0])
        stream = measure_cpu(lambda: run_subscription(source, native, applied)), measure_cpu(migration.catch_up)
    for phase, (theirs, ours) in {"first copy": first, "changes": stream}.items():
        print(f"{name}, {phase}: subscription {theirs:.2f} s, agent {ours:.2f} s, ratio {ours / max(theirs, 0.01):.1f}")
    native.run(f"DROP SUBSCRIPTION {native.name}", "postgres")
    assert dump_database(target) == dump_database(native) == dump_database(source)
