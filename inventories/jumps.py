"""Jump hosts: ssh passes them with the operator's own settings and known hosts, and keeps one connection to each."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, replace
from hashlib import sha256
from pathlib import Path

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text
from inventories.runtime import write_private

CONFIG = "ssh_config"
OWN = ("~/.ssh/config", "/etc/ssh/ssh_config")
"""What holds of a jump host where the operator has said something of it."""
SOCKET_ROOM = 107 - len("/") - 40 - len(".0123456789abcdef")
"""Characters for the folder of ssh's sockets, whose names are hashes; the kernel allows 107 in all."""
OPEN_SECONDS = 20.0
LONGEST_LOG = 1 << 20
LENT = ("HOME", "PATH", "USER", "SSH_AUTH_SOCK", "KRB5CCNAME")
SETTINGS = """\
# Written by govcloud: how jump hosts are entered. What your own configuration says of them holds.
BatchMode yes
StrictHostKeyChecking yes
{own}
Host *
  ConnectTimeout 5
  ServerAliveInterval 15
  ControlMaster auto
  ControlPath {folder}/%C
  ControlPersist 30
"""
_AFTERMATH = re.compile(r"^(debug\d|kex_exchange_identification|Connection closed by UNKNOWN|@@@|\s*$)")
_CHANNEL = re.compile(r"(channel \d+): new ")
_UNKNOWN_KEY = re.compile(r"No \S+ host key is known for (\S+) and")


@dataclass(frozen=True)
class Jump:
    """The jump hosts of a site in order, as `user@host:port`; `config` is the ssh configuration they are entered by."""

    hosts: tuple[str, ...]
    config: Path

    @property
    def log(self) -> Path:
        """Where ssh writes what became of each connection that it forwards."""
        return self.config.with_name(f"{sha256(','.join(self.hosts).encode()).hexdigest()[:12]}.log")

    @property
    def options(self) -> tuple[str, ...]:
        """What ssh is told to pass them on its way to a server."""
        return ("-F", str(self.config), "-J", ",".join(self.hosts))

    def ssh(self, *words: str) -> tuple[str, ...]:
        """Return the command of an ssh that goes no further than the last of them."""
        *before, last = self.hosts
        through = ("-J", ",".join(before)) if before else ()
        return ("ssh", "-F", str(self.config), *through, f"ssh://{last}", *words)

    def refusal(self, port: int) -> str:
        """Return why the last connection to a forwarded port here got no further; empty when ssh does not say."""
        if not self.log.exists():
            return ""
        text = self.log.read_text(encoding="utf-8", errors="replace")
        _, found, asked = text.rpartition(f"Connection to port {port} forwarding to ")
        begun = _CHANNEL.search(asked) if found else None
        if begun is None:
            return ""
        whole = asked[begun.end() :].partition(f"{begun[1]}: free: ")[0]
        return whole.partition(f"{begun[1]}: open failed: ")[2].partition("\n")[0].strip()


def write_config(folder: Path) -> Path:
    """Write the configuration into a folder in memory, where the sockets lie too, and return its path."""
    if len(str(folder)) > SOCKET_ROOM:
        raise InputInvalid(
            Text("the path is too long for the sockets of ssh", "路径过长，ssh 无法在其中建立套接字"),
            where=str(folder),
            fix=Text("set XDG_RUNTIME_DIR to a shorter one", "请把 XDG_RUNTIME_DIR 设为更短的路径"),
        )
    path = folder / CONFIG
    write_private(path, SETTINGS.format(folder=folder, own="\n".join(f"Include {file}" for file in OWN)))
    return path


def open_jump(jump: Jump) -> None:
    """Connect to each of the jump hosts in order, unless that connection is there. Raises OutsideFailed."""
    for count in range(1, len(jump.hosts) + 1):
        near = replace(jump, hosts=jump.hosts[:count])  # ssh keeps to itself what hops say that it passes on the way
        begun = near.log.stat().st_size if near.log.exists() else 0
        if begun > LONGEST_LOG:
            os.truncate(near.log, 0)
            begun = 0
        said = run(near.ssh("-fN", "-E", str(near.log), "-o", "LogLevel=DEBUG1"))
        if said is not None:
            raise _barred(near, said + near.log.read_bytes()[begun:].decode(errors="replace"))


def run(command: Sequence[str]) -> str | None:
    """Run an ssh of ours; return None when it did what it was told, else what it said."""
    try:
        done = subprocess.run(
            command,
            env=environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=OPEN_SECONDS,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return f"timed out after {OPEN_SECONDS:g} s"
    return None if done.returncode == 0 else done.stderr.decode(errors="replace")


def environment() -> dict[str, str]:
    """Return what an ssh of ours is told of our environment: where keys and tickets are, no secret."""
    return {name: os.environ[name] for name in LENT if name in os.environ} | {"LC_ALL": "C"}


def _barred(jump: Jump, said: str) -> OutsideFailed:
    """Return why there is no way through, and what the operator does about it."""
    way = " > ".join(jump.hosts)
    *before, last = jump.hosts
    by_hand = " ".join(("ssh", *(("-J", ",".join(before)) if before else ()), f"ssh://{last}"))
    if unknown := _UNKNOWN_KEY.search(said):
        host = unknown[1]
        return OutsideFailed(
            Text(
                f"the key of jump host {host} is not in your known_hosts",
                f"您的 known_hosts 中没有跳板机 {host} 的密钥",
            ),
            fix=Text(
                f"enter it once by hand, compare its fingerprint with what its owner says, and accept it: {by_hand}",
                f"请手工登录一次，与其管理方核对指纹后接受：{by_hand}",
            ),
        )
    lines = [line.strip() for line in said.splitlines() if not _AFTERMATH.match(line)]
    reason = lines[-1] if lines else "no answer"
    return OutsideFailed(
        Text(f"no way through {way}: {reason}", f"无法通过跳板机 {way}：{reason}"),
        fix=Text(f"this must work without a question: {by_hand}", f"以下命令须无需交互即可成功：{by_hand}"),
    )
