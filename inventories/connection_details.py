"""Builds the connection details (endpoints and credentials) for an application's databases, buckets and secrets."""

import re
import shlex
from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import quote, urlencode

from inventories.endpoints import list_database_proxies
from inventories.hosts import HostRegistry
from inventories.settings.object_store import DATA_BUCKET, access_key
from topology.derived.applications import (
    HTTPS_PORT,
    DeclaredApplication,
    ResolvedNeed,
    find_application,
    find_dns_service,
)
from topology.derived.hostnames import service_domain
from topology.derived.service_kind import get_kind_spec
from topology.kinds import object_store
from topology.model import Cloud, SiteRole

S3_REGION = "us-east-1"
CONNECT_TIMEOUT_SECONDS = 3
"""The `connect_timeout` in database URLs. Without it, a client waits minutes for a failed site's address."""
DEAD_PEER_OPTIONS = {"keepalives_idle": 5, "keepalives_interval": 1, "keepalives_count": 5, "tcp_user_timeout": 10_000}
"""libpq options that end an open session after 10 s if its proxy is lost. Linux would wait for 15 minutes or longer."""


def build_connection_details(
    registry: HostRegistry, application: DeclaredApplication, passwords: Mapping[str, str], ca_file: str
) -> dict[str, Any]:
    """Return the endpoints and credentials for each entry under an application's `needs`, keyed by entry name.

    The key `app` holds the application's own name, URL and DNS servers. A secret that is not set is None.
    """
    cloud, spec = registry.cloud, application.spec
    dns_name = application.build_dns_name(cloud) if application.is_routed else ""
    dns_servers = registry.of_service(find_dns_service(cloud, application) or "")
    details: dict[str, Any] = {
        "app": {
            "name": application.name,
            "dns_name": dns_name,
            "domain": spec.domain or dns_name,
            "url": _build_url(application, spec.domain or dns_name),
            "port": spec.port,
            "dns_servers": [server.address for server in dns_servers],
        }
    }
    for need in application.list_needs():
        match need.kind:
            case "database":
                details[need.key] = _describe_database(registry, application, need, passwords, ca_file)
            case "bucket":
                details[need.key] = _describe_bucket(registry, need, passwords, ca_file)
            case "folder":
                details[need.key] = {"path": need.spec.folder}
            case "cache":  # only the application's own hosts reach it, through their proxy
                details[need.key] = {"password": passwords.get(need.secret_name)}
            case "application":
                details[need.key] = _describe_other_application(cloud, str(need.spec.application))
            case _:
                details[need.key] = passwords.get(need.secret_name)
    return details


def _build_url(application: DeclaredApplication, host: str) -> str:
    if not application.is_routed:
        return ""
    port = HTTPS_PORT if application.is_managed else application.spec.port
    scheme, default_port = ("https", HTTPS_PORT) if application.is_managed or application.spec.tls else ("http", 80)
    return f"{scheme}://{host}" if port == default_port else f"{scheme}://{host}:{port}"


def _describe_other_application(cloud: Cloud, name: str) -> dict[str, str]:
    other = find_application(cloud, name)
    return {"url": _build_url(other, other.build_dns_name(cloud)) if other else ""}


def _describe_database(
    registry: HostRegistry,
    application: DeclaredApplication,
    need: ResolvedNeed,
    passwords: Mapping[str, str],
    ca_file: str,
) -> dict[str, Any]:
    cloud, name, password = registry.cloud, need.storage_name, passwords[need.secret_name]
    proxies = list_database_proxies(registry, find_dns_service(cloud, application), str(need.service))
    proxies.sort(key=lambda proxy: cloud.sites[proxy["site"]].role is SiteRole.DR)
    host, port = f"{need.service}.{service_domain(cloud)}", proxies[0]["port"]
    addresses = [proxy["address"] for proxy in proxies]
    if describe_login := get_kind_spec(cloud.services[str(need.service)].kind).describe_login:
        login = {"host": host, "port": port, "name": name, "password": password, "addresses": addresses}
        login["sslrootcert"] = ca_file
        return login | describe_login(login)
    tls = {"sslmode": "verify-full", "sslrootcert": ca_file}
    libpq = {**tls, "connect_timeout": CONNECT_TIMEOUT_SECONDS, **DEAD_PEER_OPTIONS}
    # libpq connects to `hostaddr` and verifies `host`. The database's certificate does not name the proxies' addresses.
    # The proxies route only to the primary. `target_session_attrs=read-write` would lock a department out of a database
    # that is read-only because it is over its size limit, and clients older than libpq 14 do not know `primary`.
    without_dns = {**libpq, "hostaddr": ",".join(addresses)}
    hosts = ",".join(f"{host}:{port}" for _ in addresses)
    return {
        "host": host,
        "port": port,
        "name": name,
        "user": name,
        "password": password,
        **tls,
        "url": f"postgresql://{name}:{password}@{host}:{port}/{name}?{_encode_query(libpq)}",
        "jdbc_url": f"jdbc:postgresql://{host}:{port}/{name}?{_encode_query(tls)}",
        "addresses": addresses,
        "multi_host_url": f"postgresql://{name}:{password}@{hosts}/{name}?{_encode_query(without_dns)}",
    }


def _encode_query(options: Mapping[str, object]) -> str:
    return urlencode(options, safe="/,", quote_via=quote)


def _describe_bucket(
    registry: HostRegistry, need: ResolvedNeed, passwords: Mapping[str, str], ca_file: str
) -> dict[str, Any]:
    servers = (one for role in (SiteRole.ACTIVE, SiteRole.DR) for one in registry.of_site_role(str(need.service), role))
    return {
        "endpoint": f"https://{need.service}.{service_domain(registry.cloud)}:{object_store.PORT}",
        "bucket": DATA_BUCKET,
        "access_key": access_key(need.storage_name),
        "secret_key": passwords[need.secret_name],
        "region": S3_REGION,
        "ca_file": ca_file,
        "addresses": [server.address for server in servers],
    }


def render_environment(details: Mapping[str, Any]) -> str:
    """Render connection details as lines such as `DB_HOST=...`, for a shell or systemd's `EnvironmentFile`."""
    return "".join(f"{name.upper()}={_quote_value(value)}\n" for name, value in _flatten(details) if value is not None)


def _flatten(details: Mapping[str, Any]) -> Iterator[tuple[str, object]]:
    for key, values in details.items():
        if not isinstance(values, Mapping):
            # The suffix keeps a secret named `path` or `home` from replacing a standard variable.
            yield f"{key}_secret", values
            continue
        for field, value in values.items():
            if field != "servers":
                yield f"{key}_{field}", ",".join(value) if isinstance(value, list) else value


def _quote_value(value: object) -> str:
    text = str(value)
    # A single quote has no escape that both readers know, but they treat these four characters alike in double quotes.
    return '"' + re.sub(r'([\\"$`])', r"\\\1", text) + '"' if "'" in text else shlex.quote(text)
