"""Turns a clouds.yaml entry into openstacksdk's configuration object, and checks that a login with it is possible."""

import copy
import ssl
from collections.abc import Mapping
from difflib import get_close_matches
from pathlib import Path
from threading import Lock
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.clouds_yaml.entries import (
    CONNECTION_KEYS,
    INVALID_ENTRY_CODE,
    MISSING_ENTRY_CODE,
    SECRET_KEYS,
    CloudEntry,
    read_entry,
)
from stacks.clouds_yaml.files import QUOTE_FIX, find_config_file, read_config_file

CloudRegion = Any
"""An openstack.config.cloud_region.CloudRegion."""

_USER = ("username", "user_id", "user_name")
_REQUIRED_KEYS: Mapping[str, tuple[tuple[str, ...], ...]] = {
    "password": (_USER, ("password",)),
    "token": (("token",),),
    "applicationcredential": (
        ("application_credential_id", "application_credential_name"),
        ("application_credential_secret",),
    ),
}
"""The required `auth` keys of each auth type (without its `v3` prefix). One key of each group must be set."""
_OUTSIDE_AUTH = (*CONNECTION_KEYS, "verify", "insecure", "regions", "identity_api_version")
_finding_plugin = Lock()
"""The first search for an auth plugin reads all installed packages. The other sites' threads wait for its result."""


def read_region_settings(name: str) -> CloudRegion:
    """Return a clouds.yaml entry's endpoint and TLS settings, without checking credentials. Raises InputInvalid."""
    return _resolve_settings(read_entry(name), {})


def load_region(name: str, **overrides: Any) -> CloudRegion:
    """Return openstacksdk's validated configuration for a clouds.yaml entry. Raises InputInvalid.

    `overrides` replace the entry's settings.
    """
    entry = read_entry(name)
    _infer_auth_type(entry)
    config = _resolve_settings(entry, overrides).config
    _check_auth_keys(entry, config)
    _check_certificate_files(entry, config)
    _add_default_domains(entry, config)
    return _call_sdk(entry, {**overrides, "auth_type": _choose_auth_plugin(config)}, validate=True)


def _resolve_settings(entry: CloudEntry, overrides: Mapping[str, Any]) -> CloudRegion:
    region = _call_sdk(entry, overrides, validate=False)
    config = region.config
    if not config["auth"].setdefault("auth_url", config.get("auth_url")):
        raise _missing_key_error(entry, "auth_url")
    return region


def _call_sdk(entry: CloudEntry, overrides: Mapping[str, Any], *, validate: bool) -> CloudRegion:
    """Pass a parsed clouds.yaml entry to openstacksdk, which resolves profiles, regions and deprecated key names.

    openstacksdk does not read clouds.yaml itself.
    """
    from openstack.config import OpenStackConfig  # noqa: PLC0415 - the import takes a third of a second

    from stacks.api_session import ApiSession  # noqa: PLC0415 - imports keystoneauth

    profiles = find_config_file("clouds-public") if {"profile", "cloud"} & entry.settings.keys() else None
    loader = OpenStackConfig(
        config_files=[],
        secure_files=[],
        vendor_files=[str(read_config_file(profiles).path)] if profiles else [],
        load_envvars=False,
        session_constructor=ApiSession,
    )
    loader.cloud_config = {"clouds": {entry.name: copy.deepcopy(entry.settings)}}
    try:
        return loader.get_one(cloud=entry.name, validate=validate, **overrides)
    except Exception as error:  # noqa: BLE001 - openstacksdk raises any kind of exception for a malformed entry
        reason = f"{type(error).__name__}: {error}"
    for secret in filter(None, (entry.settings["auth"].get(key) or entry.settings.get(key) for key in SECRET_KEYS)):
        reason = reason.replace(secret, "***")
    raise entry.make_error(
        (),
        Text(f"openstacksdk rejects the settings ({reason})", f"openstacksdk 不接受这些设置（{reason}）"),
        Text(
            f"correct the entry until `openstack --os-cloud {entry.name} token issue` works",
            f"请更正该条目，直到 `openstack --os-cloud {entry.name} token issue` 能够成功",
        ),
    )


def _infer_auth_type(entry: CloudEntry) -> None:
    """Infer a missing `auth_type` from the credentials in a clouds.yaml entry, as Terraform and Pulumi do."""
    auth = entry.settings["auth"]
    if "password" in auth or {"auth_type", "auth_plugin"} & entry.settings.keys():
        return
    if any(key.startswith("application_credential") for key in auth):
        entry.settings["auth_type"] = "v3applicationcredential"
    elif "token" in auth:
        entry.settings["auth_type"] = "token"


def _check_auth_keys(entry: CloudEntry, config: Mapping[str, Any]) -> None:
    """Raise InputInvalid if the auth type is unknown, or if `auth` has an unknown key or lacks a required one."""
    from keystoneauth1 import exceptions, loading  # noqa: PLC0415 - slow import

    auth_type = str(config["auth_type"])
    try:
        with _finding_plugin:
            options = loading.get_plugin_loader(auth_type).get_options()
    except exceptions.NoMatchingPlugin:
        what = Text(f"`auth_type` {auth_type} is unknown", f"未知的 `auth_type`：{auth_type}")
        fix = Text("use password or v3applicationcredential", "请使用 password 或 v3applicationcredential")
        raise entry.make_error(("auth_type",), what, fix) from None
    known = {one.name.replace("-", "_") for option in options for one in (option, *option.deprecated)}
    known |= {option.dest for option in options}
    # The options of a multi-factor login depend on its methods.
    if auth_type != "v3multifactor" and (unknown := [key for key in config["auth"] if key not in known]):
        raise _unknown_key_error(entry, unknown[0], sorted(known), auth_type)
    for alternatives in _REQUIRED_KEYS.get(auth_type.removeprefix("v3"), ()):
        if not any(config["auth"].get(key) or config.get(key) for key in alternatives):
            raise _missing_key_error(entry, alternatives[0])


def _unknown_key_error(entry: CloudEntry, key: str, known: list[str], auth_type: str) -> InputInvalid:
    if key in _OUTSIDE_AUTH or key.endswith("_endpoint_override"):
        what = Text(f"`{key}` does not belong under `auth`", f"`{key}` 不应写在 `auth` 之下")
        return entry.make_error(
            ("auth", key), what, Text("indent the key to the same level as `auth`", "请使其缩进与 `auth` 相同")
        )
    # The key is not shown: in `{password: a,b: c}`, it is a part of the password.
    what = Text(
        f"the key on this line is not valid for the auth type {auth_type}",
        f"该行的键不是认证方式 {auth_type} 的设置项",
    )
    similar = get_close_matches(key, known, 1, 0.75)
    fix = (
        Text(f"did you mean `{similar[0]}`?", f"是否应为 `{similar[0]}`？")
        if similar
        else Text("delete the line, or correct `auth_type`", "请删除该行，或更正 `auth_type`")
    )
    return entry.make_error(("auth", key), what, fix)


def _missing_key_error(entry: CloudEntry, key: str) -> InputInvalid:
    if key in SECRET_KEYS and entry.has_key("auth", key):
        what = Text(
            f"`{key}` is empty; YAML also reads an unquoted value that starts with # or & as empty",
            f"`{key}` 为空；不加引号且以 # 或 & 开头的值也会被 YAML 视为空",
        )
        return entry.make_error(("auth", key), what, QUOTE_FIX)
    fix = Text(f"add `{key}` under `auth`", f"请在 `auth` 之下添加 `{key}`")
    if key in SECRET_KEYS:
        fix = Text(
            f"add `{key}` under `auth`, here or in secure.yaml; govcloud does not prompt or read OS_{key.upper()}",
            f"请在此处或 secure.yaml 的 `auth` 之下添加 `{key}`；govcloud 不会提示输入，也不读取 OS_{key.upper()}",
        )
    what = Text(f"`auth` has no `{key}`", f"`auth` 中没有 `{key}`")
    return entry.make_error(("auth", key), what, fix, MISSING_ENTRY_CODE if key == "auth_url" else INVALID_ENTRY_CODE)


def _check_certificate_files(entry: CloudEntry, config: Mapping[str, Any]) -> None:
    """Raise InputInvalid if a TLS file that the login needs is missing, or if the CA file holds no certificate."""
    if not config["auth"]["auth_url"].lower().startswith("https:"):
        return
    paths = {key: Path(config[key]).expanduser().absolute() for key in ("cacert", "cert", "key") if config.get(key)}
    for key, path in paths.items():
        if not path.exists():
            what = Text(f"the file named by `{key}` does not exist: {path}", f"`{key}` 所指的文件不存在：{path}")
            fix = Text(
                "correct the path; a relative path is resolved from the current directory",
                "请更正路径；相对路径从当前目录算起",
            )
            raise entry.make_error((key,), what, fix, code="api-certificate-file-missing")
    if "cacert" in paths and not paths["cacert"].is_dir():
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(paths["cacert"])
        except OSError as error:
            path = paths["cacert"]
            what = Text(f"cannot read a PEM certificate from {path}", f"无法从 {path} 读取 PEM 证书")
            fix = Text(
                "check the file's permissions; convert a DER file with `openssl x509 -inform der`",
                "请检查文件权限；DER 格式的文件可用 `openssl x509 -inform der` 转换",
            )
            raise entry.make_error(("cacert",), what, fix) from error


def _add_default_domains(entry: CloudEntry, config: Mapping[str, Any]) -> None:
    """Add the default Keystone domain for a user or project name that has no domain, as the OpenStack client does."""
    given = {key for key, value in (*config.items(), *config["auth"].items()) if value}
    if config["auth_type"] not in {"password", "v3password"} or given & {"default_domain_id", "default_domain_name"}:
        return
    for kind, name in (("user", "username"), ("project", "project_name")):
        if name in given and not given & {f"{kind}_id", f"{kind}_domain_id", f"{kind}_domain_name"}:
            entry.settings["auth"][f"{kind}_domain_id"] = config.get("default_domain") or "default"


def _choose_auth_plugin(config: Mapping[str, Any]) -> str:
    """Return the auth plugin's name, preferring the v3 plugin for a /v3 URL to save a discovery call."""
    method, auth = str(config["auth_type"]), config["auth"]
    versioned = str(auth["auth_url"]).rstrip("/").endswith("/v3")
    # Only the generic plugin supports these keys.
    generic = any(name.startswith("default_domain_") for name in (*auth, *config))
    return f"v3{method}" if versioned and not generic and method in {"password", "token"} else method
