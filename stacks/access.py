"""Reads from clouds.yaml a site's non-secret connection settings and the id of its OpenStack installation."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.clouds_yaml.entries import read_entry
from stacks.clouds_yaml.files import INVALID_FILE_CODE
from stacks.clouds_yaml.regions import read_region_settings
from stacks.endpoints import read_endpoint_overrides

GENERATION_KEY = "govcloud_generation"
"""The clouds.yaml key whose value changes each time a disposable OpenStack is re-created at the same address."""


@dataclass(frozen=True)
class SiteAccess:
    """A site's Keystone endpoint and TLS settings, and the URLs that replace its catalog's, by service.

    None keeps the provider's default.
    """

    auth_url: str
    region: str | None = None
    ca_file: str | None = None
    insecure: bool | None = None
    endpoint_type: str | None = None
    cert: str | None = None
    key: str | None = None
    endpoint_overrides: Mapping[str, str] = field(default_factory=dict)


def read_site_access(entry: str) -> SiteAccess:
    """Return the connection settings of a clouds.yaml entry. Raises InputInvalid if the entry is unusable."""
    region = read_region_settings(entry)
    return SiteAccess(
        auth_url=str(region.auth["auth_url"]),
        region=region.region_name or None,
        ca_file=region.config.get("cacert") or None,
        insecure=None if region.get_requests_verify_args()[0] else True,
        endpoint_type=region.config.get("interface") or None,
        cert=region.config.get("cert") or None,
        # The certificate's file may hold the key too.
        key=region.config.get("key") or region.config.get("cert") or None,
        endpoint_overrides=read_endpoint_overrides(region),
    )


def _find_site_access(entry: str) -> SiteAccess | None:
    """Return an entry's connection settings, or None if the entry is unusable, which is reported when it is used.

    Raises InputInvalid if the file itself is invalid, because then nothing is known about any site.
    """
    try:
        return read_site_access(entry)
    except InputInvalid as error:
        if error.code == INVALID_FILE_CODE:
            raise
        return None


def keystone_addresses(entries: Mapping[str, str]) -> dict[str, str]:
    """Return the normalized Keystone address of each site. Sites with an unusable clouds.yaml entry are omitted.

    Raises InputInvalid if the file itself is invalid.
    """
    found = {site: _find_site_access(entry) for site, entry in entries.items()}
    return {site: _normalize_keystone_url(access.auth_url) for site, access in found.items() if access}


def _normalize_keystone_url(auth_url: str) -> str:
    """Normalize a Keystone URL: remove the API version and trailing slash, and add the default port."""
    parts = urlsplit(auth_url)
    path = parts.path.rstrip("/").removesuffix("/v3").removesuffix("/v2.0").rstrip("/")
    return f"{parts.hostname}:{parts.port or (443 if parts.scheme == 'https' else 80)}{path}"


def refuse_shared_keystone(entries: Mapping[str, str]) -> None:
    """Raise InputInvalid if two sites share one Keystone, where their projects, groups and accounts would collide."""
    sites: dict[str, list[str]] = {}
    for site, keystone in keystone_addresses(entries).items():
        sites.setdefault(keystone, []).append(site)
    for keystone, sharing in sites.items():
        if len(sharing) > 1:
            names = ", ".join(sharing)
            raise InputInvalid(
                Text(
                    f"these sites are regions of one Keystone ({keystone}), so their groups, projects and accounts"
                    " would collide; nothing was changed",
                    f"它们是同一 Keystone（{keystone}）的多个区域：各中心的组、项目与账户会互相冲突；未做任何修改",
                ),
                code="keystone-shared",
                where=names,
                fix=Text(
                    "give each site its own Keystone, or keep only one of these sites in the topology",
                    "请为每个中心使用各自拥有 Keystone 的 OpenStack，或在拓扑中只保留其中一个中心",
                ),
            )


def unverified_tls_warning(entries: Mapping[str, str]) -> Text | None:
    """Return a warning about the sites whose TLS certificates are not verified, or None if there are none."""
    names = []
    for site, entry in entries.items():
        with suppress(InputInvalid):  # an unusable entry is reported when the site is used
            names += [site] if read_site_access(entry).insecure else []
    if not names:
        return None
    return Text(
        f"the TLS certificates of {', '.join(names)} are not verified (`verify: false` or `insecure: true` in"
        " clouds.yaml): a man-in-the-middle attacker could read passwords and alter the deployment",
        f"未校验 {'、'.join(names)} 的证书（clouds.yaml 中的 `verify: false` 或 `insecure: true`）："
        "中间人可读取密码并篡改所建资源",
    )


def read_generations(entries: Mapping[str, str]) -> dict[str, str]:
    """Return each site's generation id, which changes when its OpenStack is re-created, or "" if it has none.

    `entries` maps each site to the name of its clouds.yaml entry.
    """
    generations = dict.fromkeys(entries, "")
    for site, entry in entries.items():
        with suppress(InputInvalid):  # reported when the site is used
            generations[site] = str(read_entry(entry).settings.get(GENERATION_KEY, ""))
    # The id is used as a folder name under `former/`, so ignore any value that could be a path.
    return {site: text if text.isalnum() else "" for site, text in generations.items()}
