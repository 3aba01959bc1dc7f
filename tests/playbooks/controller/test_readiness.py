"""Hosts are checked over SSH before they are configured, with retries for those that are booting."""

import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from govcloud.errors import GovcloudError
from inventories.ansible import SshTarget
from playbooks.controller import readiness
from playbooks.controller.failure_hints import FAILURE_HINTS
from playbooks.controller.readiness import SshProbeResult, check_readiness, ssh_command

DOOR = SshTarget(Path("/run/key"), Path("/home/u/known_hosts"))

FIXES = {hint.id: hint.fix for hint in FAILURE_HINTS}


@pytest.fixture(autouse=True)
def hasty(monkeypatch: pytest.MonkeyPatch) -> None:
    """Try again at once."""
    monkeypatch.setattr(readiness, "RETRY_INTERVAL_S", 0.01)


def answer(
    *, code: int = 0, free: int = 10**6, skew: float = 0.0, err: str = "", out: str | None = None
) -> SshProbeResult:
    """Return the output of a host whose clock is `skew` seconds ahead and whose fuller disk has `free` KiB."""
    now = time.time()
    said = f"{int(now + skew)}\n{10**7}\n{free}\n" if out is None else out
    return SshProbeResult(code, said, err, now, now + 0.1)


def failure(say: Callable[[], SshProbeResult], patience: float = 0.0) -> GovcloudError | None:
    """Return the readiness error for a host that gives this response."""
    found = check_readiness({"db-1": ("10.0.0.2", DOOR)}, {"db-1": patience}, threading.Event(), lambda _, __: say())
    return found.get("db-1")


def test_healthy_host_is_ready() -> None:
    """It has free disk space and a clock that is right within a minute."""
    assert failure(answer) is None
    assert failure(lambda: answer(skew=50)) is None
    assert failure(lambda: answer(skew=-50)) is None


def test_full_disk_is_reported_with_its_free_space() -> None:
    """The fuller of its file systems counts."""
    found = failure(lambda: answer(free=50 * 1024))

    assert found is not None
    assert "50 MiB free" in found.what.en
    assert (found.code, found.fix) == ("host-disk-full", FIXES["disk"])


@pytest.mark.parametrize(("skew", "words"), [(3600, " s ahead"), (-7200, " s behind")])
def test_wrong_clock_is_reported_with_its_offset(skew: float, words: str) -> None:
    """Certificates and leases depend on it."""
    found = failure(lambda: answer(skew=skew))

    assert found is not None
    assert words in found.what.en
    assert (found.code, found.fix) == ("host-clock-skewed", FIXES["clock"])


def test_booting_host_is_waited_for() -> None:
    """The login succeeds after two refusals."""
    answers = [answer(code=255, err="connect to host: Connection refused")] * 2
    assert failure(lambda: answers.pop() if answers else answer(), patience=5) is None
    assert answers == []


def test_unreachable_host_fails_at_the_timeout() -> None:
    """The error has SSH's message and suggests checking the server."""
    found = failure(lambda: answer(code=255, err="warning: x\nconnect to host: No route to host"), patience=0.05)

    assert found is not None
    assert found.what.en.endswith(": connect to host: No route to host")
    assert "warning" not in found.what.en
    assert (found.code, found.fix) == ("host-login-failed", FIXES["silent"])
    assert (found.where, found.exit_code) == ("db-1", 5)


def test_wrong_host_key_fails_without_retries() -> None:
    """Waiting would not change the host key."""
    tries: list[int] = []

    def say() -> SshProbeResult:
        tries.append(1)
        return answer(code=255, err="@@@@@@@\nHost key verification failed.")

    found = failure(say, patience=5)
    assert found is not None
    assert found.fix == FIXES["host-key"]
    assert len(tries) == 1


def test_unparsable_response_is_a_failure() -> None:
    """A login banner is not mistaken for the time."""
    found = failure(lambda: answer(out="Welcome!\n"))

    assert found is not None
    assert found.code == "host-readiness-output-invalid"
    assert "Welcome!" in found.what.en


def test_remote_command_contains_no_topology_values() -> None:
    """The shell command is the same for every host."""
    words = ssh_command("10.0.0.2", DOOR)

    assert words[-1] == readiness.PROBE_COMMAND
    assert words[-3:-1] == ("--", "10.0.0.2")
    assert "StrictHostKeyChecking=yes" in words
