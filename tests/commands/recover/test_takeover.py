"""What `recover` does about another command: one that holds the cloud's lock, or one that was interrupted."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from commands.recover import run as recover
from dr_drills.recovery import handover, resume
from govcloud import locks
from govcloud.errors import GateRefused
from tests.commands.recover.test_run import FakeInspector
from tests.dr_drills.repair.model import Failure, ModelCloud, get_host
from tests.topology.planning.sites import DR
from tests.topology.planning.test_recovery import STATES
from tests.topology.planning.walks import move_to_dr
from topology.planning.cluster_state import Tristate
from topology.planning.steps import PlanKind

HOLDER = """
import signal, sys, pathlib, threading
from govcloud.locks import hold_cloud_lock
signal.signal(signal.SIGTERM, getattr(signal, sys.argv[3]))
ballast = b"x" * 200_000_000  # A large process with threads loses its /proc entries well before its locks.
for _ in range(20):
    threading.Thread(target=threading.Event().wait, daemon=True).start()
with hold_cloud_lock(pathlib.Path(sys.argv[1]), sys.argv[2]):
    print(flush=True)
    sys.stdin.read()
"""


@pytest.fixture
def city(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeInspector:
    """A cloud with a stopped service."""
    monkeypatch.setattr(recover, "CONFIRM_S", 0)
    monkeypatch.setattr(locks, "STOP_GRACE_S", 2)
    model = ModelCloud.from_truth(STATES["well"][0]).fail(Failure(get_host("dns", "b"), "pdns.service"))
    return FakeInspector(model, tmp_path, monkeypatch)


@contextmanager
def run_other(city: FakeInspector, command: str, on_term: str = "SIG_DFL") -> Iterator[subprocess.Popen[bytes]]:
    (home := city.deployed.home).make()
    argv = [sys.executable, "-c", HOLDER, str(home.lock), command, on_term]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        assert process.stdout.readline()
        yield process


@pytest.mark.parametrize(("on_term", "code"), [("SIG_DFL", -15), ("SIG_IGN", -9)])
def test_outage_stops_the_deployment_before_any_repair(city: FakeInspector, on_term: str, code: int) -> None:
    """A command that ignores the request is killed."""
    city.served = Tristate.NO
    with run_other(city, "govcloud deploy", on_term) as other:
        city.recover(yes=True)

        assert other.wait(5) == code
    assert len(city.orders) == 1


@pytest.mark.parametrize(("command", "served"), [("govcloud deploy", Tristate.YES), ("govcloud recover", Tristate.NO)])
def test_yes_spares_a_recovery_and_a_deployment_without_outage(
    city: FakeInspector, command: str, served: Tristate
) -> None:
    """A deployment stops services on purpose, and two recoveries must not stop each other."""
    city.served = served
    with run_other(city, command) as other:
        with pytest.raises(GateRefused, match=command):
            city.recover(yes=True)

        assert (other.poll(), city.orders) == (None, [])


def test_operator_can_stop_a_deployment_without_outage(city: FakeInspector, monkeypatch: pytest.MonkeyPatch) -> None:
    """That takes a question of its own."""
    questions = []
    monkeypatch.setattr(recover, "require_confirmation", lambda _, question: questions.append(question))
    with run_other(city, "govcloud deploy") as other:
        assert (city.recover()[0], other.wait(5)) == (0, -15)
    assert questions == [recover.RUN_REPAIRS, recover.STOP_OTHER]


def test_resumed_move_to_the_dr_site_is_not_undone(city: FakeInspector, monkeypatch: pytest.MonkeyPatch) -> None:
    """A second run of the command does fail back."""
    interrupted, runs = ["city-switchover-1"], []

    def execute_run(_console, run, result) -> int:
        runs.append(run)
        result.plan_kinds.add(PlanKind.CITY_SWITCHOVER if run == "resumed" else PlanKind.FAILBACK)
        city.model = ModelCloud.from_truth(move_to_dr() if run == "resumed" else STATES["well"][0])
        return 0

    monkeypatch.setattr(resume, "find_interrupted_recovery", lambda _: interrupted.pop() if interrupted else "")
    monkeypatch.setattr(handover, "close_stranded_move", lambda *_: False)
    monkeypatch.setattr(resume, "resume_run", lambda *_, **__: "resumed")
    monkeypatch.setattr(
        "dr_drills.recovery.run.start_recovery", lambda planned, *_, **__: planned.resolved.courses[0].kind
    )
    monkeypatch.setattr(recover, "execute_run", execute_run)

    city.recover(yes=True)
    assert (runs, city.model.truth.acknowledges(DR)) == (["resumed"], True)
    assert (city.recover(yes=True)[0], runs) == (0, ["resumed", PlanKind.FAILBACK])
