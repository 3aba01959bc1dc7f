"""The output of a hook is visible while the hook runs, and never shows a secret."""

from pathlib import Path

import pytest

from playbooks.host.applications.hook_output import HookWatch
from playbooks.host.applications.processes import ENVIRONMENT, run_limited

SECRET = "made up/2027"


def test_output_is_reported_and_logged_before_the_hook_ends(tmp_path: Path, capsys: pytest.CaptureFixture) -> None:
    """The hook ends only when it finds its own line in the log."""
    log = tmp_path / "migrate-hook.log"
    script = f"echo first; echo 'login with {SECRET}' >&2; until grep -qs login {log}; do sleep 0.1; done"

    result = run_limited(["sh", "-c", script], 60, ENVIRONMENT, HookWatch("migrate", 60, log, [SECRET]))

    assert result.code == 0
    assert log.read_text() == "first\nlogin with [secret]\n"
    assert capsys.readouterr().out.endswith(" s of at most 60 s): login with [secret]\n")


@pytest.mark.parametrize("secret", [SECRET, "made%20up%2F2027", "made \x1b[1mup/2027"])
def test_secret_that_arrives_in_pieces_is_never_shown(secret: str, tmp_path: Path, capsys) -> None:
    """The log and the progress are checked after every byte. A progress bar ends its lines with a carriage return."""
    log, output = tmp_path / "log", f"10 %\rkey {secret} used\n".encode()
    watch = HookWatch("install", 600, log, [SECRET])

    for length in range(len(output) + 1):
        watch(length, output[:length])
        assert "made" not in log.read_text()

    shown = [line.partition("): ")[2] for line in capsys.readouterr().out.splitlines()]
    assert list(dict.fromkeys(shown)) == ["", "10 %", "key [secret] used"]


def test_silent_hook_replaces_the_old_log_and_reports_its_time(tmp_path: Path, capsys) -> None:
    """Without a new progress line, the controller would take the job for stalled."""
    (log := tmp_path / "log").write_text("an earlier run")
    watch = HookWatch("install", 600, log, [])

    for seconds in range(12):
        watch(seconds, b"")

    assert log.read_text() == ""
    assert capsys.readouterr().out.splitlines() == [
        f"progress: running the install hook ({seconds} s of at most 600 s)" for seconds in (0, 10)
    ]
