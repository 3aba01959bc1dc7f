"""One connection runs many commands; the host's side runs here as it does there, by another way than ssh."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from dr_drills.failover.hosts.ssh import SshCommandRunner, SshConnection, build_ssh_command, read_server_script
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer, NotReached
from inventories.ansible import SshTarget

SERVE = (sys.executable, "-I", "-S", "-c", read_server_script())
SECONDS = 20.0


@pytest.fixture
def connection() -> Iterator[SshConnection]:
    made = SshConnection("db-1", SERVE)
    yield made
    made.close()


def test_commands_of_one_connection_run_at_once_and_each_gets_its_own_answer(connection: SshConnection) -> None:
    """A long one keeps nobody waiting, and what they print may hold anything."""
    connection.run(("true",), SECONDS)
    began = time.monotonic()
    with ThreadPoolExecutor(8) as pool:
        told = list(
            pool.map(lambda n: connection.run(("sh", "-c", f"sleep 1; printf '%s\\n' \"$0\" 第{n}"), SECONDS), range(8))
        )

    assert told == [f"sh\n第{n}\n" for n in range(8)]
    assert time.monotonic() - began < 7


def test_command_that_failed_is_not_one_that_did_not_run(connection: SshConnection) -> None:
    """Who acts goes on from a failure, and looks again after no answer."""
    with pytest.raises(OutsideFailed, match="exit code 3: it is so") as failed:
        connection.run(("sh", "-c", "echo it is so >&2; exit 3"), SECONDS)
    with pytest.raises(OutsideFailed, match="exit code 127"):
        connection.run(("no-such-program",), SECONDS)

    assert not isinstance(failed.value, NoAnswer)


def test_command_that_takes_too_long_goes_on_and_its_connection_stays(
    connection: SshConnection, tmp_path: Path
) -> None:
    """What was begun on a host is not cut short, and others are answered."""
    connection.run(("true",), SECONDS)
    with pytest.raises(NoAnswer):
        connection.run(("sh", "-c", f"sleep 1; touch {tmp_path}/done"), 0.3)

    assert connection.run(("echo", "here"), SECONDS) == "here\n"
    until = time.monotonic() + SECONDS
    while not (tmp_path / "done").exists():
        assert time.monotonic() < until
        time.sleep(0.05)


def test_greeting_of_a_host_is_no_answer() -> None:
    """Some shells greet whoever comes."""
    connection = SshConnection("db-1", ("sh", "-c", 'echo Authorised use only; exec "$@"', "sh", *SERVE))

    assert connection.run(("echo", "here"), SECONDS) == "here\n"
    connection.close()


def test_order_that_arrives_too_late_is_not_carried_out(tmp_path: Path) -> None:
    """A line that was dark may deliver it long after its plan was given up."""
    late = f"import time; time.sleep(0.1)\n{read_server_script()}".replace("from __future__ import annotations", "")
    late = late.replace("for line in sys.stdin:", "for line in sys.stdin:\n        time.sleep(1)")
    connection = SshConnection("db-1", (sys.executable, "-I", "-S", "-c", late))
    with pytest.raises(NoAnswer):
        connection.run(("touch", str(tmp_path / "done")), 0.6)
    time.sleep(1.0)

    assert not (tmp_path / "done").exists()
    connection.close()


@pytest.mark.parametrize(
    "words", [("sh", "-c", "echo Permission denied >&2; exit 255"), ("sh", "-c", "exec 1>&-; exit 0")]
)
def test_host_that_lets_nobody_in_gives_no_answer_and_says_why(words: Sequence[str]) -> None:
    """The last words of ssh are the reason."""
    with pytest.raises(NoAnswer, match=r"db-1: (Permission denied|the connection ended)"):
        SshConnection("db-1", words).run(("true",), SECONDS)


def test_host_whose_connection_ended_is_entered_anew(monkeypatch: pytest.MonkeyPatch) -> None:
    """After a pause, so that a host that refuses is not asked all the time."""
    monkeypatch.setattr("dr_drills.failover.hosts.ssh.RECONNECT_DELAY_S", 0.2)
    monkeypatch.setattr("dr_drills.failover.hosts.ssh.build_ssh_command", lambda *_: SERVE)
    hosts = SshCommandRunner({"db-1": ("10.0.0.1", SshTarget(Path("key"), Path("known")))})
    assert hosts.run("db-1", ("echo", "one"), SECONDS) == "one\n"
    with pytest.raises(NoAnswer):
        hosts.run("db-1", ("sh", "-c", "kill $PPID; sleep 5"), SECONDS)
    time.sleep(0.3)

    assert hosts.run("db-1", ("echo", "two"), SECONDS) == "two\n"
    hosts.close()


def test_host_that_did_not_let_us_in_is_not_waited_for_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """A host without power must not hold up what is done because it has none."""
    ways = iter((("false",), ("sleep", "30")))
    monkeypatch.setattr("dr_drills.failover.hosts.ssh.RECONNECT_DELAY_S", 0.2)
    monkeypatch.setattr("dr_drills.failover.hosts.ssh.build_ssh_command", lambda *_: next(ways))
    hosts = SshCommandRunner({"db-1": ("10.0.0.1", SshTarget(Path("key"), Path("known")))})
    hosts.open(("db-1",))
    time.sleep(0.3)
    began = time.monotonic()
    with pytest.raises(NotReached):
        hosts.run("db-1", ("true",), SECONDS)

    assert time.monotonic() - began < SECONDS / 2
    hosts.close()


def test_hosts_of_a_dark_site_are_not_waited_for_where_others_let_us_in(monkeypatch: pytest.MonkeyPatch) -> None:
    """Who opens a cloud in an emergency has no time for those that are lost; why they are silent is told."""
    ways = {"10.0.0.1": SERVE, "10.0.0.2": ("sleep", "60"), "10.0.0.3": ("sh", "-c", "echo No route >&2; exit 255")}
    monkeypatch.setattr("dr_drills.failover.hosts.ssh.build_ssh_command", lambda address, _: ways[address])
    door = SshTarget(Path("key"), Path("known"))
    hosts = SshCommandRunner({f"db-{n}": (f"10.0.0.{n}", door) for n in (1, 2, 3)})
    began = time.monotonic()

    assert hosts.open(("db-1", "db-2", "db-3"), 50.0)
    assert time.monotonic() - began < 40
    assert {host: why.en for host, why in hosts.list_login_failures().items()} == {
        "db-2": "it does not let us in",
        "db-3": "No route",
    }
    assert not hosts.open(("db-3",), 0.1)
    hosts.close()


def test_host_is_entered_by_the_keys_of_its_door_and_never_by_a_question() -> None:
    """As Ansible enters it: the same key, the same known hosts."""
    door = SshTarget(Path("/run/x.key"), Path("/home/known_hosts"))
    words = build_ssh_command("10.0.0.1", door)

    assert {"/run/x.key", "BatchMode=yes", 'UserKnownHostsFile="/home/known_hosts"', "debian"} <= set(words)
    assert words[-2] == "10.0.0.1"
    assert words[-1].startswith("sudo -n python3 ")
    assert build_ssh_command("10.0.0.1", SshTarget(door.key, door.known_hosts, user="root"))[-1].startswith("python3 ")
