"""What the soak test and the scaling benchmark do differently for MySQL. The checker and the faults are the same.

The load is sysbench's `oltp_write_only`, whose tables are kept. A replicated counter of primary changes replaces the
timeline. Instead of balances, the checker requires a constant row count and bulk updates that sum to zero. The scaling
benchmark also compares the group with a single server on the same host and settings.
"""

import random
import re
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import replace

from govcloud.errors import OutsideFailed
from inventories.fleet import Host
from playbooks.host.mysql.backup import BASE_WANTED
from tests.lab.mysql_accidents import ACCIDENTS
from tests.soak import checker, cluster, faults, load, scaling
from tests.soak.city import LabCity
from tests.soak.cluster import Roles, require, wait_for, wait_for_roles
from tests.soak.jobs import JOB_TIMEOUT_S, READER_PAUSE_S, HeavyJobs
from tests.soak.load import Load, LoadOptions
from tests.soak.mysql_city import CLIENT, SYSBENCH_ROWS, MysqlCity, MysqlSession, Sysbench, run_sysbench
from tests.soak.reverted_volume import ServerFiles, locate_server
from tests.soak.scaling import TIMEOUT_S
from tests.soak.schedule import PRIMARY, STANDBY, FaultTargets

# MySQL has no timelines. The table `term` counts the changes of the server that writes, and is replicated with the rows.
SETUP = (
    "DROP TABLE IF EXISTS writes",
    "DROP FUNCTION IF EXISTS write_row",
    "CREATE TABLE writes (number bigint PRIMARY KEY)",
    "CREATE TABLE IF NOT EXISTS term (id int PRIMARY KEY, number int, server varchar(40))",
    "INSERT IGNORE INTO term VALUES (1, 0, '')",
    """CREATE FUNCTION write_row(written bigint) RETURNS text BEGIN
        IF (SELECT server FROM term) <> @@report_host THEN
            UPDATE term SET number = number + 1, server = @@report_host WHERE server <> @@report_host;
        END IF;
        INSERT INTO writes VALUES (written);
        RETURN (SELECT CONCAT(@@report_host, ' ', HEX(number)) FROM term);
    END""",
)
DOCUMENTS_PER_SCALE, BATCH_ROWS = 6400, 6400
ADD_DOCUMENTS = f"""INSERT INTO documents (balance, text) SELECT 0, REPEAT(HEX(RANDOM_BYTES(250)), 4)
    FROM sbtest1 LIMIT {BATCH_ROWS}"""
BALANCES = "SELECT (SELECT COUNT(*) FROM sbtest1), (SELECT SUM(balance) FROM documents WHERE id <= 100000)"
READ_MEMBERS = """SELECT member_host, member_role FROM performance_schema.replication_group_members
    WHERE member_state = 'ONLINE'"""
GROUP_TIMEOUT_S = 15
"""MySQL notices a failure after 5 s, and a member without a majority leaves the group 5 s later."""
SINGLE_SERVER = """
set -e; cd /var/lib/mysql/work; rm -rf single
{client} -e "CLONE LOCAL DATA DIRECTORY = '$PWD/single'"
systemd-run --collect --unit=single-mysql /opt/govcloud/mysql/bin/mysqld --defaults-file=/etc/govcloud/mysql/my.cnf \\
    --datadir=$PWD/single --port=3307 --socket=$PWD/single.sock --pid-file=$PWD/single.pid \\
    --offline-mode=OFF --super-read-only=OFF --read-only=OFF --group-replication=OFF
"""


@checker.create_writes_table.register
def _create_writes_table(connection: MysqlSession) -> None:
    for statement in SETUP:
        connection.execute(statement)


@checker.find_balance_errors.register
def _find_balance_errors(connection: MysqlSession) -> list[str]:
    """Each of sysbench's transactions deletes a row and inserts it again, and each bulk update adds up to zero."""
    ((rows, total),) = connection.execute(BALANCES)
    return (
        [] if (rows, total) == (SYSBENCH_ROWS, 0) else [f"sbtest1 has {rows} rows, and the balances add up to {total}"]
    )


@load.run_benchmark_tool.register(MysqlCity)
@contextmanager
def _run_sysbench(city: MysqlCity, options: LoadOptions) -> Iterator[Sysbench]:
    """Beside sysbench's table, rows of 2 KB make up the size of the data. A larger scale adds to those of the last."""
    prepare_sysbench(city)
    with city.proxies[0].connect() as session:
        session.execute("CREATE TABLE IF NOT EXISTS documents (id serial PRIMARY KEY, balance int, text varchar(2000))")
        present = int(session.commit("SELECT COUNT(*) FROM documents"))
        for _ in range(present, options.scale * DOCUMENTS_PER_SCALE, BATCH_ROWS):
            session.execute(ADD_DOCUMENTS)
            cluster.wait_for_replay(city, TIMEOUT_S)
    with Sysbench(city.proxies, options.clients, options.rate) as sysbench:
        yield sysbench


def prepare_sysbench(city: LabCity) -> None:
    with city.proxies[0].connect() as session:
        if not session.execute("SHOW TABLES LIKE 'sbtest1'"):
            run_sysbench(city.proxies[0], "prepare")


@cluster.observe_roles.register
def _observe_roles(city: MysqlCity) -> Roles:
    (address, *others) = (cluster.query_value(proxy, "SELECT @@report_host") for proxy in city.proxies)
    primary = city.find_host(str(address))
    require(set(others) == {address}, f"not every proxy routes to {primary.name}")
    online = city.run_sql_on(primary.name, READ_MEMBERS).splitlines()
    require(len(online) == len(city.database_hosts), f"the members that are online are {online}")
    (standby,) = (host for host in city.database_hosts if host.active and host.name != primary.name)
    has_term = city.run_sql_on(primary.name, "SHOW TABLES LIKE 'term'")
    term = has_term and city.run_sql_on(primary.name, "SELECT number + (server <> @@report_host) FROM term")
    return Roles(primary, standby, int(term or 0))


@cluster.wait_for_replay.register
def _wait_for_replay(city: MysqlCity, timeout_s: float) -> None:
    written = wait_for(lambda: cluster.query_value(city.proxies[0], "SELECT @@gtid_executed"), timeout_s)
    waited = f"SELECT WAIT_FOR_EXECUTED_GTID_SET('{written}', 5)"
    for name in (host.name for host in city.database_hosts):
        wait_for(lambda host=name: require(city.run_sql_on(host, waited) == "0", f"{host} is behind"), timeout_s)


@cluster.wait_for_lease_loss.register
def _wait_for_group_timeout(city: MysqlCity, host: Host, timeout_s: float) -> None:
    time.sleep(GROUP_TIMEOUT_S)


@cluster.reset_handover_limit.register
def _reset_nothing(city: MysqlCity) -> None:
    """MySQL does not limit its elections."""


@cluster.review_diverged_copies.register
def _delete_saved_transactions(city: MysqlCity) -> list[str]:
    copies = []
    for host in city.database_hosts:
        with suppress(OutsideFailed):  # the host is off, or has saved nothing
            found = city.run_on(host.name, "find", "/var/lib/mysql/diverged", "-name", "*.sql", "-print", "-delete")
            copies += [f"{host.name}:{path}" for path in found.split()]
    return copies


@faults.survey_targets.register
def _survey_targets(city: MysqlCity, roles: Roles) -> FaultTargets:
    paused = dict.fromkeys((PRIMARY, STANDBY), ("govcloud-mysql-agent", "govcloud-mysql"))
    targets = faults.survey_targets.dispatch(LabCity)(city, roles)
    return replace(targets, accidents=list(ACCIDENTS), paused=paused, does_supervisor_elect=False)


@faults.cause_accident.register
def _cause_accident(city: MysqlCity, name: str) -> AbstractContextManager[None]:
    return ACCIDENTS[name](lambda: city.other_tenant.connect().connection)


@locate_server.register
def _locate_server(city: MysqlCity) -> ServerFiles:
    return ServerFiles("govcloud-mysql", "/var/lib/mysql/data /var/lib/govcloud/mysql", "govcloud-mysql-agent")


class MysqlJobs(HeavyJobs):
    """Bulk updates of 3,200 rows, long transactions, a table rebuild and backups."""

    def _update_in_bulk(self, dice: random.Random) -> None:
        with self._choose_proxy(dice).connect() as session:
            session.execute("BEGIN")
            for change, order in ((1, "ASC"), (-1, "DESC")):
                rows = f"WHERE id <= 100000 ORDER BY id {order} LIMIT {BATCH_ROWS // 4}"
                session.execute(f"UPDATE documents SET balance = balance + {change} {rows}")
            session.execute(dice.choice(("COMMIT", "ROLLBACK")))

    def _read_slowly(self, dice: random.Random) -> None:
        with self._choose_proxy(dice).connect() as session:
            session.execute("START TRANSACTION WITH CONSISTENT SNAPSHOT")
            self._stopping.wait(READER_PAUSE_S)
            session.execute("SELECT SUM(LENGTH(text)) FROM documents")

    def _vacuum(self, dice: random.Random) -> None:
        with self._choose_proxy(dice).connect() as session:
            session.execute("ALTER TABLE sbtest1 FORCE")

    def _back_up(self, dice: random.Random) -> None:
        address = cluster.query_value(self._choose_proxy(dice), "SELECT @@report_host")
        argv = ("systemctl", "start", "govcloud-mysql-backup")
        self._city.run_on(self._city.find_host(str(address)).name, *argv, timeout_s=JOB_TIMEOUT_S)


@scaling.measure_bytes.register
def _measure_bytes(city: MysqlCity) -> int:
    sizes = f"SELECT SUM(file_size) FROM information_schema.innodb_tablespaces WHERE name LIKE '{city.database}/%'"
    return int(city.run_sql_on(wait_for_roles(city, TIMEOUT_S).primary.name, sizes))


@scaling.wait_until_settled.register
def _wait_until_settled(city: MysqlCity) -> None:
    wait_for_roles(city, TIMEOUT_S)
    cluster.wait_for_replay(city, TIMEOUT_S)


def time_full_backup(running: Load) -> float:
    """Purge the logs of the load first, which frees the lab's disk."""
    city = running.city
    for host in city.database_hosts:
        city.run_sql_on(host.name, "FLUSH LOCAL BINARY LOGS; DO SLEEP(2); PURGE BINARY LOGS BEFORE NOW()")
    scaling.trim_volumes(city)
    primary, started_at = wait_for_roles(city, TIMEOUT_S).primary.name, time.monotonic()
    city.run_on(primary, "touch", str(BASE_WANTED))
    city.run_on(primary, "systemctl", "start", "govcloud-mysql-backup", timeout_s=TIMEOUT_S)
    return time.monotonic() - started_at


def time_restore(running: Load) -> float:
    ended = running.city.run_govcloud("restore", "--rehearse", "--service", running.city.scope, timeout_s=TIMEOUT_S)
    assert ended.code == 0, ended.text
    return ended.seconds


def time_new_replica(running: Load) -> float:
    city = running.city
    standby = wait_for_roles(city, TIMEOUT_S).standby.name
    city.run_on(standby, "sh", "-c", "systemctl stop govcloud-mysql && rm -r /var/lib/mysql/data")
    started_at = time.monotonic()
    city.run_on(standby, "systemctl", "start", "govcloud-mysql")
    wait_for_roles(city, TIMEOUT_S)
    return time.monotonic() - started_at


OPERATIONS: dict[str, Callable[[Load], float]] = {
    "full backup": time_full_backup,
    "restore": time_restore,
    "rejoin": scaling.time_rejoin,
    "new replica": time_new_replica,
}


def compare_throughput(city: MysqlCity) -> dict[str, list[float]]:
    """Return sysbench's transactions per second on the group, and on a single server beside its primary, in turns."""
    host = wait_for_roles(city, TIMEOUT_S).primary
    prepare_sysbench(city)
    direct = next(one for one in city.servers if one.name == host.name)
    routes = {"single server": replace(direct, port=3307), "group": direct, "group through a proxy": city.proxies[0]}
    found: dict[str, list[float]] = {name: [] for name in routes}
    try:
        city.run_on(host.name, "sh", "-c", SINGLE_SERVER.format(client=" ".join(CLIENT)))
        wait_for(lambda: cluster.query_value(routes["single server"], "SELECT 1"), 60)
        for name in [*routes] * 3:
            cluster.wait_for_replay(city, TIMEOUT_S)
            output = run_sysbench(routes[name], "--threads=8", "--time=10", "run")
            found[name] += map(float, re.findall(r"transactions: .*\(([\d.]+) per sec", output))
    finally:
        city.run_on(host.name, "sh", "-c", "systemctl stop single-mysql; rm -rf /var/lib/mysql/work/single")
    print(f"transactions per second: {found}")
    return found
