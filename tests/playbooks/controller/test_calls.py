"""Calls travel with their code to a real process, and every fault ends them in one known way."""

import os
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from importlib import import_module
from itertools import repeat
from pathlib import Path
from types import ModuleType

import pytest

from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from inventories.ansible import SshTarget
from playbooks.controller.calls import CallFailed, OtherRevision
from playbooks.controller.connections import HostConnections, SshConnection, build_ssh_command
from playbooks.controller.host_package import read_needed_sources
from playbooks.host import calls
from playbooks.host.program_call import RunProgram
from tests.dr_drills.error_codes import raises_code

SESSION = "192.0.2.1 40000 192.0.2.2 22"
SAMPLES = '''
import os, pathlib, time
from dataclasses import dataclass
from playbooks.host.calls import Call, Failed, PausingCall, Progress, ResidentCall, read_input

@dataclass(frozen=True)
class Sum:
    total: int

@dataclass(frozen=True)
class Add(Call[Sum]):
    numbers: tuple
    def run(self, channel):
        print("stray output")
        if not self.numbers:
            raise Failed("nothing\\x1b to add", "empty")
        return {"total": "many"} if "x" in self.numbers else Sum(sum(self.numbers))

@dataclass(frozen=True)
class Locate(ResidentCall[tuple[int, str]]):
    delay_s: float
    def run(self, channel):
        time.sleep(self.delay_s)
        return os.getpid(), os.environ["SSH_CONNECTION"]

@dataclass(frozen=True)
class Die(Call[None]):
    def run(self, channel):
        os.kill(os.getpid(), 9)

@dataclass(frozen=True)
class Count(PausingCall[int, str]):
    """Counts its input, and records how it ended."""
    record: str
    def run(self, channel):
        outcome = "interrupted"
        try:
            channel.report(Progress("counting", 1, 2))
            self.pause(channel, sum(map(len, read_input())))
            return (outcome := "done")
        finally:
            pathlib.Path(self.record).write_text(outcome)
'''


@dataclass
class SamplesHost(HostConnections):
    """A host whose installed package has only its revision. `shell` surrounds the process of a long call."""

    folder: Path
    shell: str = 'exec "$@"'
    silence_s: float = 60

    def __post_init__(self) -> None:
        login = build_ssh_command("127.0.0.1", SshTarget(Path("key"), Path("known"), user="root"))[-1]
        self.connection = SshConnection("db-1", ("env", f"SSH_CONNECTION={SESSION}", "sh", "-c", f"exec {login}"))

    def _get_connection(self, host):
        return self.connection

    def _build_login(self, host, argv):
        return ["sh", "-c", self.shell, "sh", *argv]

    def _read_sources(self, call):
        sources = {**read_needed_sources("playbooks.host.program_call"), "sample_calls": SAMPLES}
        for old, new in {
            "= 5.0, 60.0": f"= 0.1, {self.silence_s}",
            "/usr/local/lib/govcloud": str(self.folder),
        }.items():
            sources = {name: text.replace(old, new) for name, text in sources.items()}
        return sources


@pytest.fixture
def samples(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ModuleType:
    (tmp_path / "sample_calls.py").write_text(SAMPLES)
    monkeypatch.syspath_prepend(tmp_path)
    return import_module("sample_calls")


@pytest.fixture
def host(tmp_path: Path) -> Iterator[SamplesHost]:
    (tmp_path / "REVISION").write_text(f"{calls.REVISION}\n")
    opened = SamplesHost(tmp_path)
    yield opened
    opened.connection.close()


@pytest.fixture(params=["call", "perform"])
def ask(request, host):
    return lambda call: getattr(host, request.param)("db-1", call)


def test_reply_has_its_declared_type(ask, samples) -> None:
    assert ask(samples.Add((1, 2))) == samples.Sum(3)


def test_failure_keeps_its_cause_and_cannot_control_the_terminal(ask, samples) -> None:
    with pytest.raises(CallFailed) as failed:
        ask(samples.Add(()))
    with pytest.raises(CallFailed, match="TypeError") as crashed:
        ask(samples.Add((None,)))

    assert (failed.value.cause, crashed.value.cause) == ("empty", calls.CRASHED)
    assert "\x1b" not in failed.value.say("en")
    assert {one.document("en")["kind"] for one in (failed.value, OtherRevision("db-1"))} == {"OutsideFailed"}


def test_resident_calls_share_the_servers_process_and_outlive_a_crash(host, samples) -> None:
    (host.folder / "REVISION").unlink()
    with ThreadPoolExecutor(8) as pool:
        replies = set(pool.map(lambda _: host.call("db-1", samples.Locate(0.05)), range(8)))
    with pytest.raises(CallFailed, match="ValueError"):
        host.call("db-1", samples.Locate(-1))

    assert replies == {host.call("db-1", samples.Locate(0))} == {(host.connection._ssh.pid, SESSION)}


def test_outcome_is_unknown_after_a_wrong_reply_or_a_killed_process(ask, samples) -> None:
    with raises_code(NoAnswer, "host-reply-unreadable"):
        ask(samples.Add(("x",)))
    with pytest.raises(NoAnswer):
        ask(samples.Die())


@pytest.mark.parametrize("installed", [None, calls.REVISION + 1], ids=["older", "newer"])
def test_only_recovery_runs_on_a_host_of_another_revision(host, ask, samples, installed) -> None:
    (host.folder / "REVISION").unlink()
    if installed:
        (host.folder / "REVISION").write_text(str(installed))

    with pytest.raises(OtherRevision):
        ask(samples.Add((1,)))
    ask(RunProgram(["touch", str(host.folder / "ran")]))
    assert (host.folder / "ran").exists()


def test_paused_call_finishes_only_when_resumed(host, samples, tmp_path: Path) -> None:
    record, shown = tmp_path / "record", []
    host.shell = 'echo Authorised use only; exec "$@"'
    with host.start("db-1", samples.Count(str(record)), shown.append, [bytes(1 << 20), b"", b"\n1\n"]) as running:
        assert running.wait_for_pause() == (1 << 20) + 3
        assert running.resume() == "done"
    assert shown == [calls.Progress("counting", 1, 2)]

    with host.start("db-1", samples.Count(str(record))) as running:
        running.wait_for_pause()
    assert record.read_text() == "interrupted"


def test_output_arrives_whole_and_ends_with_the_programs_failure(host) -> None:
    content = os.urandom(5 << 20)
    with host.start("db-1", RunProgram(["cat"]), chunks=[content]) as running:
        assert b"".join(running.read_output()) == content
    with host.start("db-1", RunProgram(["sh", "-c", "echo half; exit 3"]), chunks=repeat(b"unread")) as running:
        with pytest.raises(CallFailed) as failed:
            list(running.read_output())
        assert failed.value.cause == "3"


def test_input_that_fails_is_never_taken_for_complete(host, tmp_path: Path) -> None:
    def fail() -> Iterator[bytes]:
        yield b"half"
        raise ValueError

    with pytest.raises(ValueError):
        host.perform("db-1", RunProgram(["sh", "-c", f"cat >/dev/null && touch {tmp_path}/whole"]), chunks=fail())

    assert not (tmp_path / "whole").exists()


@pytest.mark.parametrize("filter_", ["head -c 12", "sed -u 's/reply/r\"/'"], ids=["cut", "garbled"])
def test_damaged_reply_is_no_answer(host, samples, filter_: str) -> None:
    host.shell = f'"$@" | {filter_}'
    with pytest.raises(NoAnswer):
        host.perform("db-1", samples.Add((1,)))


def test_controller_gives_up_a_host_that_hangs(host, samples, tmp_path: Path, monkeypatch) -> None:
    with host.start("db-1", samples.Count(str(tmp_path / "record"))) as running:
        running.wait_for_pause()
        os.kill(running.process.pid, signal.SIGSTOP)
        monkeypatch.setattr(calls, "PULSE_SECONDS", 0.1)
        monkeypatch.setattr(calls, "SILENCE_SECONDS", 0.5)
        with raises_code(NoAnswer, "host-command-timeout"):
            running.resume()


def test_host_gives_up_a_controller_that_is_silent(host, samples, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(calls, "PULSE_SECONDS", 3600)
    host.silence_s, record = 0.5, tmp_path / "record"
    with host.start("db-1", samples.Count(str(record))):
        assert wait_until(lambda: record.exists() and record.read_text() == "interrupted", 60, 0.05)
