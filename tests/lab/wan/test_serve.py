"""The process that emulates a WAN link."""

import os
import subprocess
import sys

import pytest

from lab.wan.serve import NICENESS

PROGRAM = "import os; from lab.wan import serve; serve.raise_priority(); print(os.getpriority(os.PRIO_PROCESS, 0))"


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may raise a priority")
def test_link_process_runs_before_the_hosts():
    """It has a session of its own, as in the lab, so that the test's priority stays as it is."""
    output = subprocess.check_output((sys.executable, "-c", PROGRAM), text=True, timeout=60, start_new_session=True)

    assert int(output) == NICENESS
