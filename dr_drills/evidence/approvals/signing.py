"""Signs and verifies statements with `ssh-keygen -Y`. The key may be on disk, in an agent or on a hardware token."""

from __future__ import annotations

import re
import subprocess
from base64 import b64decode, b64encode
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text

NAMESPACE = "govcloud-drill-approval"
SIGN_TIMEOUT_S = 120.0
"""Long enough for a person to type a passphrase or touch a hardware token."""
VERIFY_TIMEOUT_S = 10.0
FINGERPRINT_PATTERN = re.compile(r" key (SHA256:\S+)")


def sign_text(text: str, key: Path) -> str:
    """Return the ASCII-armoured SSH signature of a text. Raises InputInvalid if signing fails."""
    result = _run_ssh_keygen(["-Y", "sign", "-q", "-f", str(key), "-n", NAMESPACE], text, SIGN_TIMEOUT_S)
    if result.returncode or not result.stdout:
        reason = result.stderr.strip().splitlines()[-1:] or ["-"]
        raise InputInvalid(
            Text(f"cannot sign with this key: {reason[0]}", f"密钥无法签名：{reason[0]}"),
            code="signing-key-unusable",
            where=str(key),
            fix=Text("pass an OpenSSH private key: --key ~/.ssh/id_ed25519", "请指定 OpenSSH 私钥文件"),
        )
    return result.stdout


def find_signing_key(text: str, signature: str, namespace: str = NAMESPACE) -> str | None:
    """Return the signing key's fingerprint, or None if the signature is invalid. Does not check who owns the key."""
    with _write_temp_files(signature) as (signed, _):
        result = _run_ssh_keygen(["-Y", "check-novalidate", "-n", namespace, "-s", str(signed)], text, VERIFY_TIMEOUT_S)
    match = FINGERPRINT_PATTERN.search(result.stdout)
    return match[1] if result.returncode == 0 and match else None


def is_signed_by_approver(text: str, signature: str, who: str, approvers: bytes) -> bool:
    """Return whether OpenSSH accepts the signature as made by `who` with a key in the approvers list."""
    with _write_temp_files(signature, approvers) as (signed, allowed):
        argv = ["-Y", "verify", "-f", str(allowed), "-I", who, "-n", NAMESPACE, "-s", str(signed)]
        return _run_ssh_keygen(argv, text, VERIFY_TIMEOUT_S).returncode == 0


def compute_fingerprint(public: str) -> str | None:
    """Return the SHA-256 fingerprint of an OpenSSH public key line, or None if the line is malformed."""
    parts = public.split()
    try:
        return "SHA256:" + b64encode(sha256(b64decode(parts[1], validate=True)).digest()).decode().rstrip("=")
    except (IndexError, ValueError):
        return None


@contextmanager
def _write_temp_files(signature: str, approvers: bytes = b"") -> Iterator[tuple[Path, Path]]:
    with TemporaryDirectory(prefix="govcloud-approval-") as folder:
        signed, allowed = Path(folder, "signature"), Path(folder, "approvers")
        signed.write_text(signature, encoding="utf-8")
        allowed.write_bytes(approvers)
        yield signed, allowed


def _run_ssh_keygen(argv: Sequence[str], text: str, timeout_s: float) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(
            ["ssh-keygen", *argv], input=text, capture_output=True, text=True, timeout=timeout_s, check=False
        )
    except (OSError, subprocess.SubprocessError) as error:
        raise OutsideFailed(
            Text(f"cannot run ssh-keygen: {error}", f"无法运行 ssh-keygen：{error}"),
            code="ssh-keygen-unavailable",
            fix=Text("install OpenSSH 8.2 or newer", "请安装 OpenSSH 8.2 或更新版本"),
        ) from error
