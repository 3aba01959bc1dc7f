"""The release runner, in a small repository with real git and pytest."""

import signal
import subprocess
import sys
from pathlib import Path

import pytest

from govcloud.polling import poll
from tests.release import __main__ as runner
from tests.release import groups
from tests.repository.sources import ROOT

PASS, FAIL = "true", "false"


def commit_all() -> str:
    runner.run_git("add", ".")
    runner.run_git("-c", "user.name=Test", "-c", "user.email=test@example.org", "commit", "--allow-empty", "-qm", "x")
    return runner.run_git("rev-parse", "HEAD")[:8]


@pytest.fixture(autouse=True)
def commit(tmp_path, monkeypatch) -> str:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", "/dev/null")
    runner.run_git("init", "-q")
    Path(".gitignore").write_bytes((ROOT / ".gitignore").read_bytes())
    return commit_all()


@pytest.fixture
def release(monkeypatch, capfd):
    """Return a function that runs the runner with a shell script for each group, and returns exit code and output."""

    def run_release(*arguments: str, **scripts: str) -> tuple[int, str]:
        monkeypatch.setattr(sys, "argv", ["release", *arguments])
        monkeypatch.setattr(groups, "LOAD_GROUPS", {name: ("sh", "-c", script) for name, script in scripts.items()})
        if scripts:
            monkeypatch.setattr(runner, "collect_suites", dict)
        return runner.main(), " ".join(capfd.readouterr().out.split())

    return run_release


def list_runs() -> list[str]:
    return [f"{run.group} {run.outcome}" for run in runner.read_history()]


def test_second_run_resumes_and_still_shows_the_failure(release, commit):
    """A failure does not stop the next group, which then does not run again."""
    assert release(a=FAIL, b=PASS)[0] == 1

    code, output = release(a=PASS, b=PASS)

    assert (code, list_runs()) == (0, ["a failed", "b passed", "a passed"])
    assert f"a {commit} (0 min) failed, passed" in output
    assert "2 of 2" in output


def test_pass_does_not_count_for_the_next_commit(release, commit):
    """The status names the commit of the last pass, and runs nothing."""
    release(a=PASS)
    commit_all()

    code, output = release("--status", a=PASS, b=PASS)

    assert (code, list_runs()) == (1, ["a passed"])
    assert f"a {commit} (0 min) not run b never not run 0 of 2" in output


def test_named_group_runs_alone_and_can_lose_its_pass(release):
    """The latest run decides."""
    assert release("b", a=PASS, b=PASS)[0] == 0
    assert release("b", a=PASS, b=FAIL)[0] == 1
    assert list_runs() == ["b passed", "b failed"]


def test_unknown_group_is_refused_before_any_runs(release, capfd):
    """The message lists the groups."""
    with pytest.raises(SystemExit, match="2"):
        release("a", "typo", a=PASS)

    assert "typo; choose from a" in capfd.readouterr().err
    assert not list_runs()


def test_dirty_tree_neither_runs_nor_passes(release):
    """This holds even if its commit has passed."""
    release(a=PASS)
    Path("new.py").touch()

    assert (release(a=PASS)[0], release("a", a=PASS)[0], list_runs()) == (1, 1, ["a passed"])


@pytest.mark.parametrize("change", ["echo >>.gitignore", "git checkout -q HEAD~"])
def test_change_during_a_group_voids_its_result(release, change):
    """It is unknown which code was tested."""
    commit_all()

    assert (release(a=change, b=PASS)[0], list_runs()) == (1, ["a tree changed"])


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_interrupted_group_cleans_up_and_does_not_pass(release, capfd, monkeypatch, number):
    """The group exits with 0 after its clean-up, and the next one does not start."""
    script = "trap 'sleep 0.5; echo cleaned; exit 0' INT; touch .git/ready; while :; do sleep 0.1; done"

    class InterruptedProcess(subprocess.Popen):
        def wait(self, timeout=None):
            if script in self.args and self.returncode is None:
                assert any(Path(".git/ready").exists() for _ in poll(60, 0.05))
                signal.raise_signal(number)
            return super().wait(timeout)

    monkeypatch.setattr(subprocess, "Popen", InterruptedProcess)

    with pytest.raises(KeyboardInterrupt):
        release(a=PASS, b=script, c=PASS)

    assert list_runs() == ["a passed", "b interrupted"]
    assert "1 of 3" in capfd.readouterr().out.partition("cleaned")[2]


@pytest.fixture
def write_tests(monkeypatch):
    monkeypatch.delenv("CI", raising=False)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    Path("pytest.ini").write_text("[pytest]\naddopts = -p tests.conftest\nmarkers = city\n")

    def write_modules(**modules: str) -> None:
        for name, text in modules.items():
            Path(f"test_{name}.py").write_text(f"import pytest\n{text}\n")
        commit_all()

    return write_modules


@pytest.mark.slow
def test_new_files_become_groups_in_which_a_skip_fails(release, write_tests, monkeypatch):
    """A group leaves out its file's unit tests, and the caller's options cannot deselect the skipped test."""
    passing = "@pytest.mark.city\ndef test_passing(): pass\n"
    write_tests(a=f"{passing}def test_unit(): assert 0", b=f"{passing}@pytest.mark.city\ndef test_b(): pytest.skip()")
    monkeypatch.setenv("PYTEST_ADDOPTS", "-k passing")

    assert (release()[0], list_runs()) == (1, ["a passed", "b failed"])


@pytest.mark.slow
@pytest.mark.parametrize("text", ["import missing", "pytest.importorskip('missing')"])
def test_file_that_is_not_collected_stops_the_run(release, write_tests, text):
    """Its group would otherwise vanish from the list."""
    write_tests(a="def test_a(): pass", b=text)

    with pytest.raises(SystemExit, match="missing"):
        release()
