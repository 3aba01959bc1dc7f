"""CI does not pass by skipping."""

import os
import subprocess
import sys

import pytest

from tests.repository.sources import ROOT


@pytest.mark.slow
@pytest.mark.parametrize(("ci", "code"), [("true", 1), ("", 0)])
def test_unlisted_skip_fails_only_in_ci(tmp_path, ci, code):
    """A developer's machine may lack a program."""
    (tmp_path / "test_sample.py").write_text("import pytest\n@pytest.mark.skip\ndef test_sample(): pass\n")
    argv = [sys.executable, "-m", "pytest", "-p", "tests.conftest", "-p", "no:cacheprovider", tmp_path]

    done = subprocess.run(argv, cwd=ROOT, env=os.environ | {"CI": ci}, capture_output=True, timeout=120, check=False)

    assert done.returncode == code, done.stdout
