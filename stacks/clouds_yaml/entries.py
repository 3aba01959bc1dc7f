"""Reads one entry from clouds.yaml and secure.yaml, and converts its values to the types that openstacksdk expects."""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlsplit

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.clouds_yaml.files import QUOTE_FIX, ConfigFile, KeyPath, find_config_file, read_config_file

MISSING_ENTRY_CODE = "clouds-entry-unusable"
"""The error code for a clouds.yaml entry that is missing or has no `auth_url`, so its site cannot be reached."""
INVALID_ENTRY_CODE = "clouds-entry-invalid"
SECRET_KEYS = ("password", "application_credential_secret", "token")
CONNECTION_KEYS = ("region_name", "interface", "endpoint_type", "auth_type", "cacert", "cert", "key", "profile")
"""The keys of a clouds.yaml entry, outside `auth`, whose value is a single string."""
_BOOLEANS = {
    **dict.fromkeys(("true", "yes", "on", "1"), True),
    **dict.fromkeys(("false", "no", "off", "0"), False),
}
_IGNORED_AUTH_KEYS = ("allow_reauth", "reauthenticate", "include_catalog")
"""The `auth` keys that only other OpenStack clients use, and that govcloud ignores.

govcloud always reads the catalog, and logs in again when its token expires.
"""
_INTERFACES = ("public", "internal", "admin")


@dataclass(frozen=True)
class CloudEntry:
    """One entry of clouds.yaml: its merged settings and its source files. secure.yaml overrides clouds.yaml."""

    name: str
    settings: dict[str, Any] = field(repr=False)
    files: tuple[ConfigFile, ...]

    def has_key(self, *keys: str) -> bool:
        """Return whether clouds.yaml or secure.yaml defines this key in the entry, even with an empty value."""
        return any(("clouds", self.name, *keys) in file.lines for file in self.files)

    def make_error(self, keys: KeyPath, what: Text, fix: Text, code: str = INVALID_ENTRY_CODE) -> InputInvalid:
        """Return an error about this entry, located at the line of `keys` or else of the nearest parent key."""
        path = ("clouds", self.name, *keys)
        enclosing = (
            f"{file.path}:{file.lines[path[:length]]}"
            for length in range(len(path), 0, -1)
            for file in (self.files if length == len(path) else reversed(self.files))
            if path[:length] in file.lines
        )
        message = Text(f"entry {self.name}: {what.en}", f"条目 {self.name}：{what.zh}")
        return InputInvalid(message, code=code, where=next(enclosing, ""), fix=fix)


def read_entry(name: str) -> CloudEntry:
    """Return an entry of clouds.yaml. Raises InputInvalid if a file is invalid or the entry is missing or malformed."""
    files = _read_files(name)
    entry = CloudEntry(name, {}, files)
    _refuse_repeated_keys(entry)
    written = [clouds[name] for file in files if isinstance(clouds := file.data.get("clouds"), dict) and name in clouds]
    if not written and name == os.environ.get("OS_CLOUD_NAME", "envvars") and "OS_AUTH_URL" in os.environ:
        written = [{key[3:].lower(): value for key, value in os.environ.items() if key.startswith("OS_")}]
    if not written:
        raise _missing_entry_error(name, files)
    for settings in reversed(written):
        if not isinstance(settings, dict | None):
            raise _not_a_mapping_error(entry, ())
        _merge_settings(entry.settings, settings or {})
    _check_text_values(entry)
    for key in _IGNORED_AUTH_KEYS:
        entry.settings["auth"].pop(key, None)
    _convert_tls_settings(entry)
    _convert_endpoint_settings(entry)
    return entry


def _read_files(name: str) -> tuple[ConfigFile, ...]:
    clouds = find_config_file("clouds", "OS_CLIENT_CONFIG_FILE")
    if clouds and not os.path.lexists(clouds):
        raise InputInvalid(
            Text(
                f"cannot read the entry {name}: OS_CLIENT_CONFIG_FILE names {clouds}, which does not exist",
                f"无法读取条目 {name}：OS_CLIENT_CONFIG_FILE 所指的 {clouds} 不存在",
            ),
            code=MISSING_ENTRY_CODE,
            fix=Text("correct or unset OS_CLIENT_CONFIG_FILE", "请更正或取消 OS_CLIENT_CONFIG_FILE"),
        )
    secure = find_config_file("secure", "OS_CLIENT_SECURE_FILE")
    if secure and secure.exists() and not os.access(secure, os.R_OK) and not os.environ.get("OS_CLIENT_SECURE_FILE"):
        secure = None  # another account's, such as root's in /etc/openstack; an entry that needs it is incomplete
    return tuple(read_config_file(path) for path in (secure, clouds) if path)


def _refuse_repeated_keys(entry: CloudEntry) -> None:
    """Raise InputInvalid if the entry or a key in it is defined twice, because YAML silently keeps the last value."""
    for file in entry.files:
        for keys, line in file.repeated.items():
            if keys[:2] in {("clouds",), ("clouds", entry.name)}:
                raise InputInvalid(
                    Text(
                        f"`{keys[-1]}` is defined twice with different values", f"`{keys[-1]}` 定义了两次，且取值不同"
                    ),
                    code=INVALID_ENTRY_CODE,
                    where=f"{file.path}:{line}",
                    fix=Text(
                        "keep only one definition; list all entries under one `clouds:` key, each with its own name",
                        "请只保留一处；所有条目应写在同一个 `clouds:` 键下，且名称各不相同",
                    ),
                )


def _missing_entry_error(name: str, files: tuple[ConfigFile, ...]) -> InputInvalid:
    fix = Text(
        "set OS_CLIENT_CONFIG_FILE, or add the entry that the site's `openstack` key names in the topology",
        "请设置 OS_CLIENT_CONFIG_FILE，或添加中心的 `openstack` 所指的条目",
    )
    if not files:
        what = Text(
            f"there is no clouds.yaml for the entry {name} in this folder, ~/.config/openstack or /etc/openstack",
            f"当前目录、~/.config/openstack 和 /etc/openstack 中都没有 clouds.yaml，无法读取条目 {name}",
        )
        return InputInvalid(what, code=MISSING_ENTRY_CODE, fix=fix)
    path, clouds = files[-1].path, files[-1].data.get("clouds")
    known = ", ".join(clouds) if isinstance(clouds, dict) and clouds else "-"
    what = Text(
        f"{path} has no entry {name} under `clouds:` (entries: {known})",
        f"{path} 的 `clouds:` 下没有条目 {name}（现有条目：{known}）",
    )
    return InputInvalid(what, code=MISSING_ENTRY_CODE, fix=fix)


def _merge_settings(target: dict[str, Any], source: Mapping[str, Any]) -> None:
    """Copy settings into `target`, merging nested mappings. A key without a value counts as absent."""
    for key, value in source.items():
        if isinstance(value, dict):
            if not isinstance(target.get(key), dict):
                target[key] = {}
            _merge_settings(target[key], value)
        elif value is not None and value != "":
            target[key] = value


def _not_a_mapping_error(entry: CloudEntry, keys: KeyPath) -> InputInvalid:
    return entry.make_error(
        keys,
        Text("this key must be followed by `key: value` lines", "该键之后应为 `键: 值` 形式的若干行"),
        Text(
            "indent the settings under this key, without dashes and with a space after each colon",
            "请把各项设置缩进写在该键之下，行首不加短横线，冒号后加空格",
        ),
    )


def _check_text_values(entry: CloudEntry) -> None:
    """Raise InputInvalid if YAML read a value, such as the password `[abc]`, as a list or a mapping."""
    settings = entry.settings
    if not isinstance(settings.setdefault("auth", {}), dict):
        raise _not_a_mapping_error(entry, ("auth",))
    values: dict[KeyPath, Any] = {
        (key,): settings.get(key, "") for key in (*CONNECTION_KEYS, *SECRET_KEYS) if key != "region_name"
    }
    values |= {("auth", key): value for key, value in settings["auth"].items() if key != "auth_methods"}
    for keys, value in values.items():
        if not isinstance(value, str):
            what = Text(f"`{keys[-1]}` must be a single string", f"`{keys[-1]}` 必须是单个文本值")
            raise entry.make_error(keys, what, QUOTE_FIX)


def _convert_tls_settings(entry: CloudEntry) -> None:
    """Reduce `verify` and `insecure` to one boolean `verify`. As in requests, `verify` may also name a CA file."""
    settings = entry.settings
    verify = str(settings.get("verify", "true"))
    if "/" in verify or verify.endswith((".pem", ".crt")):
        settings.setdefault("cacert", settings.pop("verify"))
    flags = {}
    for key, default in (("verify", "true"), ("insecure", "false")):
        flags[key] = _BOOLEANS.get(str(settings.pop(key, default)).strip().lower())
        if flags[key] is None:
            what = Text(f"`{key}` must be true or false", f"`{key}` 必须是 true 或 false")
            raise entry.make_error((key,), what, Text("correct or delete the line", "请更正或删除该行"))
    settings["verify"] = flags["verify"] and not flags["insecure"]
    if not settings["verify"]:
        settings.pop("cacert", None)


def _convert_endpoint_settings(entry: CloudEntry) -> None:
    settings = entry.settings
    if isinstance(settings.get("regions"), str):
        settings["regions"] = [settings["regions"]]
    for key in [key for key in settings if key.endswith(("interface", "endpoint_type"))]:
        settings[key] = str(settings[key]).lower().removesuffix("url")
        if key in {"interface", "endpoint_type"} and settings[key] not in _INTERFACES:
            what = Text(f"`{key}` must be public, internal or admin", f"`{key}` 必须是 public、internal 或 admin")
            raise entry.make_error((key,), what, Text("correct or delete the line", "请更正或删除该行"))
    for prefix, holder in (((), settings), (("auth",), settings["auth"])):
        for key in [key for key in holder if key == "auth_url" or key.endswith("_endpoint_override")]:
            holder[key] = str(holder[key]).strip()
            if not _is_http_url(holder[key]):
                what = Text(f"`{key}` is not an http:// or https:// URL", f"`{key}` 不是 http:// 或 https:// 地址")
                fix = Text("write it like https://HOST:PORT/PATH", "请写成 https://HOST:PORT/PATH 的形式")
                raise entry.make_error((*prefix, key), what, fix)


def _is_http_url(text: str) -> bool:
    try:
        parts = urlsplit(text)
        (parts.hostname or "").encode("idna")
        return parts.scheme in {"http", "https"} and bool(parts.hostname) and parts.port != 0 and " " not in text
    except ValueError:
        return False
