"""Creates, reads and deletes the marker rows: uniquely named rows that a drill's test clients write to detect loss."""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import partial
from hashlib import sha256
from itertools import chain

from dr_drills.workloads.database_targets import DatabaseTarget, list_database_targets
from dr_drills.workloads.engines import CLIENT_ENGINES, MarkerStore
from govcloud.parallel import BackgroundCalls, NoAnswer, describe_exception
from govcloud.text import Text, join_texts
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from inventories.fleet import Fleet

DATABASE_TIMEOUT_S = 10.0
"""The timeout for connecting through each proxy, and for each statement."""


def get_marker_table_name(run: str) -> str:
    """Return the name of the table that a drill's test clients write to. It is a valid SQL name for any run ID.

    Application clients also send this name as the label of their requests, so that their rows can be found.
    """
    return f"drill_{sha256(run.encode()).hexdigest()[:16]}"


@dataclass(frozen=True)
class MarkerTables:
    """The rows (markers) that one drill's test clients write, in all their databases.

    `services` limits the clusters that are reached through the built-in SQL probe.
    """

    fleet: Fleet
    credentials: ProbeCredentials
    run: str
    services: Collection[str] | None = None

    def prepare(self) -> None:
        """Create in each database the table that the drill's test clients write to. Raises NoAnswer."""
        self._run_in_each_database(lambda table: table.create())

    def read_markers(self) -> frozenset[str]:
        """Return the IDs of the test writes now on the primaries. Raises NoAnswer if any database cannot be read."""
        return frozenset(chain(*self._run_in_each_database(lambda table: table.read())))

    def delete_markers(self) -> None:
        """Delete the table and the rows that the drill's test clients wrote. Idempotent. Raises NoAnswer."""
        self._run_in_each_database(lambda table: table.drop())

    def _run_in_each_database[Result](self, work: Callable[[MarkerStore], Result]) -> list[Result]:
        targets = {one.service: one for one in list_database_targets(self.fleet, self.credentials, self.services)}
        return [self._run_on_primary(target, work) for target in targets.values()]

    def _run_on_primary[Result](self, target: DatabaseTarget, work: Callable[[MarkerStore], Result]) -> Result:
        """Call `work` with the table through the first proxy that works, and return its result.

        All proxies are tried at once. Waiting in turn for those at lost sites would add to the measured outage.
        """
        engine, name = CLIENT_ENGINES[target.kind], get_marker_table_name(self.run)

        def log_in(login: DatabaseLogin) -> None:
            engine.open_session(login, self.credentials, DATABASE_TIMEOUT_S, writes=True).close()

        logins = BackgroundCalls({login: partial(log_in, login) for login in target.write_logins})
        hosts = {host.address: host.name for host in self.fleet.hosts}
        reasons = [Text(f"{target.service}: no proxy routes to a primary", f"{target.service}：没有代理可访问主库")]
        while finished := logins.take_next(None):
            login, error = finished
            if error is None:
                try:
                    return work(engine.open_marker_table(name, target, login, self.credentials, DATABASE_TIMEOUT_S))
                except NoAnswer as failure:
                    error = failure
            host, why = hosts.get(login.address, login.address), describe_exception(error)
            reasons.append(Text(f"{host}: {why.en}", f"{host}：{why.zh}"))
        raise NoAnswer(join_texts(*reasons), code="marker-database-unavailable")
