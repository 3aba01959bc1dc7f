"""An operator's machine with its own systemd: a container that shares only the network with this machine."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import topology
from lab.hosts import cgroups
from lab.hosts.base import ensure_base_image
from lab.hosts.machine import NSPAWN_PROPAGATE_DIR, PATH
from tests.lab.command import PROGRAM
from tests.lab.login import wait_until
from tests.lab.serve.deployed_city import DeployedCity

ACCOUNT, UID, HOME = "duty-officer", 4321, Path("/srv/duty-officer")
HOST_NAME = "ops-desk"
# The mounts belong to a private namespace and end with the container. The image's services are disabled, because
# they would listen on this machine's network.
BOOT_SCRIPT = f"""
base=$1 scratch=$2; shift 2
for group in $CGROUPS; do echo $$ > "$group/cgroup.procs"; done
mount -t tmpfs scratch "$scratch"
cd "$scratch"
mkdir upper work root
mount -t overlay root -o "lowerdir=$base,upperdir=upper,workdir=work" root
rm -rf root/etc/systemd/system/*.wants root/lib/systemd/system/timers.target.wants
systemd-machine-id-setup --root=root
echo {HOST_NAME} > root/etc/hostname
chroot root useradd --uid {UID} --no-create-home --home-dir {HOME} {ACCOUNT}
chmod o+x root/root # The checkout may be in root's home.
exec systemd-nspawn --directory=root "$@" systemd.unit=basic.target
"""


@dataclass(frozen=True)
class TimerController:
    """A running container. `files` is the account's home directory as this machine sees it."""

    group: str
    files: Path

    def find_init(self) -> int | None:
        pids = cgroups.list_pids(f"{self.group}/payload/init.scope")
        return next(pids, None)

    def run(self, *argv: str | Path, check: bool = True) -> str:
        """Run a command as the container's root and return its output."""
        enter = (
            "nsenter",
            f"--target={self.find_init()}",
            "--mount",
            "--pid",
            "--uts",
            "--ipc",
            "--root",
            "--wd",
            "--",
        )
        done = subprocess.run(
            [*enter, *map(str, argv)], env={"PATH": PATH}, capture_output=True, text=True, timeout=240, check=False
        )
        assert not (check and done.returncode), f"{argv}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def install_timers(self, topology_text: str) -> None:
        """Write the units as the account, and then run the command that govcloud prints for root."""
        (self.files / "city.yaml").write_text(topology_text, encoding="utf-8")
        settings = "GOVCLOUD_PASSPHRASE_FILE=passphrase OS_CLIENT_CONFIG_FILE=clouds.yaml"
        command = f"{settings} {shlex.quote(str(PROGRAM))} timers city.yaml"
        printed = self.run("runuser", "--user", ACCOUNT, "--", "bash", "-c", f"cd {HOME} && HOME={HOME} {command}")
        install = printed.rpartition("run as root: ")[2].partition("\n")[0]
        # The maintenance timers stay disabled, because they could fire during a drill.
        self.run("bash", "-c", re.sub(r" govcloud-(secrets|readiness|restore|usage)-\S+\.timer", "", install))

    def read_property(self, unit: str, name: str) -> str:
        return self.run("systemctl", "show", "--value", f"--property={name}", unit).strip()

    def read_log(self, unit: str) -> str:
        return self.run("journalctl", "--no-pager", "--output=cat", f"--unit={unit}")


def copy_operator_files(city: DeployedCity, home: Path) -> None:
    """Give the account what a second operator has: the topology's folder, clouds.yaml, the state and its passphrase."""
    shutil.copytree(city.folder, home, ignore=shutil.ignore_patterns("lab", "home"))
    shutil.copytree(city.home, home / ".govcloud", ignore=shutil.ignore_patterns("drills", "scheduled-runs"))
    (home / ".govcloud/passphrase").rename(home / "passphrase")
    for path in (home, *home.rglob("*")):
        os.chown(path, UID, UID)


@contextmanager
def boot_controller(city: DeployedCity, folder: Path) -> Iterator[TimerController]:
    """Boot the lab's base image with this checkout of govcloud. The lab's own files are out of its reach."""
    base = ensure_base_image(city.layout.cache, (city.folder / "images/debian-12.yaml").read_text(encoding="utf-8"))
    controller = TimerController(f"{city.layout.name_prefix}{HOST_NAME}", folder / "files")
    copy_operator_files(city, controller.files)
    (folder / "scratch").mkdir()
    code = {Path(topology.__path__[0]).parent, Path(sys.prefix), Path(sys.base_prefix)} - {Path("/usr")}
    options = [
        *("--quiet", "--boot", "--register=no", "--keep-unit", "--console=pipe", "--link-journal=no"),
        *("--resolv-conf=off", "--timezone=off", "--drop-capability=CAP_NET_ADMIN,CAP_SYS_TIME"),
        *(f"--machine={HOST_NAME}-{os.getpid()}", f"--bind={controller.files}:{HOME}"),
        *(f"--bind-ro={path}" for path in sorted(code)),
    ]
    cgroups.create(controller.group, 1024)
    groups = " ".join(map(str, cgroups.directories(controller.group)))
    with (folder / "console.log").open("wb") as log:
        container = subprocess.Popen(
            ["unshare", "--mount", "bash", "-ec", BOOT_SCRIPT, "boot", base / "root", folder / "scratch", *options],
            env={"PATH": PATH, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1", "CGROUPS": groups},
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
        )
    try:
        wait_until("systemd starts", lambda: container.poll() is not None or controller.find_init())
        assert container.poll() is None, (folder / "console.log").read_text(encoding="utf-8")
        is_booted = ("systemctl", "is-active", "basic.target")
        wait_until("systemd boots", lambda: controller.run(*is_booted, check=False).strip() == "active")
        yield controller
    finally:
        cgroups.kill(controller.group)
        container.wait(30)
        cgroups.remove(controller.group)
        shutil.rmtree(NSPAWN_PROPAGATE_DIR / f"{HOST_NAME}-{os.getpid()}", ignore_errors=True)
