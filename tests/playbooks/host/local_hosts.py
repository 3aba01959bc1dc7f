"""Hosts without a lab or a service manager, which run a role's files and the host package at their real paths.

A host is a mount and PID namespace that shares this machine's /usr. The hosts of a test have their planned addresses
on the loopback interface of one network namespace, so neither packets nor routing rules reach this machine's network.
"""

import ctypes
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest

from govcloud.polling import wait_until
from lab.namespaces import CLONE_NEWNET
from playbooks.controller.host_package import build_host_package
from playbooks.controller.plays import PLAYBOOKS_DIR
from playbooks.host.paths import COMMAND_FOLDER, METRICS_FOLDER, PROGRAM_FOLDER, TLS
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.playbooks.host.programs import write_programs

TIMEOUT_S = 180
DEBIAN_LIBRARIES = Path("/usr/lib/python3/dist-packages")
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/sbin:/usr/bin", "LC_ALL": "C.UTF-8", "SYSTEMD_LOG_LEVEL": "warning"}
# The kernel ends all processes of a host when this script's input closes, even if pytest was killed.
BOOT = """
while [ $# != 0 ]; do mkdir -p ".$2"; mount --bind -o ro "$1" ".$2"; shift 2; done
for path in etc opt run usr/local var/cache var/lib; do mkdir -p $path; mount -n -c --rbind $path /$path; done
echo ready
cat
"""


def require_files(*paths: str | Path) -> None:
    """Skip the test unless it runs as root on a machine with these files."""
    if os.geteuid():
        pytest.skip("needs root")
    if missing := [str(path) for path in ("/bin/systemd-sysusers", "/bin/ip", *paths) if not Path(path).exists()]:
        pytest.skip(f"needs {', '.join(missing)}: make tools")


def render_role_variables(role: str, hosts: Mapping[str, Mapping[str, Any]], expression: str) -> dict[str, Any]:
    """Have Ansible evaluate an expression with a role's variables and those of each host. It connects to none."""
    folder = PLAYBOOKS_DIR / "roles" / role
    with tempfile.TemporaryDirectory() as home:
        (inventory := Path(home, "hosts.json")).write_text(json.dumps({"all": {"hosts": hosts}}))
        argv = [Path(sys.prefix, "bin/ansible"), "all", "-i", inventory, "-c", "local", f"--playbook-dir={folder}"]
        argv += ["-e", f"@{folder}/vars/main.yml", "-m", "debug", "-a", json.dumps({"msg": f"{{{{ {expression} }}}}"})]
        environment = ENVIRONMENT | {"HOME": home, "ANSIBLE_CONFIG": str(PLAYBOOKS_DIR / "ansible.cfg")}
        done = subprocess.run(
            argv, input="", env=environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
        )
    assert done.returncode == 0, done.stdout + done.stderr
    found = re.findall(r"^(\S+) \| SUCCESS => (\{.*?^\})", done.stdout, re.MULTILINE | re.DOTALL)
    return {host: json.loads(text)["msg"] for host, text in found}


@contextmanager
def enter_private_network(addresses: Iterable[str]) -> Iterator[None]:
    """Run the block, and the threads and processes that it starts, in a network that has only these addresses."""
    libc = ctypes.CDLL(None)
    with Path("/proc/thread-self/ns/net").open("rb") as before:
        if libc.unshare(CLONE_NEWNET):
            pytest.skip("needs the privilege to create namespaces")
        try:
            commands = "link set lo up\n" + "".join(f"address add {one}/32 dev lo\n" for one in addresses)
            subprocess.run(["/bin/ip", "-batch", "-"], input=commands, text=True, check=True, timeout=TIMEOUT_S)
            yield
        finally:
            assert libc.setns(before.fileno(), CLONE_NEWNET) == 0


class LocalHost:
    """A host whose own files are under `root`. `mounts` gives the path on the host of folders of this machine."""

    def __init__(self, root: Path, address: str, mounts: Mapping[Path, Path]) -> None:
        self.root, self.address, self._mounts = root, address, mounts
        self._processes = ExitStack()
        self._units: dict[str, subprocess.Popen[bytes]] = {}

    def locate_file(self, path: str | Path) -> Path:
        return self.root / Path(path).relative_to("/")

    def power_on(self) -> None:
        argv = ["unshare", "--mount-proc", "--pid", "--fork", "sh", "-ec", BOOT, "boot"]
        argv += [str(path) for pair in self._mounts.items() for path in pair]
        pipes: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        self._init = subprocess.Popen(argv, cwd=self.root, env=ENVIRONMENT, umask=0o022, **pipes)
        self._processes.enter_context(self._init)
        assert self._init.stdout.readline() == b"ready\n"

    def power_off(self) -> None:
        self._init.stdin.close()
        self._processes.close()

    def _build_command(self, argv: Iterable[str | Path], user: str) -> list[str | Path]:
        assert self._init.poll() is None, "the host is off, and its process ID may be in use again"
        pid = self._init.pid
        enter = ["nsenter", f"--target={pid}", "--mount", f"--pid=/proc/{pid}/ns/pid_for_children", "--root"]
        account = ["setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups"] if user else []
        return [*enter, "env", "--chdir=/", *account, *argv]

    def run_program(self, *argv: str | Path, user: str = "", stdin: bytes = b"", check: bool = True) -> bytes:
        """Return a program's output. Its error output goes to pytest's report."""
        command, options = self._build_command(argv, user), {"env": ENVIRONMENT, "umask": 0o022, "input": stdin}
        return subprocess.run(command, stdout=subprocess.PIPE, timeout=TIMEOUT_S, check=check, **options).stdout

    def build_entry(self, *argv: str) -> list[str]:
        """Return the command that starts a program on the host, for a caller that starts the process itself."""
        variables = (f"{name}={value}" for name, value in ENVIRONMENT.items())
        return ["env", "-i", *variables, *map(str, self._build_command(argv, ""))]

    def install_files(self, files: Iterable[Mapping[str, Any]]) -> None:
        """Write files as a role lists them for `govcloud_host`, and run their `check` and `run` commands."""
        for file in files:
            access = ("-o", file.get("owner", "0"), "-g", file.get("group", "0"), "-m", file.get("mode", "0644"))
            self.run_program("install", "-D", *access, "/proc/self/fd/0", file["path"], stdin=file["content"].encode())
            for argv in filter(None, (file.get("check"), file.get("run"))):
                self.run_program(*(word.replace("%s", file["path"]) for word in argv))

    def create_folders(self, owner: str, *paths: str | Path) -> None:
        self.run_program("install", "-d", "-o", owner, "-g", owner, "-m", "0700", *paths)

    def start_unit(self, name: str, instance: str = "") -> None:
        """Run the commands of an installed unit as its user, without its sandbox. Nothing restarts it."""
        text = self.locate_file(f"/etc/systemd/system/{name}.service").read_text().replace("%i", instance)
        unit = dict(re.findall(r"^(\w+)=(.*)", text, re.MULTILINE))
        user, argv = unit.get("User", ""), unit["ExecStart"].split()
        if preparation := unit.get("ExecStartPre"):
            self.run_program(*preparation.removeprefix("+").split(), user="" if preparation[0] == "+" else user)
        if argv[0].startswith("@"):  # the second word is the name by which the program is called
            argv = ["bash", "-c", 'exec -a "$1" "$0" "${@:2}"', argv[0][1:], *argv[1:]]
        command = self._build_command(argv, user)
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, env=ENVIRONMENT, umask=0o022)
        self._units[name + instance] = self._processes.enter_context(process)
        # nsenter stops itself when it sees its child stopped, which can be after a test has let both continue.
        self._processes.callback(process.send_signal, signal.SIGCONT)
        if completion := unit.get("ExecStartPost"):
            self.run_program(*completion.removeprefix("-").split(), user=user)

    def stop_unit(self, name: str, number: int = signal.SIGTERM) -> None:
        nsenter = self._units[name]
        os.kill(int(Path(f"/proc/{nsenter.pid}/task/{nsenter.pid}/children").read_text()), number)
        nsenter.send_signal(signal.SIGCONT)
        nsenter.wait(TIMEOUT_S)

    def restart_unit(self, name: str, instance: str = "") -> None:
        """End a unit with SIGTERM, as systemd does, and start it again."""
        self.stop_unit(name + instance)
        self.start_unit(name, instance)


@contextmanager
def run_host(
    address: str, constants: Mapping[str, float], mounts: Mapping[Path, Path] | None = None
) -> Iterator[LocalHost]:
    """Yield a host with the host package and a certificate. `constants` gives new values to lines of that package."""
    replaced = {f"\n{line}\n": f"\n{line.split()[0]} = {value}\n" for line, value in constants.items()}
    assert all(any(line in text for text in build_host_package().values()) for line in replaced), constants
    with tempfile.TemporaryDirectory(prefix="govcloud-host-") as name:
        host, pair = LocalHost(Path(name), address, mounts or {}), certified(address)
        write_programs(host.locate_file(PROGRAM_FOLDER), replaced)
        try:
            host.power_on()
            host.run_program("chmod", "-R", "a+rX", "/usr/local")  # whatever pytest's umask is
            host.run_program("mkdir", "-p", COMMAND_FOLDER, METRICS_FOLDER)
            commands = (PROGRAM_FOLDER / one for one in build_host_package() if one.startswith("govcloud-"))
            host.run_program("ln", "-s", *commands, COMMAND_FOLDER)
            host.run_program("/bin/systemd-sysusers", "--inline", "u root 0", "g govcloud-tls")
            host.install_files(
                [
                    {"path": TLS / "ca.crt", "content": AUTHORITY.certificate},
                    {"path": TLS / "host.crt", "content": pair.certificate},
                    {"path": TLS / "host.key", "content": pair.key, "group": "govcloud-tls", "mode": "0640"},
                ]
            )
            yield host
        finally:
            host.power_off()


def wait_for[Result](probe: Callable[[], Result]) -> Result:
    """Return the first true value of `probe`. The timeout is far above what a busy machine needs."""
    return wait_until(probe, TIMEOUT_S, 0.2) or pytest.fail(f"the condition did not hold within {TIMEOUT_S} s")
