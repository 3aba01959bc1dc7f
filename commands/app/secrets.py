"""`govcloud app credentials`, `secret` and `certificate`. Secrets travel in files or on stdin, never in arguments."""

import sys
from collections.abc import Iterator, Sequence
from getpass import getpass
from pathlib import Path
from typing import Any

from govcloud.console import Console
from govcloud.errors import GateRefused, InputInvalid, WrongUsage
from govcloud.text import Text, abbreviate_names

MAX_INPUT_BYTES = 64 * 1024
STDIN = Path("-")


def output_credentials(console: Console, path: Path, name: str, folder: Path | None) -> None:
    """Print an application's connection details and secrets, or write them to `folder` and print the file names."""
    from inventories.application_access import read_connection_details, write_access_files
    from playbooks.controller.deployed_cloud import open_cloud

    loaded = open_cloud(path, console.note).inventory
    if folder:
        written = write_access_files(loaded, name, folder, console.note)
        for file in written:
            console.say(Text(f"created {file}", f"已生成：{file}"))
        console.print_document({"ok": True, "exit_code": 0, "written": [str(file) for file in written]})
        return
    values = read_connection_details(loaded, name, console.note)
    console.print_document({"ok": True, "exit_code": 0, "values": values})
    # Lines instead of a table, which would wrap long passwords and URLs so that they cannot be copied.
    for key, value in _flatten_values(values):
        console.say(f"{key}: {'-' if value is None else value}")


def _flatten_values(values: Any, prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in values.items() if isinstance(values, dict) else enumerate(values):
        if isinstance(value, dict | list | tuple):
            yield from _flatten_values(value, f"{prefix}{key}.")
        else:
            yield f"{prefix}{key}", value


def read_secret_option(console: Console, file: Path | None, *, rotate: bool) -> str | None:
    """Return the secret from --from-file, or None for --rotate. A one-line value's trailing newline is removed."""
    if rotate == (file is not None):
        what = Text("use exactly one of --from-file and --rotate", "--from-file 与 --rotate 须且只能使用一个")
        raise WrongUsage(what, code="options-conflict")
    if file is None:
        return None
    if file == STDIN and sys.stdin.isatty():
        return getpass(Text("Value: ", "请输入值：").say(console.lang))
    text = _read_text(file)
    line = text.removesuffix("\n").removesuffix("\r")
    return text if "\n" in line else line


def change_secret(console: Console, path: Path, name: str, need: str, value: str | None, *, yes: bool) -> None:
    """Store a new secret for one entry of an application's `needs`. If `value` is None, a random one is generated."""
    from inventories.application_access import set_application_secret
    from playbooks.controller.deployed_cloud import open_cloud
    from topology.derived.applications import find_application

    loaded = open_cloud(path, console.note).inventory
    application = find_application(loaded.cloud, name)
    declared = application.spec.needs.get(need) if application else None
    if declared and declared.secret == "generated" and not yes:  # noqa: S105 - the kind of the secret, not its value
        _confirm_replacement(console, name, need)
    hosts = set_application_secret(loaded, name, need, value, console.note)
    print_stored(console, path, hosts)
    if application and not application.is_managed:
        line = f"govcloud app credentials {path} {name}"
        console.say(Text(f"The department must update its servers: {line}", f"部门须更新其服务器上的配置：{line}"))


def _confirm_replacement(console: Console, name: str, need: str) -> None:
    """Confirm before replacing a generated secret, which may be the only copy of an encryption key."""
    risk = Text(
        f"the current value of {need} will be lost, and data that {name} encrypted with it will be unreadable",
        f"{need} 的当前值将丢失，{name} 用它加密的数据将无法读取",
    )
    question = Text(f"Warning: {risk.en}. Type yes to continue:", f"警告：{risk.zh}。输入 yes 继续：")
    if not (sys.stdin.isatty() and console.confirm(question)):
        fix = Text(
            "save the current value with `govcloud app credentials`, then add --yes",
            "请先用 `govcloud app credentials` 保存当前值，再加 --yes",
        )
        raise GateRefused(risk, code="secret-replacement-unconfirmed", where=name, fix=fix)


def change_certificate(console: Console, path: Path, name: str, chain_file: Path, key_file: Path) -> None:
    """Store the certificate chain and the private key for an application's own domain."""
    from inventories.application_access import set_application_certificate
    from playbooks.controller.deployed_cloud import open_cloud

    chain, key = _read_text(chain_file), _read_text(key_file)
    loaded = open_cloud(path, console.note).inventory
    print_stored(console, path, set_application_certificate(loaded, name, chain, key, console.note))


def print_stored(console: Console, path: Path, hosts: Sequence[str]) -> None:
    console.print_document({"ok": True, "exit_code": 0, "hosts": list(hosts)})
    stored = Text("Stored the new value; no host needs to be reconfigured.", "已保存新值；没有主机需要重新配置。")
    pending = Text(
        f"Stored the new value. It takes effect when `govcloud deploy {path}` reconfigures "
        f"{abbreviate_names(hosts).en}.",
        f"已保存新值。执行 `govcloud deploy {path}` 重新配置 {abbreviate_names(hosts).zh} 后生效。",
    )
    console.say(pending if hosts else stored)


def _read_text(file: Path) -> str:
    if file == STDIN:
        content = sys.stdin.buffer.read(MAX_INPUT_BYTES + 1)
    else:
        with file.open("rb") as stream:
            content = stream.read(MAX_INPUT_BYTES + 1)
    text = content.decode(errors="replace")
    if len(content) > MAX_INPUT_BYTES or text.encode() != content:
        what = Text("the input is not UTF-8 text of at most 64 KiB", "输入不是 64 KiB 以内的 UTF-8 文本")
        fix = Text("use PEM for certificates, and Base64 for other data", "证书请用 PEM 格式，其他数据请用 Base64")
        raise InputInvalid(what, code="secret-input-invalid", where=str(file), fix=fix)
    return text.removeprefix("\ufeff")
