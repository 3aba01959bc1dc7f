"""Tests of killing a command after each of its writes to the state backend."""

import os
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from tests.stacks.store.operators import CLOUD, Operator

KILLED_COMMAND = """
import os, sys
from govcloud.home import get_state_directory
from stacks.rollout.locking import lock_cloud
from stacks.store.directory import DirectoryBackend

left = int(sys.argv[1])

def dying(call):
    def called(*given, **more):
        global left
        answer = call(*given, **more)
        left -= 1
        if not left:
            os.kill(os.getpid(), 9)
        return answer
    return called

for name in ("create", "delete"):
    setattr(DirectoryBackend, name, dying(getattr(DirectoryBackend, name)))
home = get_state_directory(os.environ["CLOUD"], os.environ)
with lock_cloud(home, "govcloud deploy", print) as (stop, share):
    (home.states / f"{os.environ['CLOUD']}.east.json").write_text(f"by {sys.argv[1]}")
    share()
"""


def run_until_killed(operator: Operator, calls: int) -> bool:
    """Run a command that is killed after this many backend writes, and return whether it was killed."""
    argv = [sys.executable, "-c", KILLED_COMMAND, str(calls)]
    environ = {**os.environ, **operator.settings, "CLOUD": CLOUD}
    done = subprocess.run(
        argv, env=environ, cwd=Path(__file__).parents[3], timeout=120, check=False, capture_output=True, text=True
    )
    assert done.returncode in {0, -9}, done.stderr
    return done.returncode == -9


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_kill_after_each_backend_write_loses_nothing(tmp_path: Path) -> None:
    """The machine's next command starts at once and uploads all local changes."""
    (tmp_path / "store").mkdir()
    settings = {"GOVCLOUD_STORE": f"file://{tmp_path / 'store'}"}
    with closing(Operator(tmp_path / "li", settings)) as li, closing(Operator(tmp_path / "wang", settings)) as wang:
        li.work(east="first", west="first")
        calls = 1
        while run_until_killed(li, calls):
            had = li.state("east")
            outputs = [li.work(), wang.work(west=f"after {calls}"), li.work()]

            assert outputs == ["", "", ""], calls
            assert (li.state("east"), wang.state("east")) == (had, had), calls
            assert li.state("west") == f"after {calls}"
            calls += 1

    assert calls > 7
