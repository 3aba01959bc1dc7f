"""Zhoushan's migration: the Health Bureau's wave of two databases is cut over under writes, and rolled back."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from itertools import pairwise
from pathlib import Path

import pytest

from govcloud.polling import wait_until
from tests.lab.examples.flow_city import FlowCity, keep_writing, open_flow_city

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]
CLUSTER, OTHER_CLUSTER = "health-db", "population"
ARCHIVE, APPOINTMENTS, DUTY = "health_archive_db", "health_appointments_db", "health_duty_db"
DATABASES = {ARCHIVE: "health-archive", APPOINTMENTS: "health-appointments"}
INSERT = "INSERT INTO visits (server) VALUES (current_user) RETURNING id || server"
HOLD = """CREATE FUNCTION govcloud_flows.hold() RETURNS trigger LANGUAGE plpgsql AS
    $$BEGIN PERFORM pg_sleep(100); RETURN NEW; EXCEPTION WHEN query_canceled THEN RETURN NEW; END$$;
    CREATE TRIGGER hold BEFORE INSERT ON govcloud_flows.records FOR EACH ROW WHEN (NEW.name ~ '_back heartbeat')
    EXECUTE FUNCTION govcloud_flows.hold(); ALTER TABLE govcloud_flows.records ENABLE ALWAYS TRIGGER hold"""


def declare_wave(city: FlowCity) -> None:
    for database in DATABASES:
        city.outside.query(f"CREATE DATABASE {database} OWNER app")
        with city.connect_outside(database) as connection:
            connection.execute("CREATE TABLE visits (id serial PRIMARY KEY, server text)")
            connection.execute("INSERT INTO visits (server) SELECT 'earlier' FROM generate_series(1, 20000)")
    city.query_primary(DUTY, f"SET ROLE {DUTY}; CREATE TABLE visits (id serial PRIMARY KEY, server text)", CLUSTER)
    city.declare(
        waves={
            "upgrade": {"to": OTHER_CLUSTER, "databases": {DUTY: f"{CLUSTER}/{DUTY}"}},
            "first": {"databases": {name: f"outside/{name}" for name in DATABASES}, "max_downtime": "10s"},
        }
    )


@pytest.fixture(scope="module")
def city():
    with open_flow_city("zhoushan") as opened:
        declare_wave(opened)
        opened.deploy()
        yield opened


def write_to_either_side(city: FlowCity, database: str):
    (values,) = city.read_values(DATABASES[database])
    return keep_writing(INSERT, partial(city.connect_outside, database), partial(city.connect, values))


def require_all_rows(city: FlowCity, database: str, written: list) -> None:
    city.run("flow compare", f"first/{database}")
    rows = [row for row, _ in written]
    with city.connect_outside(database) as connection:
        assert set(rows) <= {row for (row,) in connection.execute("SELECT id || server FROM visits")}
    assert len(set(rows)) == len(rows)


def test_wave_is_cut_over_and_rolled_back_without_loss(city: FlowCity):
    """Clients try both databases all the time, and measure the longest time between two acknowledged writes."""
    city.run("wave start", "first")
    approval = city.approve("wave cut-over", "first")
    with ExitStack() as stack:
        written = {name: stack.enter_context(write_to_either_side(city, name)) for name in DATABASES}
        there = city.run("wave cut-over", "first", *approval, "--json").document
        assert wait_until(lambda: city.read_flows()[f"first/{APPOINTMENTS}"]["phase"] == "cut-over", 60, 2)
        back = city.run("wave roll-back", "first", "--json").document
        time.sleep(3)
    print(there["changes"], back["changes"])
    assert "closed for" in Path(there["page"]).read_text(encoding="utf-8")
    for name, rows in written.items():
        require_all_rows(city, name, rows)
        gap = max(later - earlier for (_, earlier), (_, later) in pairwise(rows))
        in_cloud = [row.endswith(name) for row, _ in rows]
        print(f"{name}: {len(rows)} writes, {sum(in_cloud)} of them in the cloud, longest gap {gap:.2f} s")
        assert sum(one != other for one, other in pairwise(in_cloud)) == 2
        assert gap < 10


def test_link_cut_during_cut_over_reopens_the_old_database(city: FlowCity):
    """A trigger holds the cut-over at the point where both databases are closed."""
    city.run("wave start", "first")
    approval = city.approve("wave cut-over", "first")
    is_closed = f"SELECT NOT has_database_privilege('app', '{ARCHIVE}', 'CONNECT')"
    with write_to_either_side(city, ARCHIVE) as written, ThreadPoolExecutor() as pool:
        city.query_primary(ARCHIVE, HOLD, CLUSTER)
        cut_over = pool.submit(city.run, "wave cut-over", "first", *approval, expect=5)
        assert wait_until(lambda: city.outside.query(is_closed), 300, 0.2)
        try:
            city.run("lab cut", "--site", "backup")
            city.query_primary(
                ARCHIVE, "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'", CLUSTER
            )
            print(cut_over.result().err)
            before = len(written)
            assert city.outside.query(is_closed)
        finally:
            city.run("lab heal")
            city.query_primary(ARCHIVE, "DROP FUNCTION govcloud_flows.hold CASCADE", CLUSTER)
        assert wait_until(lambda: len(written) > before, 120, 0.5)
    assert all(row.endswith("app") for row, _ in written)
    require_all_rows(city, ARCHIVE, written)


def test_migrate_follows_and_returns_with_new_rows(city: FlowCity):
    """The application writes to the old service, to the new one after a deployment, and to the old one again."""

    def migrate(to: str, *options: str) -> dict:
        return city.run("migrate", "health-duty", "--to", to, "--yes", "--json", *options).document

    (old,) = city.read_values("health-duty")
    with keep_writing(INSERT, partial(city.connect, old)) as written:
        trial = migrate(OTHER_CLUSTER)
        migrate(OTHER_CLUSTER, "--cut-over")
        migrate(OTHER_CLUSTER, "--cancel")
        moved = migrate(OTHER_CLUSTER, "--cut-over")
    assert 0 < trial["rows"]["public.visits"] < moved["rows"]["public.visits"]
    with city.edit_applications("health") as applications:
        applications["duty"]["needs"]["db"]["database"] = OTHER_CLUSTER
    city.deploy("--retire-data", DUTY)
    with city.connect(city.read_values("health-duty")[0]) as connection:
        (newest,) = connection.execute(INSERT).fetchone()
    print(len(written), "writes", moved, migrate(CLUSTER, "--cut-over"))
    with city.connect(old) as connection:
        found = {row for (row,) in connection.execute("SELECT id || server FROM visits")}
    assert {newest, *(row for row, _ in written)} <= found
