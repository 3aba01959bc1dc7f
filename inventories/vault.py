"""Stores the secrets of a cloud in one file, encrypted with the cloud's passphrase."""

import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from govcloud.errors import GateRefused, InputInvalid
from govcloud.files import write_atomically
from govcloud.text import Text
from inventories.certificates import CertificatePair
from inventories.credentials import CloudSecrets, Renewal, RenewalStage
from stacks.engine.secrets import SecretsCipher
from stacks.engine.values import mark_secret, reveal_secrets

SECRETS_FILE = "secrets.json"
"""The name of the secrets file in the cloud's state directory."""
VERSION = 1


class Vault:
    """A cloud's secrets file. Private keys and passwords in it are encrypted; certificates are in plain text."""

    def __init__(self, path: Path, secrets: SecretsCipher) -> None:
        self.path = path
        self._secrets = secrets

    def read(self, configured: Iterable[str]) -> CloudSecrets | None:
        """Return the stored secrets, or None if none have been created yet.

        Raises:
            GateRefused: the file is missing although hosts are configured; new secrets would not match theirs.
            InputInvalid: the file is damaged, or the passphrase does not decrypt it.
        """
        try:
            text = self.path.read_text(encoding="utf-8")
        except FileNotFoundError:
            self._require_no_configured_hosts(sorted(configured))
            return None
        try:
            data = json.loads(text)
            # Use the file's own salt: it may differ from the state's while the passphrase is the same.
            return _parse_secrets(
                reveal_secrets(self._secrets.with_salt(str(data["salt"])).decrypt(data["credentials"]))
            )
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise self._damaged_error() from error
        except InputInvalid as error:
            error.where = error.where or str(self.path)
            raise

    def write(self, credentials: CloudSecrets) -> None:
        """Write the secrets atomically and durably; a crash leaves either the old file or the new one."""
        self._secrets.verify_passphrase()
        sealed = self._secrets.encrypt(_serialize_secrets(credentials))
        text = json.dumps({"version": VERSION, "salt": self._secrets.salt, "credentials": sealed}, indent=1)
        write_atomically(self.path, text.encode())

    def _require_no_configured_hosts(self, configured: list[str]) -> None:
        if not configured:
            return
        count = len(configured)
        raise GateRefused(
            Text(
                f"the secrets file is missing, but {count} host(s) use its secrets; no new secrets were generated",
                f"该云的密钥文件缺失，而已有 {count} 台主机在使用；没有生成新的密钥",
            ),
            code="secrets-file-missing",
            where=str(self.path),
            fix=Text("restore the file from a backup", "请从备份恢复该文件"),
        )

    def _damaged_error(self) -> InputInvalid:
        return InputInvalid(
            Text("the secrets file is damaged; it was not modified", "密钥文件已损坏；未做改动"),
            code="secrets-file-damaged",
            where=str(self.path),
            fix=Text("restore the file from a backup", "请从备份恢复该文件"),
        )


def _serialize_secrets(credentials: CloudSecrets) -> dict[str, Any]:
    return {
        "authority": _serialize_pair(credentials.authority),
        "hosts": {name: _serialize_pair(pair) for name, pair in credentials.hosts.items()},
        "passwords": {name: mark_secret(password) for name, password in credentials.passwords.items()},
        **({"ssh_key": mark_secret(credentials.ssh_key)} if credentials.ssh_key else {}),
        **({"renewal": _serialize_renewal(credentials.renewal)} if credentials.renewal else {}),
        **({"time_zones": dict(credentials.time_zones)} if credentials.time_zones else {}),
    }


def _serialize_renewal(renewal: Renewal) -> dict[str, Any]:
    return {
        "stage": str(renewal.stage),
        "authority": renewal.authority and _serialize_pair(renewal.authority),
        "passwords": {name: mark_secret(password) for name, password in renewal.passwords.items()},
        "ssh_key": renewal.ssh_key and mark_secret(renewal.ssh_key),
        "end_sessions": renewal.end_sessions,
    }


def _serialize_pair(pair: CertificatePair) -> dict[str, Any]:
    return {"certificate": pair.certificate, "key": mark_secret(pair.key)}


def _parse_secrets(data: dict[str, Any]) -> CloudSecrets:
    hosts = {name: _parse_pair(pair) for name, pair in data["hosts"].items()}
    passwords = {name: str(password) for name, password in data["passwords"].items()}
    renewal = _parse_renewal(data["renewal"]) if "renewal" in data else None
    authority, zones = _parse_pair(data["authority"]), data.get("time_zones", {})
    return CloudSecrets(authority, hosts, passwords, data.get("ssh_key", ""), renewal, zones)


def _parse_renewal(data: dict[str, Any]) -> Renewal:
    authority = data["authority"] and _parse_pair(data["authority"])
    return Renewal(RenewalStage(data["stage"]), authority, data["passwords"], data["ssh_key"], data["end_sessions"])


def _parse_pair(data: dict[str, Any]) -> CertificatePair:
    return CertificatePair(str(data["certificate"]), str(data["key"]))
