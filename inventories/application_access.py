"""Reads and changes the credentials of a department's application, for the `govcloud app` commands.

The functions that change a secret take the cloud's lock and push the shared state. The caller must not hold the lock.
"""

import json
import os
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, pkcs12

from govcloud.errors import GateRefused, InputInvalid
from govcloud.files import write_atomically
from govcloud.text import Text
from inventories.application_secrets import LOGIN_PASSWORD, generate_secret
from inventories.certificates import issue_certificate
from inventories.connection_details import build_connection_details, render_environment
from inventories.credentials import CloudSecrets, issue_host_certificate, refresh_secrets
from inventories.loading import LoadedInventory, stack_output_reader
from inventories.operator_credentials import open_vault, read_cloud_secrets
from inventories.own_certificates import build_certificate_bundle
from stacks import names
from stacks.rollout.locking import lock_cloud
from topology.derived.applications import DeclaredApplication, ResolvedNeed, find_application, list_applications
from topology.derived.need_values import TRUST_STORE_FILE, TRUST_STORE_PASSWORD

Note = Callable[[Text], None]
CA_FILE = "ca.crt"
MAX_SECRET_BYTES = 64 * 1024
_CONFIGURED_HOSTS_FILE = "configured.json"
"""A file in the state directory whose existence shows that secrets have been installed on at least one host."""


def _ignore_note(_: Text) -> None:
    """Discard an informational message."""


def read_connection_details(loaded: LoadedInventory, name: str, note: Note = _ignore_note) -> dict[str, Any]:
    """Return an application's connection details, including passwords, keyed by its entries under `needs`.

    `app.servers` lists the application's deployed servers.

    Raises InputInvalid for an unknown application, and GateRefused if its needs are not deployed yet.
    """
    application = _require_application(loaded, name)
    return _build_details(loaded, application, _read_secrets(loaded, application, note), CA_FILE, note)


def write_access_files(loaded: LoadedInventory, name: str, folder: Path, note: Note = _ignore_note) -> tuple[Path, ...]:
    """Write an application's connection details, the CA and a server certificate into a new private folder.

    Return the files. Raises like `read_connection_details`, and InputInvalid if the folder cannot be created.
    """
    application = _require_application(loaded, name)
    secrets = _read_secrets(loaded, application, note)
    details = _build_details(loaded, application, secrets, str(folder.absolute() / CA_FILE), note)
    files: dict[str, str | bytes] = {
        "values.json": json.dumps(details, indent=2, ensure_ascii=False) + "\n",
        "values.env": render_environment(details),
        CA_FILE: secrets.ca_bundle,
        TRUST_STORE_FILE: _build_trust_store(secrets.ca_bundle),
    }
    if application.is_routed:
        servers = (server["address"] for server in details["app"]["servers"])
        # Some programs also match the common name against a host name. No host name contains a space.
        pair = issue_certificate(
            secrets.authority,
            f"application {name}"[:64],
            (application.build_dns_name(loaded.cloud), *filter(None, servers)),
            datetime.now(UTC),
            server_only=True,
        )
        files |= {"server.crt": pair.certificate, "server.key": pair.key}
    _write_new_folder(folder, files)
    return tuple(folder / file for file in files)


def set_application_secret(
    loaded: LoadedInventory, name: str, need: str, value: str | None, note: Note = _ignore_note
) -> tuple[str, ...]:
    """Store the secret, database password or S3 secret key for one entry under an application's `needs`.

    If `value` is None, a new value is generated.

    Return the hosts that the next deploy reconfigures. Raises InputInvalid if the need or the value is unsuitable.
    """
    application = _require_application(loaded, name)
    resolved = _require_secret_need(application, need)
    _require_usable_value(resolved, value)
    services = {application.name, resolved.provider or application.name}
    return store_secret(loaded, resolved.secret_name, value or generate_secret(resolved), services, note)


def set_application_certificate(
    loaded: LoadedInventory, name: str, chain: str, key: str, note: Note = _ignore_note
) -> tuple[str, ...]:
    """Store the PEM certificate chain and private key for a managed application's own domain.

    Return the hosts that the next deploy reconfigures. Raises InputInvalid if the certificate would not work.
    """
    application = _require_application(loaded, name)
    if not (application.is_managed and application.spec.domain):
        raise InputInvalid(
            Text(
                "govcloud installs a certificate only for a managed application that has a `domain`",
                "govcloud 仅为设置了 `domain` 的托管应用安装证书",
            ),
            code="certificate-not-needed",
            where=".".join(application.path),
            fix=Text(
                "set `domain`; for a self-managed application, install the certificate on its servers yourself",
                "请设置 `domain`；自管应用请自行在其服务器上安装证书",
            ),
        )
    bundle = build_certificate_bundle(application.spec.domain, chain, key, datetime.now(UTC))
    return store_secret(loaded, application.certificate_secret_name, bundle, {application.name}, note)


def store_secret(
    loaded: LoadedInventory, secret_name: str, value: str, services: Collection[str], note: Note
) -> tuple[str, ...]:
    """Store a secret, and mark the hosts of `services` for reconfiguration by reissuing their certificates."""
    registry, now = loaded.registry, datetime.now(UTC)
    with lock_cloud(loaded.home, "govcloud app", note) as (_, push_state):
        vault = open_vault(loaded, os.environ, note)
        configured = loaded.deployed.servers if (loaded.home.folder / _CONFIGURED_HOSTS_FILE).exists() else ()
        stored = vault.read(configured) or refresh_secrets(registry, None, now)
        if stored.passwords.get(secret_name) == value:
            return ()
        affected = [host for host in registry.hosts if host.service in services]
        reissued = {
            host.name: issue_host_certificate(registry, stored.authority, host, now)
            for host in affected
            if host.name in stored.hosts
        }
        hosts, passwords = {**stored.hosts, **reissued}, {**stored.passwords, secret_name: value}
        vault.write(replace(stored, hosts=hosts, passwords=passwords))
        push_state()
    return tuple(host.name for host in affected)


def _build_details(
    loaded: LoadedInventory, application: DeclaredApplication, secrets: CloudSecrets, ca_file: str, note: Note
) -> dict[str, Any]:
    details = build_connection_details(loaded.registry, application, secrets.passwords, ca_file)
    details["app"]["servers"] = list(_read_servers(loaded, application, note))
    return details


def _read_servers(loaded: LoadedInventory, application: DeclaredApplication, note: Note) -> Iterator[dict[str, Any]]:
    """Yield an application's servers from the stack outputs, because OpenStack may have chosen their addresses."""
    read_outputs = stack_output_reader(loaded.home, Path(), os.environ, note)
    for site in loaded.cloud.sites_of(application.department):
        stack = names.stack_name(loaded.cloud.name, site, names.department_shard(application.department))
        for server in read_outputs(stack).get("servers") or ():
            if server.get("application") == application.key:
                yield {
                    "name": server["name"],
                    "site": site,
                    **{key: server.get(key) for key in ("address", "floating")},
                }


def _read_secrets(loaded: LoadedInventory, application: DeclaredApplication, note: Note) -> CloudSecrets:
    secrets = read_cloud_secrets(loaded.home, os.environ, note)
    generated = (need for need in application.list_needs() if need.service or need.spec.secret == "generated")  # noqa: S105 - a kind of secret
    if secrets is None or any(need.secret_name not in secrets.passwords for need in generated):
        raise GateRefused(
            Text("the application's credentials have not been created yet", "该应用的凭据尚未创建"),
            code="application-not-deployed",
            where=application.name,
            fix=Text("run `govcloud deploy PATH` first", "请先执行 `govcloud deploy PATH`"),
        )
    return secrets


def _build_trust_store(pem: str) -> bytes:
    authorities = enumerate(x509.load_pem_x509_certificates(pem.encode()))
    entries = [pkcs12.PKCS12Certificate(one, f"govcloud-{number}".encode()) for number, one in authorities]
    return pkcs12.serialize_java_truststore(entries, BestAvailableEncryption(TRUST_STORE_PASSWORD.encode()))


def _write_new_folder(folder: Path, files: Mapping[str, str | bytes]) -> None:
    try:
        folder.mkdir(mode=0o700, parents=True)
        for file, content in files.items():
            write_atomically(folder / file, content, create_parents=False)
    except OSError as error:
        raise InputInvalid(
            Text(f"the output folder cannot be created: {error.strerror}", f"无法创建输出目录：{error.strerror}"),
            code="application-folder-unwritable",
            where=str(folder),
            fix=Text("name a folder that does not exist yet, in a writable place", "请指定可写位置下尚不存在的目录"),
        ) from error


def _require_application(loaded: LoadedInventory, name: str) -> DeclaredApplication:
    application = find_application(loaded.cloud, name)
    if application is None:
        example = next((one.name for one in list_applications(loaded.cloud)), "DEPARTMENT-APPLICATION")
        raise InputInvalid(
            Text(f"the topology has no application {name}", f"拓扑中没有应用 {name}"),
            code="application-unknown",
            where=loaded.cloud.name,
            fix=Text(
                f"give the name as DEPARTMENT-APPLICATION, such as {example}",
                f"请用连字符连接部门名与应用名，如 {example}",
            ),
        )
    return application


def _require_secret_need(application: DeclaredApplication, key: str) -> ResolvedNeed:
    needs = {need.key: need for need in application.list_needs("database", "bucket", "folder", "cache", "secret")}
    if key not in needs:
        listed = ", ".join(needs) or "-"
        raise InputInvalid(
            Text(
                f"the application has no database, bucket, folder or secret named {key} under `needs`",
                f"该应用的 `needs` 中没有名为 {key} 的数据库、存储桶、目录或密钥",
            ),
            code="application-need-unknown",
            where=".".join((*application.path, "needs")),
            fix=Text(f"use one of these names: {listed}", f"请指定以下需求之一：{listed}"),
        )
    return needs[key]


def _require_usable_value(need: ResolvedNeed, value: str | None) -> None:
    if value is None:
        if need.spec.secret != "given":  # noqa: S105 - the kind of the secret, not its value
            return
        what = Text(
            "govcloud cannot generate a secret that is declared as `given`", "govcloud 无法生成 `given` 类型的密钥"
        )
        fix = Text("supply the new value", "请提供新的值")
    elif need.provider:
        if LOGIN_PASSWORD.fullmatch(value):
            return
        what = Text("the value is not usable as a password or S3 secret key", "该值不能用作密码或 S3 密钥")
        fix = Text(
            "use 16 to 128 letters, digits, dots, hyphens and underscores, starting with a letter or digit",
            "请使用 16 至 128 个字母、数字、点、连字符或下划线，并以字母或数字开头",
        )
    else:
        encoded = value.encode(errors="ignore")
        if 0 < len(encoded) <= MAX_SECRET_BYTES and encoded.decode() == value and "\0" not in value:
            return
        what = Text("the secret value is empty, too long, or not text", "密钥值为空、过长或不是文本")
        fix = Text(
            "supply at most 64 KiB of UTF-8 text; use Base64 for other data",
            "请提供不超过 64 KiB 的 UTF-8 文本；其他数据请用 Base64",
        )
    raise InputInvalid(what, code="application-secret-invalid", where=f"{need.application} {need.key}", fix=fix)
