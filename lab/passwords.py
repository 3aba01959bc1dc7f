"""A lab's passwords: random, generated once, and stored in a file that only root can read."""

from __future__ import annotations

import base64
import hashlib
import json
import secrets
from dataclasses import asdict, dataclass
from pathlib import Path

from govcloud.files import write_atomically

PBKDF2_ROUNDS = 1000  # 160 random bits need no slow hash, and every token request pays for it


@dataclass(frozen=True)
class LabPasswords:
    """A lab's Keystone passwords: `admin` for people and tools, `service` for the OpenStack service users."""

    admin: str
    service: str

    def __repr__(self) -> str:
        return "Passwords(...)"


def passwords_file(folder: Path) -> Path:
    """Return the path of the password file in a lab's directory."""
    return folder / "passwords.json"


def ensure_passwords(folder: Path) -> LabPasswords:
    """Return the lab's passwords, generating and storing them on the first call."""
    path = passwords_file(folder)
    if path.exists():
        return LabPasswords(**json.loads(path.read_text()))
    made = LabPasswords(admin=secrets.token_hex(20), service=secrets.token_hex(20))
    write_private(path, json.dumps(asdict(made)))
    return made


def write_private(path: Path, text: str) -> None:
    """Replace the file atomically; it is never readable by anyone but its owner."""
    write_atomically(path, text, create_parents=False)


def keystone_hash(password: str) -> str:
    """Return the password as keystone stores it, in its PBKDF2 format."""
    salt = secrets.token_bytes(16)
    digest = hashlib.pbkdf2_hmac("sha512", password.encode(), salt, PBKDF2_ROUNDS, 64)
    salt_text, digest_text = (base64.b64encode(part).rstrip(b"=").decode() for part in (salt, digest))
    return f"$pbkdf2-sha512${PBKDF2_ROUNDS}${salt_text}${digest_text}"


def generate_fernet_key() -> str:
    """Return a new random Fernet key, with which Keystone encrypts tokens or credentials."""
    return base64.urlsafe_b64encode(secrets.token_bytes(32)).decode()
