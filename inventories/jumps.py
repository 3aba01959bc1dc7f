"""Connects to SSH jump hosts with the operator's own config and known_hosts, keeping one master connection each."""

import os
import re
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from hashlib import sha256
from pathlib import Path

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text
from inventories.runtime import write_private
from inventories.ssh_config import (
    GENERATED_HEADER,
    SshSettings,
    list_unattended_settings,
    read_ssh_settings,
    require_valid_ssh_config,
    ssh_config_error,
)
from inventories.ssh_config import ssh_environment as ssh_environment  # noqa: PLC0414 - part of this interface

CONFIG = "ssh_config"
USER_SSH_CONFIGS = ("~/.ssh/config", "/etc/ssh/ssh_config")
"""The operator's ssh config files, whose settings for a jump host override the defaults here."""
MAX_SOCKET_DIR_LENGTH = 107 - len("/") - 40 - len(".0123456789abcdef")
"""Maximum path length of the control socket directory: the kernel's 107 characters minus ssh's socket name."""
SSH_TIMEOUT_S = 20.0
MAX_LOG_BYTES = 1 << 20
FORWARD_REFUSAL_TIMEOUT_S = 5.0
"""Seconds to wait for a jump host to refuse a port forward. A refusal is immediate, so a timeout means allowed."""
SSH_CONFIG_TEMPLATE = """\
{header}: settings for jump hosts. Your own ssh config overrides the defaults under `Host *`.
BatchMode yes
StrictHostKeyChecking yes
RemoteCommand none
ControlMaster auto
ControlPersist 30
{unattended}
{own}
Host *
  ConnectTimeout 5
  ServerAliveInterval 15
  ControlPath {folder}/%C
"""
_PROHIBITED = "administratively prohibited"
_TIMED_OUT = "timed out after "
_NOISE_LINES = re.compile(r"^(debug\d|kex_exchange_identification|Connection closed by UNKNOWN|@@@|\s*$)")
_CHANNEL = re.compile(r"(channel \d+): new ")
_UNKNOWN_KEY = re.compile(r"No \S+ host key is known for (\S+) and")


@dataclass(frozen=True)
class JumpChain:
    """A site's chain of jump hosts, each as `[user@]host[:port]`; `config` is the ssh config file to use for them."""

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

    @cached_property
    def settings(self) -> SshSettings:
        """The effective ssh settings for the last jump host."""
        return read_ssh_settings(self.ssh_command())

    @property
    def socket(self) -> str:
        """The path of the SSH control socket for the last jump host, escaped for `ssh -S`.

        A socket is used even if the operator's configuration sets `ControlPath none`.
        """
        return self.settings.values.get("controlpath", str(self.log.with_suffix(".socket"))).replace("%", "%%")

    def control_command(self, *args: str) -> tuple[str, ...]:
        """Return the command line that sends a request (`-O`) to the master connection of the last jump host.

        It reads no configuration, because ssh would apply the request to the operator's own LocalForward lines too.
        """
        return ("ssh", "-F", os.devnull, "-S", self.socket, "jump-host", "-O", *args)

    def list_prefixes(self) -> list[JumpChain]:
        """Return one chain per jump host, each ending at that host: for A, B, C these are (A), (A, B) and (A, B, C)."""
        return [*(replace(self, hosts=self.hosts[:count]) for count in range(1, len(self.hosts))), self]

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
    includes = "\n".join(f"Include {file}" for file in USER_SSH_CONFIGS)
    unattended = "\n".join(list_unattended_settings())
    write_private(
        path, SSH_CONFIG_TEMPLATE.format(header=GENERATED_HEADER, folder=folder, unattended=unattended, own=includes)
    )
    return path


def require_valid_jump_settings(jump: JumpChain) -> None:
    """Raise InputInvalid if the operator's SSH configuration cannot be used for one of the jump hosts."""
    for hops in jump.list_prefixes():
        settings = require_valid_ssh_config(hops.ssh_command())
        folder = Path(settings.values.get("controlpath", ".")).parent
        if not folder.is_dir():
            raise ssh_config_error(
                settings.locate("ControlPath"),
                Text(f"the directory {folder} of ControlPath does not exist", f"ControlPath 的目录 {folder} 不存在"),
                Text("create the directory, or remove that line", "请创建该目录，或删除该行"),
            )


def connect_jump_chain(jump: JumpChain) -> None:
    """Open a master connection to each jump host in order, reusing existing ones. Raises OutsideFailed."""
    previous = None
    for hops in jump.list_prefixes():  # one hop at a time: ssh hides errors of intermediate hops
        if (output := _open_master_connection(hops)) is not None:
            if previous and (values := hops.settings.values):
                require_forwarding(previous, values["hostname"], int(values["port"]))
            raise _jump_error(hops, output)
        previous = hops


def _open_master_connection(jump: JumpChain) -> str | None:
    """Connect to the last jump host unless a connection exists. Return None on success, otherwise ssh's output."""
    # Through an existing connection, `-N` would start a shell, which accounts that may only forward do not get.
    if run_ssh(jump.control_command("check")) is None:
        return None
    log_offset = jump.log.stat().st_size if jump.log.exists() else 0
    if log_offset > MAX_LOG_BYTES:
        os.truncate(jump.log, 0)
        log_offset = 0
    output = run_ssh(jump.ssh_command("-fN", "-S", jump.socket, "-E", str(jump.log), "-o", "LogLevel=DEBUG1"))
    return None if output is None else output + jump.log.read_bytes()[log_offset:].decode(errors="replace")


def require_forwarding(jump: JumpChain, address: str, port: int = 22) -> None:
    """Raise OutsideFailed if the last jump host forbids forwarding to a port. The target need not exist yet."""
    forward = ("-W", f"[{address}]:{port}")
    output = run_ssh(jump.ssh_command("-S", jump.socket, *forward), FORWARD_REFUSAL_TIMEOUT_S)
    if output is None or output.startswith(_TIMED_OUT):
        return
    # Only the process that owns a connection learns why a forward failed, so ask again over a separate one.
    if _PROHIBITED in (run_ssh(jump.ssh_command("-S", "none", *forward)) or ""):
        host, target = jump.hosts[-1], f"{address}:{port}"
        raise OutsideFailed(
            Text(
                f"jump host {host} forbids TCP forwarding to {target}", f"跳板机 {host} 禁止向 {target} 转发 TCP 连接"
            ),
            code="jump-forwarding-prohibited",
            fix=Text(
                "ask the jump host's administrator to allow forwarding for your account"
                " (AllowTcpForwarding and PermitOpen in sshd_config),"
                " or run govcloud on a machine that reaches the servers directly",
                "请其管理方为您的账户开放转发（sshd_config 的 AllowTcpForwarding 与 PermitOpen），"
                "或在能直达服务器的机器上运行 govcloud",
            ),
        )


def run_ssh(command: Sequence[str], seconds: float = SSH_TIMEOUT_S) -> str | None:
    """Run an ssh command; return None on success, otherwise its error output."""
    try:
        done = subprocess.run(
            command,
            env=ssh_environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=seconds,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return f"{_TIMED_OUT}{seconds:g} s"
    return None if done.returncode == 0 else done.stderr.decode(errors="replace")


def _jump_error(jump: JumpChain, output: str) -> OutsideFailed:
    """Return the error for a failed jump host connection, with the command the operator can run to fix or test it."""
    chain = " > ".join(jump.hosts)
    *before, last = jump.hosts
    manual_command = " ".join(("ssh", *(("-J", ",".join(before)) if before else ()), f"ssh://{last}"))
    if unknown := _UNKNOWN_KEY.search(output):
        host = unknown[1]
        if jump.settings.values.get("userknownhostsfile") == os.devnull:
            place = jump.settings.locate("UserKnownHostsFile")
            return OutsideFailed(
                Text(
                    f"the host key of jump host {host} cannot be verified: {place} discards known host keys",
                    f"无法校验跳板机 {host} 的密钥：{place} 会丢弃已知的主机密钥",
                ),
                code="jump-host-key-unknown",
                fix=Text(
                    f"remove that line, then log in once manually and accept the key: {manual_command}",
                    f"请删除该行，再手工登录一次并接受其密钥：{manual_command}",
                ),
            )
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
