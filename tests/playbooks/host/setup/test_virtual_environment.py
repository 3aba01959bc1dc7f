"""Updates of Python environments, with the real pip, local wheels and a small disk."""

import fcntl
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from zipfile import ZipFile

import certifi
import pytest

from playbooks.controller.plays import PLAYBOOKS_DIR
from playbooks.host.setup.virtual_environment import MARK, WHEELS
from tests.playbooks.role_rendering import read_role

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.geteuid() != 0 or not WHEELS.exists(), reason="needs root and python3-venv, as on a host"),
]
LAUNCHER = f"""#!/usr/bin/python3
import pathlib, sys
sys.path.insert(0, {str(PLAYBOOKS_DIR.parent)!r})
from playbooks.host.setup import virtual_environment as program
home = pathlib.Path(__file__).parent
program.SETTINGS, program.SUMS, program.CA = home / "urls", home / "sums", {certifi.where()!r}
sys.exit(program.main())
"""


def run(*argv: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(argv, capture_output=True, text=True, timeout=300, check=False)


@dataclass
class UpdatedHost:
    """A repository in `home`, and an environment in `folder`."""

    home: Path
    folder: Path

    def install_first_version(self) -> None:
        """Leave what govcloud 1.0 left: an environment that was created at its final path."""
        for name in ("wheels", "requirements"):
            (self.home / name).mkdir(parents=True)
        (self.home / "urls").write_text(json.dumps([(self.home / "absent").as_uri(), self.home.as_uri()]))
        (self.home / "govcloud-venv").write_text(LAUNCHER)
        (self.home / "govcloud-venv").chmod(0o755)
        run("/usr/bin/python3", "-m", "venv", "--without-pip", self.folder)
        shutil.unpack_archive(self.publish(1), next(self.folder.glob("lib/*/site-packages")), "zip")
        shutil.copy(self.home / "sums", self.folder / MARK)

    def publish(self, version: int, code: str = "") -> Path:
        wheel, info = self.home / f"wheels/demo-{version}-py3-none-any.whl", f"demo-{version}.dist-info"
        if not wheel.exists():
            with ZipFile(wheel, "w") as archive:
                archive.writestr("demo.py", f"def show(): print({version})\n{code}")
                archive.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: demo\nVersion: {version}\n")
                archive.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
                archive.writestr(f"{info}/entry_points.txt", "[console_scripts]\ndemo = demo:show\n")
                archive.writestr(f"{info}/RECORD", "")
        pinned = f"demo=={version} --hash=sha256:{sha256(wheel.read_bytes()).hexdigest()}\n"
        (self.home / "requirements/demo.txt").write_text(pinned)
        (self.home / "sums").write_text(sha256(pinned.encode()).hexdigest())
        return wheel

    def build(self) -> subprocess.CompletedProcess[str]:
        return run(self.home / "govcloud-venv", self.folder, "demo", "--imports=demo")

    def switch(self) -> None:
        run(self.home / "govcloud-venv", self.folder, "--switch").check_returncode()

    def read_version(self) -> int:
        return int(run(self.folder / "bin/python", "-c", "import demo; demo.show()").stdout)

    def count_environments(self) -> int:
        return len(list(self.folder.parent.iterdir()))


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Path]:
    (folder := tmp_path / "disk").mkdir()
    if run("mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", folder).returncode:
        pytest.skip("needs the right to mount")
    yield folder
    run("umount", "--lazy", folder)


@pytest.fixture
def host(tmp_path: Path, disk: Path) -> UpdatedHost:
    (host := UpdatedHost(tmp_path, disk / "demo")).install_first_version()
    return host


def test_update_is_used_only_after_the_switch(host: UpdatedHost) -> None:
    """The switch needs no space, a second one does not switch back, and scripts work without the build's folder."""
    assert (host.build().stdout, host.count_environments()) == ("", 1)
    wheel = host.publish(2)
    assert (host.build().stdout, host.read_version()) == ("changed, pending\n", 1)
    wheel.unlink()
    (switched := host.folder.with_suffix(".switched")).touch()
    assert host.build().stdout == "changed, pending\n", "a complete build is not repeated"
    assert not switched.exists(), "its absence makes the role switch"
    os.utime(host.folder.with_suffix(".new") / MARK, (0, 0))
    with suppress(OSError):
        (host.folder / "filler").write_bytes(bytes(3 << 20))

    host.switch()
    host.switch()

    assert (host.folder / MARK).stat().st_mtime > 0
    assert (host.build().stdout, host.count_environments()) == ("", 1)
    assert run(host.folder / "bin/demo").stdout == "2\n"


@pytest.mark.parametrize(
    ("code", "message"),
    [
        pytest.param("#" * (3 << 20), "the disk is full", id="full"),
        pytest.param("import unpinned", "No module named 'unpinned'", id="broken", marks=pytest.mark.extended),
    ],
)
def test_failed_build_leaves_only_the_running_version(host: UpdatedHost, code: str, message: str) -> None:
    """The message names the cause, and the space is given back."""
    host.publish(2, code)
    failed = host.build()
    host.switch()

    assert message in failed.stderr
    assert (failed.returncode, host.read_version(), host.count_environments()) == (1, 1, 1)


@pytest.mark.extended
def test_killed_build_is_never_used(host: UpdatedHost) -> None:
    """Its surviving child keeps the lock, and the next run removes the remains."""
    os.mkfifo(gate := host.home / "gate")
    release, lock = os.open(gate, os.O_RDWR), os.open(host.folder.parent, os.O_RDONLY)
    host.publish(2, f"import os; gate = open({str(gate)!r}); os.kill(os.getppid(), 9); gate.read()")
    try:
        assert host.build().returncode == -9
        with pytest.raises(BlockingIOError):
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    finally:
        os.close(release)
        os.close(lock)
    host.switch()

    assert (host.read_version(), host.count_environments()) == (1, 2)
    host.publish(1)
    assert (host.build().stdout, host.count_environments()) == ("", 1)


def test_withdrawn_update_is_discarded(host: UpdatedHost) -> None:
    """Otherwise, the next restart would switch to it."""
    (shutil.copytree(host.folder, host.folder.with_suffix(".new"), symlinks=True) / MARK).write_text("withdrawn")

    assert (host.build().stdout, host.count_environments()) == ("", 1)


@pytest.mark.extended
@pytest.mark.parametrize("damage", ['rm -r "$0"', f'rm "$0"/{MARK}', 'mv "$0"/lib/* "$0"/lib/python3.9'])
def test_host_without_usable_packages_switches_at_once(host: UpdatedHost, damage: str) -> None:
    """It is new, an update by govcloud 1.0 failed on it, or it has a new Python."""
    run("sh", "-c", damage, host.folder).check_returncode()

    assert (host.build().stdout, host.read_version()) == ("changed\n", 1)


@pytest.mark.extended
@pytest.mark.parametrize("role", ["app", "object_store", "patroni"])
def test_failed_build_stops_the_hosts_of_its_service(tmp_path: Path, disk: Path, role: str) -> None:
    """The real Ansible runs the role's own tasks. Another service continues, and check mode builds nothing."""
    hosts = {name: UpdatedHost(tmp_path / name, disk / name / "demo") for name in ("a1", "a2", "b1")}
    for name, host in hosts.items():
        host.install_first_version()
        host.publish(2, "import unpinned" if name == "a2" else "")
    tasks = read_role(role, "tasks")
    index = next(index for index, task in enumerate(tasks) if "govcloud-venv" in str(task))
    build, guard = tasks[index : index + 2]
    own = "{{ inventory_hostname }}"
    build["govcloud_run"]["argv"] = [f"{tmp_path}/{own}/govcloud-venv", f"{disk}/{own}/demo", "demo", "--imports=demo"]
    switch = {"govcloud_run": {"argv": [*build["govcloud_run"]["argv"][:2], "--switch"]}}
    early = [{"govcloud_run": {"argv": ["test", own, "!=", "b0"]}}]  # b0 drops out before it has a result.
    (play := tmp_path / "play.json").write_text(json.dumps([{"hosts": "all", "tasks": [*early, build, guard, switch]}]))
    (inventory := tmp_path / "hosts").write_text(
        "".join(f"{name} govcloud_service={name[0]}\n" for name in (*hosts, "b0"))
    )
    ansible = Path(sys.executable).with_name("ansible-playbook")
    argv = ("env", f"ANSIBLE_CONFIG={PLAYBOOKS_DIR}/ansible.cfg", ansible, "-i", inventory, "-c", "local", play)

    assert (run(*argv, "--check").returncode, hosts["b1"].count_environments()) == (0, 1)
    output = run(*argv).stdout

    assert [host.read_version() for host in hosts.values()] == [1, 1, 2], output
    assert re.search(r"\[a1\].*could not be built on a2,", output)


@pytest.mark.parametrize("role", ["app", "object_store", "patroni"])
def test_pinned_packages_pass_the_check_of_their_role(role: str) -> None:
    """A renamed module would fail every build, and so would an order that meets Patroni's circular imports."""
    python = Path(sys.prefix, "tools/swift/bin/python" if role == "object_store" else "bin/python")
    if not python.exists():
        pytest.skip("needs Swift from tests/tools.sh")
    (modules,) = re.findall(r"--imports=([\w.,]+)", str(read_role(role, "tasks")))
    checked = run(python, "-I", "-c", f"import {modules}")

    assert checked.returncode == 0, checked.stderr
