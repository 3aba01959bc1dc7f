"""Tests the SSH command runner, with the host's command server running as a local process."""

import ast
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer, NotReached
from govcloud.polling import wait_until
from inventories.ansible import SshTarget
from playbooks.controller.connections import (
    _LOGIN_FAILED,
    HostConnections,
    SshConnection,
    build_ssh_command,
    read_server_script,
)
from tests.dr_drills.error_codes import raises_code

SERVE = (sys.executable, "-I", "-S", "-c", read_server_script())
SECONDS = 20.0


@pytest.fixture
def connection() -> Iterator[SshConnection]:
    opened = SshConnection("db-1", SERVE)
    yield opened
    opened.close()


def test_concurrent_commands_each_get_their_own_output(connection: SshConnection) -> None:
    """Slow commands do not block each other, and the output may contain any text."""
    connection.run(("true",), SECONDS)
    began = time.monotonic()
    with ThreadPoolExecutor(8) as pool:
        outputs = list(
            pool.map(lambda n: connection.run(("sh", "-c", f"sleep 1; printf '%s\\n' \"$0\" 第{n}"), SECONDS), range(8))
        )

    assert outputs == [f"sh\n第{n}\n" for n in range(8)]
    assert time.monotonic() - began < 7


def test_failed_command_does_not_raise_no_answer(connection: SshConnection) -> None:
    """Callers must be able to tell a failure from an unknown outcome."""
    with raises_code(OutsideFailed, "host-command-failed", match="3: it is so") as failed:
        connection.run(("sh", "-c", "echo it is so >&2; exit 3"), SECONDS)
    with raises_code(OutsideFailed, "host-command-failed", match="127"):
        connection.run(("no-such-program",), SECONDS)

    assert not isinstance(failed.value, NoAnswer)


def test_timed_out_command_continues_and_the_connection_stays_usable(connection: SshConnection, tmp_path: Path) -> None:
    """A command is never killed halfway."""
    connection.run(("true",), SECONDS)
    with pytest.raises(NoAnswer):
        connection.run(("sh", "-c", f"sleep 1; touch {tmp_path}/done"), 0.3)

    assert connection.run(("echo", "here"), SECONDS) == "here\n"
    assert wait_until((tmp_path / "done").exists, SECONDS, 0.05)


def test_unanswered_request_reports_its_timeout_and_is_forgotten() -> None:
    """The host accepts the login and then never responds, as when its link is cut."""
    connection = SshConnection("db-1", ("sh", "-c", """echo '{"clock": 0}'; exec sleep 60"""))
    assert wait_until(lambda: connection.was_established, SECONDS, 0.02)

    with raises_code(NoAnswer, "host-command-timeout", match=r"db-1: .* 0\.2 s"):
        connection.run(("true",), 0.2)
    assert not connection._waiting
    connection.close()


def test_login_banner_is_ignored() -> None:
    """Some shells print a banner before the command's output."""
    connection = SshConnection("db-1", ("sh", "-c", 'echo Authorised use only; exec "$@"', "sh", *SERVE))

    assert connection.run(("echo", "here"), SECONDS) == "here\n"
    connection.close()


def test_request_that_arrives_after_its_deadline_is_not_run(tmp_path: Path) -> None:
    """A link that recovers may deliver it long after its plan was abandoned."""
    late = f"import time; time.sleep(0.1)\n{read_server_script()}".replace("from __future__ import annotations", "")
    late = late.replace("for line in sys.stdin:", "for line in sys.stdin:\n        time.sleep(1)")
    connection = SshConnection("db-1", (sys.executable, "-I", "-S", "-c", late))
    with pytest.raises(NoAnswer):
        connection.run(("touch", str(tmp_path / "done")), 0.6)
    time.sleep(1.0)

    assert not (tmp_path / "done").exists()
    connection.close()


@pytest.mark.parametrize(
    "argv", [("sh", "-c", "echo Permission denied >&2; exit 255"), ("sh", "-c", "exec 1>&-; exit 0")]
)
def test_failed_login_raises_no_answer_with_the_reason(argv: Sequence[str]) -> None:
    """The reason is the last line that ssh printed."""
    with pytest.raises(NoAnswer, match=r"db-1: (Permission denied|the connection ended)"):
        SshConnection("db-1", argv).run(("true",), SECONDS)


def test_closed_connection_is_reopened_after_a_delay(monkeypatch: pytest.MonkeyPatch) -> None:
    """The delay keeps a host that refuses from being retried constantly."""
    monkeypatch.setattr("playbooks.controller.connections.RECONNECT_DELAY_S", 0.2)
    monkeypatch.setattr("playbooks.controller.connections.build_ssh_command", lambda *_: SERVE)
    hosts = HostConnections({"db-1": ("10.0.0.1", SshTarget(Path("key"), Path("known")))})
    assert hosts.run("db-1", ("echo", "one"), SECONDS) == "one\n"
    with pytest.raises(NoAnswer):
        hosts.run("db-1", ("sh", "-c", "kill $PPID; sleep 5"), SECONDS)
    time.sleep(0.3)

    assert hosts.run("db-1", ("echo", "two"), SECONDS) == "two\n"
    hosts.close()


def test_host_whose_login_failed_is_not_waited_for_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """A host without power must not delay the failover that its loss caused."""
    commands = iter((("false",), ("sleep", "30")))
    monkeypatch.setattr("playbooks.controller.connections.RECONNECT_DELAY_S", 0.2)
    monkeypatch.setattr("playbooks.controller.connections.build_ssh_command", lambda *_: next(commands))
    hosts = HostConnections({"db-1": ("10.0.0.1", SshTarget(Path("key"), Path("known")))})
    hosts.open(("db-1",))
    time.sleep(0.3)
    began = time.monotonic()
    with pytest.raises(NotReached):
        hosts.run("db-1", ("true",), SECONDS)

    assert time.monotonic() - began < SECONDS / 2
    hosts.close()


def test_patient_connections_wait_for_a_slow_login_after_a_failed_one(monkeypatch: pytest.MonkeyPatch) -> None:
    commands = iter((("false",), ("sh", "-c", 'sleep 0.3; exec "$@"', "sh", *SERVE)))
    monkeypatch.setattr("playbooks.controller.connections.RECONNECT_DELAY_S", 0)
    monkeypatch.setattr("playbooks.controller.connections.build_ssh_command", lambda *_: next(commands))
    hosts = HostConnections({"db-1": ("10.0.0.1", SshTarget(Path("key"), Path("known")))}, is_patient=True)
    assert not hosts.open(("db-1",))

    assert hosts.run("db-1", ("echo", "back"), SECONDS) == "back\n"
    hosts.close()


def test_open_does_not_wait_for_an_unreachable_site(monkeypatch: pytest.MonkeyPatch) -> None:
    """It returns soon after the first login, and each failed login has a reason."""
    commands = {"10.0.0.1": SERVE, "10.0.0.2": ("sleep", "60"), "10.0.0.3": ("sh", "-c", "echo No route >&2; exit 255")}
    monkeypatch.setattr("playbooks.controller.connections.build_ssh_command", lambda address, *_: commands[address])
    target = SshTarget(Path("key"), Path("known"))
    hosts = HostConnections({f"db-{n}": (f"10.0.0.{n}", target) for n in (1, 2, 3)})
    began = time.monotonic()

    assert hosts.open(("db-1", "db-2", "db-3"), 50.0)
    assert time.monotonic() - began < 40
    assert {host: why.en for host, why in hosts.list_login_failures().items()} == {
        "db-2": _LOGIN_FAILED.en,
        "db-3": "No route",
    }
    assert not hosts.open(("db-3",), 0.1)
    hosts.close()


def test_open_waits_for_the_first_login_when_all_hosts_are_slow(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise a recovery on overloaded hosts would run without fencing. Later logins are not waited for."""
    commands = {"10.0.0.1": ("sh", "-c", 'sleep 1; exec "$@"', "sh", *SERVE), "10.0.0.2": ("sleep", "60")}
    monkeypatch.setattr("playbooks.controller.connections.LOGIN_TIMEOUT_S", 0.1)
    monkeypatch.setattr("playbooks.controller.connections.SLOW_HOST_FACTOR", 100)
    monkeypatch.setattr("playbooks.controller.connections.build_ssh_command", lambda address, *_: commands[address])
    hosts = HostConnections({f"db-{n}": (f"10.0.0.{n}", SshTarget(Path("key"), Path("known"))) for n in (1, 2)})
    began = time.monotonic()

    assert hosts.open(("db-1", "db-2"))
    assert time.monotonic() - began < 30
    hosts.close()


def test_open_waits_for_new_logins_beside_an_established_connection(monkeypatch: pytest.MonkeyPatch) -> None:
    """`recover` connects to the database hosts first. The other hosts' logins are just as slow, and must not fail."""
    slow = ("sh", "-c", 'sleep 1; exec "$@"', "sh", *SERVE)
    monkeypatch.setattr("playbooks.controller.connections.RECONNECT_DELAY_S", 0.2)
    monkeypatch.setattr("playbooks.controller.connections.build_ssh_command", lambda *_: slow)
    hosts = HostConnections(dict.fromkeys(("db-1", "files-1"), ("10.0.0.1", SshTarget(Path("key"), Path("known")))))
    hosts.open(("db-1",), SECONDS)

    hosts.open(("db-1", "files-1"), SECONDS)

    assert hosts.list_login_failures() == {}
    hosts.close()


def test_ssh_command_uses_the_targets_key_and_never_prompts() -> None:
    """It uses the same key and known hosts as Ansible."""
    target = SshTarget(Path("/run/x.key"), Path("/home/known_hosts"))
    argv = build_ssh_command("10.0.0.1", target)

    assert {"/run/x.key", "BatchMode=yes", 'UserKnownHostsFile="/home/known_hosts"', "debian"} <= set(argv)
    assert argv[-2] == "10.0.0.1"
    assert argv[-1].startswith("sudo -n python3 ")
    assert build_ssh_command("10.0.0.1", SshTarget(target.key, target.known_hosts, user="root"))[-1].startswith(
        "python3 "
    )


def test_command_server_is_python_3_7() -> None:
    """The probes of self-managed servers run through it."""
    assert ast.parse(read_server_script(), feature_version=(3, 7))


def test_command_gets_its_input_and_only_its_own(connection: SshConnection) -> None:
    """Without input a command reads nothing, and in particular not the requests that follow it."""
    assert connection.run(("cat",), SECONDS, "第一行\nsecret") == "第一行\nsecret"
    assert connection.run(("cat",), SECONDS) == ""


def test_output_that_is_no_response_is_skipped() -> None:
    """Root on a department's host can print anything."""
    noise = """printf '%s\\n' 7 '[]' '{"id": []}' '{"clock": "x"}' '{}'; exec "$@" """
    noisy = SshConnection("app-1", ("sh", "-c", noise, "sh", *SERVE))
    try:
        assert noisy.run(("echo", "ok"), SECONDS) == "ok\n"
    finally:
        noisy.close()
