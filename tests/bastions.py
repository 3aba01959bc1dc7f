"""Two jump hosts and a server behind them: real sshd processes, each with a way to the next network only."""

import ctypes
import os
import platform
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.ports import free_port

SERVER, SECOND = "127.0.0.10", "127.0.0.2"
SECOND_PORT = 2202
CACHE = Path(os.environ.get("GOVCLOUD_CACHE", "/var/cache/govcloud")) / "sshd"
PACKAGES = "openssh-server libwrap0"
"""What a machine with ssh alone lacks."""
NEW_NETWORK = 0x40000000
SSHD = """\
HostKey {folder}/{name}
AuthorizedKeysFile {folder}/operator.pub
StrictModes no
UsePAM no
PidFile none
PrintMotd no
"""
ACCOUNTS = """\
root:x:0:0::/root:/bin/sh
sshd:x:101:65534::/run/sshd:/usr/sbin/nologin
ops:x:0:0::{folder}:/bin/sh
debian:x:0:0::{folder}:/bin/sh
admin:x:0:0::{folder}:/bin/sh
"""
SESSION = """\
exec nsenter --net=/run/netns/{network} unshare --mount --propagation private sh -c '
mount --bind {folder}/accounts /etc/passwd; mount -t tmpfs tmpfs /run; mkdir -p /run/sshd
exec {sshd} -i -e -f {folder}/{name}.conf' 2>>{folder}/{name}.log
"""
DOOR = """\
import signal, socket, subprocess, sys
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
with socket.create_server((sys.argv[1], int(sys.argv[2]))) as door:
    print("open", flush=True)
    while True:
        line, _ = door.accept()
        subprocess.Popen(["sh", sys.argv[3]], stdin=line, stdout=line)
        line.close()
"""


@dataclass(frozen=True)
class Bastions:
    """`jumps` as a topology names them; `network` is the server's; `key` opens all, `folder` has the operator's files."""

    folder: Path
    jumps: tuple[str, str]
    network: str

    @property
    def key(self) -> Path:
        return self.folder / "operator"

    def host_key(self, name: str) -> str:
        """Return the public host key of `first`, `second` or `server`."""
        return " ".join((self.folder / f"{name}.pub").read_text(encoding="utf-8").split()[:2])

    def know(self, *names: str) -> None:
        """Let the operator's known_hosts hold these jump hosts."""
        places = {"first": f"[127.0.0.1]:{self.jumps[0].rpartition(':')[2]}", "second": f"[{SECOND}]:{SECOND_PORT}"}
        rows = [f"{places[name]} {self.host_key(name)}\n" for name in names]
        (self.folder / "known").write_text("".join(rows), encoding="utf-8")

    @contextmanager
    def configured(self, name: str, setting: str) -> Iterator[None]:
        """Add a line to the sshd configuration of `first`, `second` or `server` for new connections."""
        path = self.folder / f"{name}.conf"
        before = path.read_text(encoding="utf-8")
        path.write_text(f"{before}{setting}\n", encoding="utf-8")
        try:
            yield
        finally:
            path.write_text(before, encoding="utf-8")

    @contextmanager
    def inside(self) -> Iterator[None]:
        """Let sockets that this thread opens lie in the server's network."""
        libc = ctypes.CDLL(None, use_errno=True)
        with Path("/proc/thread-self/ns/net").open() as before, Path(f"/run/netns/{self.network}").open() as there:
            assert libc.setns(there.fileno(), NEW_NETWORK) == 0
            try:
                yield
            finally:
                assert libc.setns(before.fileno(), NEW_NETWORK) == 0


@contextmanager
def raised(folder: Path) -> Iterator[Bastions]:
    """Raise the two jump hosts and the server; the operator knows both, by the ssh configuration `folder/config`."""
    sshd, port, mark = _sshd(), free_port(), f"gct{os.getpid()}"
    made = Bastions(folder, (f"ops@127.0.0.1:{port}", f"ops@{SECOND}:{SECOND_PORT}"), f"{mark}b")
    for name in ("operator", "first", "second", "server"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / name], check=True, timeout=20)
    (folder / "accounts").write_text(ACCOUNTS.format(folder=folder), encoding="utf-8")
    (folder / "door.py").write_text(DOOR, encoding="utf-8")
    known = f"UserKnownHostsFile {folder}/known\nGlobalKnownHostsFile /dev/null\nIdentityFile {folder}/operator\n"
    (folder / "config").write_text(known, encoding="utf-8")
    made.know("first", "second")
    with ExitStack() as stack:
        for network in (f"{mark}a", f"{mark}b"):
            _ip("netns", "add", network)
            stack.callback(_ip, "netns", "del", network)
            _ip("-n", network, "link", "set", "lo", "up")
        rows = (
            ("first", None, "127.0.0.1", port, f"{mark}a"),
            ("second", f"{mark}a", SECOND, SECOND_PORT, f"{mark}b"),
            ("server", f"{mark}b", SERVER, 22, f"{mark}b"),
        )
        for name, at, address, number, network in rows:
            (folder / f"{name}.conf").write_text(SSHD.format(folder=folder, name=name), encoding="utf-8")
            session = SESSION.format(folder=folder, name=name, network=network, sshd=sshd)
            (folder / f"{name}.sh").write_text(session, encoding="utf-8")
            enter = ("ip", "netns", "exec", at) if at else ()
            words = [*enter, sys.executable, folder / "door.py", address, str(number), folder / f"{name}.sh"]
            door = stack.enter_context(subprocess.Popen(words, stdout=subprocess.PIPE))
            stack.callback(door.kill)
            assert door.stdout
            assert door.stdout.readline() == b"open\n"
        yield made


def end_connections(place: Path) -> None:
    """End the connections to jump hosts whose sockets lie in a folder."""
    for path in place.iterdir():
        if path.is_socket():
            subprocess.run(["ssh", "-S", path, "-O", "exit", "any"], capture_output=True, timeout=10, check=False)
    until = time.monotonic() + 5
    while any(path.is_socket() for path in place.iterdir()) and time.monotonic() < until:
        time.sleep(0.05)


def _ip(*words: str) -> None:
    subprocess.run(["ip", *words], check=True, timeout=20)


def _sshd() -> str:
    """Return the command of an sshd; where none is installed, Debian's is unpacked beside other caches, never started."""
    found = shutil.which("sshd", path=f"{os.environ.get('PATH', '')}:/usr/sbin")
    if found:
        return found
    if not CACHE.exists():
        CACHE.parent.mkdir(parents=True, exist_ok=True)
        get = f"apt-get -q download {PACKAGES} || {{ apt-get -q update && apt-get -q download {PACKAGES}; }}"
        with tempfile.TemporaryDirectory(dir=CACHE.parent) as draft:
            done = subprocess.run(
                ["sh", "-ec", f"{get}; for package in *.deb; do dpkg -x $package whole; done"],
                cwd=draft,
                capture_output=True,
                timeout=120,
                check=False,
            )
            if done.returncode:
                pytest.skip("no sshd on this machine, and none to be had")
            with suppress(OSError):  # another test was first
                Path(draft, "whole").rename(CACHE)
    return f"env LD_LIBRARY_PATH={CACHE}/usr/lib/{platform.machine()}-linux-gnu {CACHE}/usr/sbin/sshd"
