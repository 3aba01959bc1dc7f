"""The host package is switched in one step, so its programs run at every moment of an installation."""

import os
import subprocess
import sys
from itertools import count

import pytest

from playbooks.controller.host_package import LAUNCHER
from playbooks.host.setup.install import install_host_package

PROGRAMS = ("usr/local/lib/govcloud/tool.py", "usr/local/sbin/govcloud-tool")
CHANGING_EVENTS = {"open", "os.mkdir", "os.rename", "os.remove", "os.symlink", "os.rmdir", "ctypes.dlsym"}


def build_files(version):
    """Return a package whose programs print the versions of two modules, and one program that never changes."""
    launcher = LAUNCHER.format(interpreter=sys.executable, path="", digest=version, module="first")
    modules = {"first.py": f"import second; print('{version}', second.NAME)", "second.py": f"NAME = '{version}'"}
    return {"VERSION": version, "tool.py": launcher, "govcloud-tool": launcher, "steady": "#!/bin/sh\n", **modules}


def run_programs(root):
    return {subprocess.check_output([sys.executable, "-SB", root / name], text=True, timeout=60) for name in PROGRAMS}


def install_until(files, root, last_step):
    """Install in a child that dies at its n-th file operation; return whether it got through."""
    if not (child := os.fork()):
        steps = count()
        sys.addaudithook(lambda event, _: event in CHANGING_EVENTS and next(steps) == last_step and os._exit(9))
        try:
            install_host_package(files, dry=False, root=root)
            os._exit(0)
        finally:
            os._exit(1)
    code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    assert code in {0, 9}
    return code == 0


@pytest.mark.slow
def test_killed_installation_leaves_whole_versions_and_is_resumed(tmp_path):
    """It is killed at each of its file operations in turn."""
    seen = set()
    for step in count():
        root = tmp_path / str(step)
        install_host_package(build_files("a"), dry=False, root=root)
        is_finished = install_until(build_files("b"), root, step)
        seen |= run_programs(root)
        install_host_package(build_files("b"), dry=False, root=root)
        assert run_programs(root) == {"b b\n"}
        if is_finished:
            break

    assert seen == {"a a\n", "b b\n"}


def test_second_installation_changes_only_what_was_damaged(tmp_path):
    """A dry run reports the same changes and makes none."""
    files = build_files("a")
    planned = install_host_package(files, dry=True, root=tmp_path)
    assert not list(tmp_path.iterdir())
    assert install_host_package(files, dry=False, root=tmp_path) == planned
    assert install_host_package(files, dry=False, root=tmp_path) == []

    (tmp_path / "usr/local/lib/govcloud/second.py").write_text("NAME = 'edited'")

    assert install_host_package(files, dry=False, root=tmp_path)
    assert run_programs(tmp_path) == {"a a\n"}


def test_program_is_newer_only_if_its_code_changed(tmp_path):
    """This also holds for a return to an earlier version, whose files are still there."""
    folder = tmp_path / "usr/local/lib/govcloud"
    install_host_package(build_files("a"), dry=False, root=tmp_path)
    for version in "ba":
        for name in ("tool.py", "steady"):
            os.utime(folder / name, (1, 1))
        install_host_package(build_files(version), dry=False, root=tmp_path)

        assert [(folder / name).stat().st_mtime > 1 for name in ("tool.py", "steady")] == [True, False]
