"""Builds the values that an application's templates can use."""

from __future__ import annotations

from typing import Any

from playbooks.host.applications.databases import ENGINES
from playbooks.host.applications.reporting import InstallFailed
from playbooks.host.applications.settings import CA_FILE, LOOPBACK, REGION, Need, Settings
from playbooks.host.folder_protocol import BUCKET


def build_template_values(settings: Settings) -> dict[str, Any]:
    """Return the variables for the templates. Raises InstallFailed for a missing or unsuitable secret."""
    for need in settings.list_needs("secret"):
        command = f"govcloud app secret PATH {settings.name} {need.key}"
        if need.key not in settings.secrets:
            raise InstallFailed("secret", f"The secret {need.key} has no value. Set it with `{command}`.")
        # It is not replaced without the operator, because the application may have encrypted data with it.
        if need.length not in {0, len(settings.secrets[need.key])}:
            problem = f"The stored secret {need.key} does not have {need.length} characters."
            raise InstallFailed("secret", f"{problem} Replace it with `{command} --rotate`, or remove `length`.")
    instance = settings.instance
    own = {
        "name": settings.name,
        "dns_name": instance.dns_name,
        "domain": instance.domain,
        "url": f"https://{instance.domain}" if instance.domain else "",
        "port": instance.port or "",
        "site": instance.site,
        "host": instance.host,
        "address": instance.address,
    }
    return {"app": own} | {
        need.key: _describe_need(need, settings.secrets.get(need.key, "")) for need in settings.needs
    }


def _describe_need(need: Need, secret: str) -> Any:
    endpoint = f"{LOOPBACK}:{need.port}"
    if need.kind == "database":
        login = {"host": LOOPBACK, "port": need.port, "name": need.name}
        return login | ENGINES[need.engine].describe_login(need, secret)
    if need.kind == "bucket":
        return {
            "endpoint": f"https://{endpoint}",
            "bucket": BUCKET,
            "access_key": need.name,
            "secret_key": secret,
            "region": REGION,
            "ca_file": CA_FILE,
        }
    others: dict[str, Any] = {
        "folder": {"path": need.path},
        "cache": {"host": LOOPBACK, "port": need.port, "password": secret, "url": f"redis://:{secret}@{endpoint}"},
        "application": {"url": f"{'https' if need.tls else 'http'}://{endpoint}"},
    }
    return others.get(need.kind, secret)
