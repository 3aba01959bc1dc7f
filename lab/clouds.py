"""Manages the labs' entries in clouds.yaml. Labs share one file; a file that the user wrote is never changed."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import yaml

from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text
from lab.layout import LabLayout
from lab.locks import file_lock
from lab.passwords import write_private
from lab.site import LabSite

MARKER = "# Written by `govcloud lab up`: entries of labs on this machine, removed by `govcloud lab down`."
LABS_KEY = "govcloud-labs"
GENERATION_KEY = "govcloud_generation"
LOCK_TIMEOUT_S = 10.0
Document = dict[str, Any]


def build_entry(site: LabSite, password: str) -> Document:
    """Return the clouds.yaml entry for a site's administrator; GENERATION_KEY changes when the lab is re-created."""
    return {
        GENERATION_KEY: hashlib.sha256(f"the lab of {password}".encode()).hexdigest()[:16],
        "region_name": site.name,
        "interface": "public",
        "identity_api_version": "3",
        "auth": {
            "auth_url": site.auth_url,
            "username": "admin",
            "password": password,
            "project_name": "admin",
            "user_domain_name": "Default",
            "project_domain_name": "Default",
        },
    }


def merge_entries(document: Document, lab: str, entries: Mapping[str, Document]) -> Document:
    """Return the clouds.yaml document with this lab's entries replaced by `entries`.

    Raises GateRefused if another lab already uses one of the entry names.
    """
    rest = remove_entries(document, lab)
    for other, names in rest[LABS_KEY].items():
        taken = sorted(set(names) & set(entries))
        if taken:
            raise GateRefused(
                Text(
                    f"the lab {other} already has the entry {taken[0]} in clouds.yaml",
                    f"实验环境 {other} 已在 clouds.yaml 中使用条目 {taken[0]}",
                ),
                code="lab-cloud-entry-taken",
                where=lab,
                fix=Text(
                    f"take it down first (govcloud lab down {other}) or set OS_CLIENT_CONFIG_FILE to another file",
                    f"请先拆除它（govcloud lab down {other}），或把 OS_CLIENT_CONFIG_FILE 设为另一个文件",
                ),
            )
    return {LABS_KEY: {**rest[LABS_KEY], lab: sorted(entries)}, "clouds": {**rest["clouds"], **entries}}


def remove_entries(document: Document, lab: str) -> Document:
    """Return the clouds.yaml document without this lab's entries."""
    labs: dict[str, list[str]] = dict(document.get(LABS_KEY) or {})
    clouds: Document = dict(document.get("clouds") or {})
    for name in labs.pop(lab, ()):
        clouds.pop(name, None)
    return {LABS_KEY: labs, "clouds": clouds}


def is_lab_managed(path: Path) -> bool:
    """Return whether the lab may write this clouds.yaml: the file starts with the lab's MARKER or does not exist."""
    try:
        return path.read_text(encoding="utf-8").startswith(MARKER + "\n")
    except FileNotFoundError:
        return True
    except (OSError, UnicodeDecodeError):
        return False


def choose_file(layout: LabLayout) -> Path:
    """Return the clouds.yaml that the lab's entries go into.

    This is the default clouds.yaml, unless the user wrote that file; then it is a file in the lab's directory.
    """
    return layout.clouds_yaml if is_lab_managed(layout.clouds_yaml) else layout.root / "clouds.yaml"


def read_document(path: Path) -> Document:
    """Return the parsed clouds.yaml, empty if the file does not exist; raise InputInvalid if it is malformed."""
    if not path.exists():
        return {}
    try:
        document = yaml.safe_load(path.read_text(encoding="utf-8")) or {}
        remove_entries(document, "")
    except (yaml.YAMLError, AttributeError, TypeError, ValueError) as error:
        raise InputInvalid(
            Text(f"the labs' clouds.yaml is corrupt: {error}", f"实验环境的 clouds.yaml 已损坏：{error}"),
            code="lab-clouds-yaml-corrupt",
            where=str(path),
            fix=Text("delete the file and run `govcloud lab up` again", "请删除该文件，然后重新执行 govcloud lab up"),
        ) from error
    return dict(document)


def require_free_names(layout: LabLayout, entries: Mapping[str, Document]) -> None:
    """Raise GateRefused if another lab uses one of the entry names, so that `lab up` fails before starting sites."""
    merge_entries(read_document(choose_file(layout)), layout.cloud, entries)


def publish_entries(layout: LabLayout, entries: Mapping[str, Document]) -> Path:
    """Write the lab's entries to clouds.yaml, unless they are up to date, and return that file's path."""
    path = choose_file(layout)
    path.parent.mkdir(parents=True, exist_ok=True)
    with file_lock(_lock_path(layout), seconds=LOCK_TIMEOUT_S):
        before = read_document(path)
        after = merge_entries(before, layout.cloud, entries)
        if after != before:
            _write(path, after)
    return path


def withdraw_entries(layout: LabLayout) -> None:
    """Remove the lab's entries from the shared clouds.yaml; delete the file and its lock if no entry remains."""
    path = layout.clouds_yaml
    if not path.exists() or not is_lab_managed(path):
        return
    with file_lock(_lock_path(layout), seconds=LOCK_TIMEOUT_S):
        before = read_document(path)
        after = remove_entries(before, layout.cloud)
        if not after["clouds"] and not after[LABS_KEY]:
            path.unlink()
            _lock_path(layout).unlink()
        elif after != before:
            _write(path, after)


def _lock_path(layout: LabLayout) -> Path:
    return layout.run.parent / "clouds.lock"


def _write(path: Path, document: Document) -> None:
    text = yaml.safe_dump(document, allow_unicode=True, sort_keys=False)
    write_private(path, f"{MARKER}\n{text}")
