"""The agent's state machine, on a host whose systemd, HAProxy and clock are simulated."""

from dataclasses import dataclass, field, replace

import pytest

from playbooks.host.applications.checks import UNREACHABLE
from playbooks.host.applications.coordinator import LeaseView
from playbooks.host.applications.health import FAILED, READY, STANDBY, STARTING
from playbooks.host.applications.lease import HOLD_SECONDS, TAKEOVER_SECONDS, Candidacy
from playbooks.host.applications.supervisor import Hold, SupervisedHost, Supervisor
from tests.playbooks.host.applications.hosts import build_settings

UNIT = "desk.service"


@dataclass
class Check:
    problem: str | None = ""

    def read(self) -> str | None:
        return self.problem

    def pause(self) -> None:
        pass


@dataclass
class Host:
    """Stands for the units, the proxy, the lease and the kill timer, and asserts the rules of `run: one` throughout."""

    is_single: bool
    now: float = 1000.0
    state: str = "inactive"
    permitted: bool = False
    crashes: bool = False
    ignores_stop: bool = False
    unmounted: str = ""
    starts: int = 0
    requests: int = 0
    accepts: bool | None = None
    gets_lease: bool = True
    lease: LeaseView = field(default_factory=lambda: LeaseView(holder="roads-desk-west-1", is_database_reachable=True))
    candidacy: Candidacy | None = None
    kill_at: float | None = None
    readiness: Check = field(default_factory=Check)
    needs: Check = field(default_factory=Check)

    def start_agent(self) -> Host:
        timer, settings = (
            self if self.is_single else None,
            build_settings(run="one" if self.is_single else "everywhere"),
        )
        parts = SupervisedHost(self, self, self.readiness, self.needs, self.declare, timer, lambda: self.now)
        self.supervisor = Supervisor(settings, parts)
        return self

    def run(self, seconds: float, hold: Hold | None = None) -> str:
        for _ in range(int(seconds * 2)):
            self.now += 0.5
            self.supervisor.step(hold)
            if self.is_single and (self.permitted or self.has_processes()):
                assert self.now < self.lease.deadline
                assert self.kill_at is not None
                assert self.now < self.kill_at < self.lease.deadline - HOLD_SECONDS + TAKEOVER_SECONDS
        return self.supervisor.health.state

    def declare(self, candidacy: Candidacy) -> LeaseView:
        self.candidacy = candidacy
        if candidacy is Candidacy.UNAVAILABLE:
            assert not self.has_processes()
            self.lease = replace(self.lease, deadline=0)
        elif self.gets_lease:
            self.lease = replace(self.lease, deadline=self.now + HOLD_SECONDS)
        return self.lease

    def read_states(self) -> dict[str, str]:
        return {UNIT: self.state}

    def find_unmounted_folder(self, states) -> str:
        return self.unmounted

    def mount_folders(self, states) -> None:
        pass

    def is_permitted(self) -> bool:
        return self.permitted

    def permit(self) -> None:
        assert self.kill_at or not self.is_single
        self.permitted = True

    def start(self, units) -> None:
        assert self.permitted
        self.starts, self.state = self.starts + 1, "failed" if self.crashes else "active"

    def stop(self) -> None:
        self.permitted = False
        self.state = "deactivating" if self.ignores_stop and self.has_processes() else "inactive"

    def kill(self) -> None:
        self.permitted, self.state = False, "failed"

    def clear_failures(self) -> None:
        self.state = "inactive"

    def has_processes(self) -> bool:
        return self.state in {"active", "deactivating"}

    def admit_clients(self, *, accept: bool, keep_alive: bool) -> None:
        self.accepts = accept

    def count_requests(self) -> int:
        return self.requests

    def arm(self, moment: float) -> None:
        self.kill_at = moment

    def disarm(self) -> None:
        self.kill_at = None


@pytest.mark.parametrize("is_single", [False, True])
def test_program_starts_after_its_needs_and_serves_once_ready(*, is_single: bool) -> None:
    """Waiting for a need is no failure, however long it takes, and takes no lease."""
    host = Host(is_single, unmounted="/srv/desk/uploads", needs=Check("waiting"), readiness=Check("503")).start_agent()
    assert (host.run(300), host.starts) == (STARTING, 0)
    host.unmounted = ""
    assert (host.run(300), host.starts, host.lease.deadline) == (STARTING, 0, 0)
    host.needs.problem = ""
    assert (host.run(10), host.starts, host.accepts) == (STARTING, 1, False)
    host.readiness.problem = ""
    assert (host.run(1), host.starts, host.accepts) == (READY, 1, True)


def test_update_drains_before_it_stops_the_program() -> None:
    """The instance serves while DNS may still name it, then refuses connections, and stops after its last request."""
    host = Host(is_single=False, requests=1).start_agent()
    host.run(5)

    assert (host.run(6, Hold.UPDATING), host.accepts, host.state) == (STARTING, True, "active")
    assert (host.run(3, Hold.UPDATING), host.accepts, host.state) == (STARTING, False, "active")
    assert not host.supervisor.health.is_held
    host.requests = 0
    assert (host.run(60, Hold.UPDATE_FAILED), host.has_processes(), host.supervisor.health.is_held) == (
        FAILED,
        False,
        True,
    )
    assert host.run(2) == READY


def test_restarted_agent_leaves_a_running_program_alone() -> None:
    """It does not close the port before it knows whether the program answers."""
    host = Host(is_single=False, state="active", permitted=True, accepts=True, readiness=Check(None)).start_agent()

    assert (host.run(2), host.accepts, host.state, host.starts) == (STARTING, True, "active", 0)


def test_crashing_program_is_reported_and_still_restarted() -> None:
    """With `run: everywhere` it recovers by itself."""
    host = Host(is_single=False, crashes=True).start_agent()
    assert host.run(60) == FAILED
    assert 3 < host.starts < 15
    host.crashes = False
    assert host.run(15) == READY


@pytest.mark.parametrize("hold", [None, Hold.UPDATING])
def test_single_instance_is_killed_when_its_lease_ends(hold: Hold | None) -> None:
    """A program that is slow to stop keeps the lease while it can be renewed, and is killed when it cannot."""
    host = Host(is_single=True, ignores_stop=True).start_agent()
    assert host.run(5) == READY
    host.run(30, hold)
    host.gets_lease = False

    host.run(HOLD_SECONDS - 1, hold)
    assert host.has_processes()
    host.run(1, hold)
    assert not host.has_processes()
    assert (host.run(5), host.kill_at, host.accepts) == (STANDBY, None, False)


def test_new_agent_kills_what_runs_without_a_lease() -> None:
    """A permit that an earlier agent left behind is withdrawn too."""
    host = Host(is_single=True, state="active", permitted=True, gets_lease=False, ignores_stop=True).start_agent()

    assert (host.run(3), host.permitted, host.has_processes()) == (STANDBY, False, False)


@pytest.mark.parametrize(("crashes", "problem", "seconds"), [(True, "", 10), (False, "503", 190)])
def test_failing_holder_gives_the_lease_up(*, crashes: bool, problem: str, seconds: int) -> None:
    """It contends again later, behind the hosts that have not failed."""
    host = Host(is_single=True, crashes=crashes, readiness=Check(problem)).start_agent()

    assert (host.run(seconds), host.candidacy, host.has_processes()) == (FAILED, Candidacy.UNAVAILABLE, False)
    host.gets_lease = False
    assert (host.run(40), host.candidacy) == (FAILED, Candidacy.FAILED_BEFORE)


def test_holder_stops_and_releases_for_a_preferred_host() -> None:
    """It does not start again while the handover is due."""
    host = Host(is_single=True).start_agent()
    host.run(5)
    host.lease = replace(host.lease, is_handover_due=True)

    host.run(5)

    assert (host.candidacy, host.has_processes(), host.starts) == (Candidacy.UNAVAILABLE, False, 1)


@pytest.mark.parametrize(("problem", "keeps_lease"), [("503", True), (f"{UNREACHABLE} the cache sessions", False)])
def test_holder_that_is_cut_off_from_its_cache_gives_the_lease_up_at_once(problem: str, *, keeps_lease: bool) -> None:
    """Any other problem may pass within the program's start timeout."""
    host = Host(is_single=True).start_agent()
    assert host.run(10) == READY
    host.readiness.problem = problem
    host.run(3)
    assert (host.has_processes(), host.candidacy is not Candidacy.UNAVAILABLE) == (keeps_lease, keeps_lease)
