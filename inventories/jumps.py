"""Connects to SSH jump hosts with the operator's own config and known_hosts, keeping one master connection each."""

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
USER_SSH_CONFIGS = ("~/.ssh/config", "/etc/ssh/ssh_config")
"""The operator's ssh config files, whose settings for a jump host override the defaults here."""
MAX_SOCKET_DIR_LENGTH = 107 - len("/") - 40 - len(".0123456789abcdef")
"""Maximum path length of the control socket directory: the kernel's 107 characters minus ssh's socket name."""
SSH_TIMEOUT_S = 20.0
MAX_LOG_BYTES = 1 << 20
INHERITED_ENV = ("HOME", "PATH", "USER", "SSH_AUTH_SOCK", "KRB5CCNAME")
SSH_CONFIG_TEMPLATE = """\
# Written by govcloud: settings for jump hosts. Your own ssh config overrides the defaults under `Host *`.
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
_NOISE_LINES = re.compile(r"^(debug\d|kex_exchange_identification|Connection closed by UNKNOWN|@@@|\s*$)")
_CHANNEL = re.compile(r"(channel \d+): new ")
_UNKNOWN_KEY = re.compile(r"No \S+ host key is known for (\S+) and")


@dataclass(frozen=True)
class JumpChain:
    """A site's chain of jump hosts, each as `user@host:port`; `config` is the ssh config file to use for them."""

    hosts: tuple[str, ...]
    config: Path

    @property
    def log(self) -> Path:
        """The file where ssh logs the outcome of each forwarded connection."""
        return self.config.with_name(f"{sha256(','.join(self.hosts).encode()).hexdigest()[:12]}.log")

    @property
    def options(self) -> tuple[str, ...]:
        """The ssh options for reaching a server through these jump hosts."""
        return ("-F", str(self.config), "-J", ",".join(self.hosts))

    def ssh_command(self, *args: str) -> tuple[str, ...]:
        """Return the ssh command line that connects to the last jump host itself."""
        *before, last = self.hosts
        through = ("-J", ",".join(before)) if before else ()
        return ("ssh", "-F", str(self.config), *through, f"ssh://{last}", *args)

    def forward_failure_reason(self, port: int) -> str:
        """Return why the last connection to a forwarded local port failed; empty if ssh logged no reason."""
        if not self.log.exists():
            return ""
        text = self.log.read_text(encoding="utf-8", errors="replace")
        _, marker, asked = text.rpartition(f"Connection to port {port} forwarding to ")
        begun = _CHANNEL.search(asked) if marker else None
        if begun is None:
            return ""
        whole = asked[begun.end() :].partition(f"{begun[1]}: free: ")[0]
        return whole.partition(f"{begun[1]}: open failed: ")[2].partition("\n")[0].strip()


def write_jump_config(folder: Path) -> Path:
    """Write the ssh config into a tmpfs directory, which also holds the control sockets, and return its path."""
    if len(str(folder)) > MAX_SOCKET_DIR_LENGTH:
        raise InputInvalid(
            Text("the path is too long for ssh control sockets", "路径过长，ssh 无法在其中建立套接字"),
            code="socket-path-too-long",
            where=str(folder),
            fix=Text("set XDG_RUNTIME_DIR to a shorter path", "请把 XDG_RUNTIME_DIR 设为更短的路径"),
        )
    path = folder / CONFIG
    write_private(
        path, SSH_CONFIG_TEMPLATE.format(folder=folder, own="\n".join(f"Include {file}" for file in USER_SSH_CONFIGS))
    )
    return path


def connect_jump_chain(jump: JumpChain) -> None:
    """Open a master connection to each jump host in order, reusing existing ones. Raises OutsideFailed."""
    for count in range(1, len(jump.hosts) + 1):
        hops = replace(jump, hosts=jump.hosts[:count])  # one hop at a time: ssh hides errors of intermediate hops
        log_offset = hops.log.stat().st_size if hops.log.exists() else 0
        if log_offset > MAX_LOG_BYTES:
            os.truncate(hops.log, 0)
            log_offset = 0
        output = run_ssh(hops.ssh_command("-fN", "-E", str(hops.log), "-o", "LogLevel=DEBUG1"))
        if output is not None:
            raise _jump_error(hops, output + hops.log.read_bytes()[log_offset:].decode(errors="replace"))


def run_ssh(command: Sequence[str]) -> str | None:
    """Run an ssh command; return None on success, otherwise its error output."""
    try:
        done = subprocess.run(
            command,
            env=ssh_environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=SSH_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return f"timed out after {SSH_TIMEOUT_S:g} s"
    return None if done.returncode == 0 else done.stderr.decode(errors="replace")


def ssh_environment() -> dict[str, str]:
    """Return the environment for ssh: only the variables that locate keys and Kerberos tickets, and no secrets."""
    return {name: os.environ[name] for name in INHERITED_ENV if name in os.environ} | {"LC_ALL": "C"}


def _jump_error(jump: JumpChain, output: str) -> OutsideFailed:
    """Return the error for a failed jump host connection, with the command the operator can run to fix or test it."""
    chain = " > ".join(jump.hosts)
    *before, last = jump.hosts
    manual_command = " ".join(("ssh", *(("-J", ",".join(before)) if before else ()), f"ssh://{last}"))
    if unknown := _UNKNOWN_KEY.search(output):
        host = unknown[1]
        return OutsideFailed(
            Text(
                f"the host key of jump host {host} is not in your known_hosts",
                f"您的 known_hosts 中没有跳板机 {host} 的密钥",
            ),
            code="jump-host-key-unknown",
            fix=Text(
                f"log in once manually, verify the fingerprint with the host's owner, and accept it: {manual_command}",
                f"请手工登录一次，与其管理方核对指纹后接受：{manual_command}",
            ),
        )
    lines = [line.strip() for line in output.splitlines() if not _NOISE_LINES.match(line)]
    reason = lines[-1] if lines else "no answer"
    return OutsideFailed(
        Text(f"cannot connect through jump host {chain}: {reason}", f"无法通过跳板机 {chain}：{reason}"),
        code="jump-connection-failed",
        fix=Text(
            f"make sure this command works without a prompt: {manual_command}",
            f"以下命令须无需交互即可成功：{manual_command}",
        ),
    )
