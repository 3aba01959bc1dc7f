"""Failures on the operator's machine: interrupts, a full disk, corrupt state, concurrent runs and edited input."""

import os
import pty
import re
import select
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.files import find_files
from tests.lab import town
from tests.lab.command import PROGRAM, RunningCommand
from tests.lab.conftest import TestCity
from tests.lab.fault_proxy import Fault
from tests.lab.single_site import LAB
from tests.lab.two_sites import TwoSiteDeployment, two_site_deployment

pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(600)]

ROOM = 32 * 1024
"""Bytes left on a disk that fills up in the middle of a run."""
HELD_S = 60.0
PROMPT = "Type yes to continue:"


@pytest.fixture(scope="module")
def twin(testcity: TestCity, tmp_path_factory: pytest.TempPathFactory) -> Iterator[TwoSiteDeployment]:
    """Two sites with two small departments, one of which has a server and so a private key."""
    with two_site_deployment(testcity, tmp_path_factory.mktemp("local"), "localtown", "127.0.77.2") as twin:
        twin.add(l_base=town.department("idle"), l_keys=town.department("plain"))
        twin.deploy()
        yield twin


@contextmanager
def _held(twin: TwoSiteDeployment) -> Iterator[Fault]:
    """Hold the first new network of the near site up while the block runs, or until it is freed."""
    fault = Fault("slow", "POST", r"/v2\.0/networks", seconds=HELD_S)
    with twin.proxy.spoiled(fault):
        try:
            yield fault
        finally:
            fault.freed.set()


def _reached(fault: Fault, run: RunningCommand) -> None:
    """Wait until a deployment stands before what is held up."""
    while not fault.hits:
        assert run.process.poll() is None, run.wait().text
        time.sleep(0.01)


def _journals(twin: TwoSiteDeployment) -> list[Path]:
    return [path for path in twin.state.glob("states/*.journal") if path.stat().st_size]


def test_interrupt_exits_with_130_and_a_consistent_state(twin: TwoSiteDeployment) -> None:
    """Ctrl-C lets running operations finish and starts no others; the next deployment continues."""
    twin.add(i_one=town.department("idle"), i_two=town.department("idle"))
    with _held(twin) as network:
        run = twin.start()
        _reached(network, run)
        run.signal(signal.SIGINT)
        told = run.wait_for_stderr("stopping:")
        network.freed.set()
        ended = run.wait()

    assert ended.code == 130, ended.text
    assert ended.document["interrupted"]
    assert "interrupted" in {error["code"] for error in ended.document["errors"]}
    assert "Traceback" not in told + ended.err
    assert _journals(twin) == [], "an operation was left open although it was waited for"
    assert twin.deploy().document["stacks"] != [], "the interruption came too late to interrupt anything"
    twin.assert_equal_sites()


def test_concurrent_deployment_is_refused_and_names_the_first(twin: TwoSiteDeployment) -> None:
    """The error names the lock holder, and the first deployment is not disturbed."""
    twin.add(l_second=town.department("idle"))
    with _held(twin) as network:
        first = twin.start()
        _reached(network, first)
        second = twin.deploy(expect=4)
        network.freed.set()
        ended = first.wait()

    assert str(first.process.pid) in second.document["error"]["what"]
    assert "govcloud deploy" in second.document["error"]["what"]
    assert ended.code == 0, ended.text


@pytest.mark.parametrize("room", [0, ROOM])
def test_full_disk_stops_the_run_and_loses_nothing(twin: TwoSiteDeployment, room: int) -> None:
    """No operation starts on a full disk, and the same command completes once there is space."""
    twin.add(**{f"disk-{room}": town.department("idle")})
    ballast = twin.govcloud.home / "ballast"
    _fill(ballast, room)
    try:
        ended = twin.deploy(expect=5)
    finally:
        ballast.unlink()

    told = ended.out + ended.err
    assert re.search("no space left on the disk|the disk is full", told), ended.text
    assert str(twin.govcloud.home) in told
    assert "internal error" not in told
    twin.deploy()
    twin.assert_equal_sites()


def _fill(ballast: Path, room: int) -> None:
    """Fill the disk that `ballast` is on but for `room` bytes."""
    disk = os.statvfs(ballast.parent)
    with ballast.open("wb") as file:
        file.truncate(0)
        os.posix_fallocate(file.fileno(), 0, max(1, disk.f_bavail * disk.f_frsize - room))


@pytest.mark.parametrize("suffix", [".json", ".journal"])
def test_corrupt_state_file_fails_only_its_stack(twin: TwoSiteDeployment, suffix: str) -> None:
    """The file is named and left unchanged; once it is restored, the deployment completes."""
    stack = f"{twin.name}.{twin.near}.l-base"
    path = twin.state / "states" / f"{stack}{suffix}"
    sound = path.read_bytes()
    damaged = b'{"version": 3, "dep' if suffix == ".json" else b"00000000 {}\n"
    twin.change(*((f"departments/{name}/quota/vcpus", 50 + len(suffix)) for name in ("l-base", "l-keys")))
    path.write_bytes(damaged)
    try:
        ended = twin.deploy(expect=3)
        left = path.read_bytes()
    finally:
        path.write_bytes(sound)

    verdicts = {row["stack"]: row["verdict"] for row in ended.document["stacks"]}
    assert verdicts.pop(stack) == "failed"
    assert set(verdicts.values()) == {"done"}
    assert len(ended.document["errors"]) == 1
    assert str(path) in ended.document["errors"][0]["where"] + ended.document["errors"][0]["what"]
    assert left == damaged
    twin.deploy()
    twin.assert_equal_sites()


class Terminal:
    """A deployment on a terminal of its own, which asks before it acts."""

    def __init__(self, twin: TwoSiteDeployment) -> None:
        self._ours, theirs = pty.openpty()
        words: list[str | Path] = [PROGRAM, "deploy", twin.path]
        environ = {**twin.govcloud.environ, "TERM": "xterm", "COLUMNS": "200"}
        self._process = subprocess.Popen(words, env=environ, stdin=theirs, stdout=theirs, stderr=theirs)
        os.close(theirs)
        self.text = ""

    def wait_for(self, words: str, seconds: float = 60.0) -> None:
        until = time.monotonic() + seconds
        while words not in self.text:
            assert time.monotonic() < until, self.text
            if select.select([self._ours], [], [], 0.2)[0]:
                self._read()

    def _read(self) -> bool:
        try:
            data = os.read(self._ours, 65536)
        except OSError:
            return False
        self.text += data.decode("utf-8", "replace")
        return bool(data)

    def type(self, words: str) -> None:
        os.write(self._ours, f"{words}\n".encode())

    def code(self) -> int:
        """Read to the end and return the exit code."""
        while self._read():
            pass
        os.close(self._ours)
        return self._process.wait(timeout=60)


def test_topology_edited_during_the_prompt_is_not_deployed(twin: TwoSiteDeployment) -> None:
    """A confirmation applies only to the plan shown; the next run deploys the new plan."""
    twin.add(q_first=town.department("idle"))
    twin.proxy.forget()
    asked = Terminal(twin)
    asked.wait_for(PROMPT)
    twin.change(("departments/q-first/quota/vcpus", 44))
    asked.type("yes")

    assert asked.code() == 4, asked.text
    assert "changed after the plan" in asked.text
    assert not [call for call in twin.proxy.calls if call.changes]
    again = Terminal(twin)
    again.wait_for(PROMPT)
    again.type("yes")
    assert again.code() == 0, again.text
    twin.assert_equal_sites()


def test_any_answer_but_yes_changes_nothing(twin: TwoSiteDeployment) -> None:
    """Even `y` is not accepted."""
    twin.add(n_first=town.department("idle"))
    twin.proxy.forget()
    asked = Terminal(twin)
    asked.wait_for(PROMPT)
    asked.type("y")

    assert asked.code() == 4, asked.text
    assert not [call for call in twin.proxy.calls if call.changes]
    twin.deploy()


def test_secrets_never_appear_in_plain_text(twin: TwoSiteDeployment) -> None:
    """No password, passphrase, private key or token is in the state, the output or a command line."""
    twin.proxy.forget()
    twin.add(s_keys=town.department("plain"))
    run = twin.start("--debug")
    lines = set()
    while run.process.poll() is None:
        lines |= _command_lines()
        time.sleep(0.05)
    ended = run.wait()
    secrets = _secrets(twin)
    exported = twin.govcloud.run("state", "export", f"{twin.name}.{twin.near}.s-keys").out
    places = {str(path): path.read_bytes() for path in find_files(twin.govcloud.home)}
    passphrase = places.pop(str(twin.govcloud.home / "passphrase"))
    places |= {"stdout": ended.out.encode(), "stderr": ended.err.encode(), "export": exported.encode()}
    places |= {line: line.encode() for line in lines}

    assert ended.code == 0, ended.text
    assert secrets["passphrase"].encode() in passphrase
    assert sum(b"s-keys" in data for data in places.values()) > 5, "the search looks where names are found"
    assert any(str(PROGRAM) in line for line in lines)
    found = [(what, where) for what, text in secrets.items() for where, data in places.items() if text.encode() in data]
    assert found == []


def _secrets(twin: TwoSiteDeployment) -> dict[str, str]:
    """Return what must not be found, by kind; keys and passwords as the proxy saw them pass."""
    calls = twin.proxy.calls
    users = "".join(call.body for call in calls if call.path.endswith("/v3/users"))
    keys = "".join(call.answer for call in calls if call.path.endswith("/os-keypairs"))
    private = re.search(r'"private_key": ?"-----BEGIN[^\\]*\\n([^\\]+)\\n', keys)
    password = re.search(r'"password": ?"([^"]+)"', users)
    assert private, keys
    assert password, users
    return {
        "administrator's password": twin.password,
        "passphrase": (twin.govcloud.home / "passphrase").read_text(encoding="utf-8").strip(),
        "private key": private[1],
        "builder's password": password[1],
        **{f"token {number}": token for number, token in enumerate(twin.proxy.tokens)},
    }


def _command_lines() -> set[str]:
    """Return the command lines of all processes of this machine."""
    found = set()
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            found.add(path.read_bytes().replace(b"\0", b" ").decode("utf-8", "replace"))
        except OSError:
            continue
    return found
