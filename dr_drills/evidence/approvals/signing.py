"""Signs and verifies statements with `ssh-keygen -Y`. The key may be on disk, in an agent or on a hardware token."""

import codecs
import re
import shlex
from base64 import b64decode, b64encode
from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path

from govcloud.allowed_signers import remove_byte_order_mark
from govcloud.errors import InputInvalid
from govcloud.ssh_keygen import NAMESPACE, run_ssh_keygen, write_temp_files
from govcloud.text import Text

SIGN_TIMEOUT_S = 120.0
"""Long enough for a person to type a passphrase or touch a hardware token."""
FINGERPRINT_PATTERN = re.compile(r" key (SHA256:\S+)")
MAX_KEY_BYTES = 64 << 10
_PASS_A_KEY = Text(
    "pass an OpenSSH private key: --key ~/.ssh/id_ed25519", "请指定 OpenSSH 私钥文件：--key ~/.ssh/id_ed25519"
)


def sign_text(text: str, key: Path) -> str:
    """Return the ASCII-armoured SSH signature of a text. Raises InputInvalid if signing fails."""
    result = run_ssh_keygen(["-Y", "sign", "-q", "-f", key, "-n", NAMESPACE], text.encode(), SIGN_TIMEOUT_S)
    if result.returncode or not result.stdout:
        last = (result.stderr.strip().splitlines() or ["-"])[-1]
        causes, fixes = zip(*list(_find_key_faults(key)) or [(Text(last, last), _PASS_A_KEY)], strict=True)
        cause, fix = (
            Text("; ".join(one.en for one in part), "；".join(one.zh for one in part)) for part in (causes, fixes)
        )
        raise InputInvalid(
            Text(f"cannot sign with this key: {cause.en}", f"密钥无法签名：{cause.zh}"),
            code="signing-key-unusable",
            where=str(key),
            fix=fix,
        )
    return result.stdout


def _find_key_faults(key: Path) -> Iterator[tuple[Text, Text]]:
    """Yield each cause, with its remedy, for which ssh-keygen says only that it found no key."""
    try:
        with key.open("rb") as file:
            content, mode = file.read(MAX_KEY_BYTES), key.stat().st_mode & 0o777
    except OSError as error:
        yield Text(f"it cannot be read: {error.strerror}", f"无法读取：{error.strerror}"), _PASS_A_KEY
        return
    name = shlex.quote(str(key))
    if b"PuTTY-User-Key-File" in content:
        convert = f"`puttygen {name} -O private-openssh-new -o NEW_KEY`"
        fix = Text(
            f"convert it with {convert}, or in PuTTYgen with Conversions > Export OpenSSH key",
            f"请用 {convert} 转换，或在 PuTTYgen 中选择 Conversions > Export OpenSSH key",
        )
        yield Text("it is in PuTTY's format, which OpenSSH cannot read", "它是 OpenSSH 无法读取的 PuTTY 格式"), fix
        return
    if b"PRIVATE KEY-----" not in content:
        cause = Text(
            "it is not an OpenSSH private key, nor the public key of one in ssh-agent",
            "它既不是 OpenSSH 私钥，也不是 ssh-agent 中某个私钥的公钥",
        )
        yield cause, _PASS_A_KEY
        return
    faults = (
        (b"\r" in content, "it has Windows line endings (CRLF)", "它使用 Windows 换行符（CRLF）", r"sed -i 's/\r$//'"),
        (
            content.startswith(codecs.BOM_UTF8),
            "it begins with a byte order mark",
            "它以字节顺序标记（BOM）开头",
            "sed -i '1s/^[^-]*//'",
        ),
        (not content.endswith(b"\n"), "its last line has no line ending", "其末行缺少换行符", "echo >>"),
        (
            mode & 0o077,
            f"others have access to it (mode {mode:o})",
            f"其他用户可以访问它（权限 {mode:o}）",
            "chmod 600",
        ),
    )
    for is_found, en, zh, command in faults:
        if is_found:
            yield Text(en, zh), Text(f"run `{command} {name}`", f"请执行 `{command} {name}`")


def find_signing_key(signed: bytes, signature: str, namespace: str = NAMESPACE) -> str | None:
    """Return the signing key's fingerprint, or None if the signature is invalid. Does not check who owns the key."""
    with write_temp_files(signature) as (file, _):
        result = run_ssh_keygen(["-Y", "check-novalidate", "-n", namespace, "-s", file], signed)
    match = FINGERPRINT_PATTERN.search(result.stdout)
    return match[1] if result.returncode == 0 and match else None


def is_signed_by_approver(signed: bytes, signature: str, who: str, approvers: bytes) -> bool:
    """Return whether OpenSSH accepts the signature as made by `who` with a key in the approvers list."""
    with write_temp_files(signature, remove_byte_order_mark(approvers)) as (file, allowed):
        argv = ["-Y", "verify", "-f", str(allowed), "-I", who, "-n", NAMESPACE, "-s", str(file)]
        return run_ssh_keygen(argv, signed).returncode == 0


def compute_fingerprint(public: str) -> str | None:
    """Return the SHA-256 fingerprint of an OpenSSH public key line, or None if the line is malformed."""
    parts = public.split()
    try:
        return "SHA256:" + b64encode(sha256(b64decode(parts[1], validate=True)).digest()).decode().rstrip("=")
    except IndexError, ValueError:
        return None
