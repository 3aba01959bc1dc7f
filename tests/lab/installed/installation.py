"""Installs govcloud outside this checkout, as a user would."""

import os
import subprocess
import sys
from pathlib import Path

from lab.indexes import uv_settings
from lab.openstack.install import find_uv
from tests.lab.command import PROGRAM_VARIABLE
from tests.repository.sources import ROOT

REPOSITORY = f"git+{ROOT.as_uri()}"


def install_govcloud(source: str | Path, folder: Path, python: str = sys.executable) -> dict[str, str]:
    """Install a wheel or a git URL, and return the environment variables with which a test runs only that copy.

    The test must also leave the checkout, because `python -m` imports from the current directory.
    """
    programs = folder / "bin"
    environ = {**os.environ, **uv_settings(os.environ), "UV_TOOL_DIR": str(folder), "UV_TOOL_BIN_DIR": str(programs)}
    argv = [find_uv(), "tool", "install", "-q", "--compile-bytecode", f"--python={python}", source]
    subprocess.run(argv, env=environ, check=True, timeout=900)
    (programs / "uv").symlink_to(find_uv())
    return {PROGRAM_VARIABLE: str(programs / "govcloud"), "PATH": f"{programs}:/usr/sbin:/usr/bin", "PYTHONPATH": ""}
