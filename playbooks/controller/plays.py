"""Reads the plays of site.yml in order, with the groups that each targets and a hash of its sources."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Any

import yaml

PLAYBOOKS_DIR = Path(__file__).resolve().parents[1]
SHARED_FOLDERS = ("host", "locks")
"""The folders next to the playbooks that every play depends on: the host package and the pinned Python packages."""
_IMPORT = ("ansible.builtin.import_playbook", "import_playbook")
_PLAIN = re.compile(r"^[a-z0-9_]+$")
_OUTSIDE_PATH = re.compile(r"role_path ~ '/(\.\./[^']+)'")
"""Matches a path in an Ansible role's variables that points outside the role's directory."""


@dataclass(frozen=True)
class Play:
    """One Ansible play. `groups` are its target groups; `digest` is the hash of its text and its roles' files.

    `inline` holds the play as JSON if it is defined directly in site.yml. `words` are all words in its sources, and so
    include the names of the variables that it uses. site.yml explains `stage` and `track`.
    """

    name: str
    file: Path
    groups: tuple[str, ...]
    digest: str
    inline: str = ""
    words: frozenset[str] = frozenset()
    stage: str = ""
    track: str = ""

    @property
    def source(self) -> Path | str:
        """The play as `run_plays` takes it: the path of its playbook, or its JSON if it is defined in site.yml."""
        return self.inline or self.file

    def targets(self, host_groups: Sequence[str]) -> bool:
        return "all" in self.groups or bool(set(self.groups) & set(host_groups))


def read_plays(site: Path = PLAYBOOKS_DIR / "site.yml") -> tuple[Play, ...]:
    """Return the plays of `site.yml` that a deployment runs, in order. Missing imported files are skipped."""
    return tuple(
        replace(play, stage=place.get("govcloud_stage", ""), track=place.get("govcloud_track", ""))
        for entry in _load(site)
        for place in [entry.get("vars") or {}]
        if place.get("govcloud_stage") != "plain"
        for play in _read_site_entry(site, entry)
    )


def groups_by_host(groups: Mapping[str, Sequence[str]]) -> dict[str, tuple[str, ...]]:
    """Return the groups of each host, given the hosts of each group."""
    found: dict[str, list[str]] = {}
    for group, hosts in groups.items():
        for host in hosts:
            found.setdefault(host, []).append(group)
    return {host: tuple(names) for host, names in found.items()}


def _read_site_entry(site: Path, entry: Mapping[str, Any]) -> Iterator[Play]:
    if "hosts" in entry:
        yield _parse_play(site, entry, json.dumps(entry))
    for file in (site.parent / str(entry[key]) for key in _IMPORT if key in entry):
        if file.exists():
            yield from (_parse_play(file, play) for play in _load(file) if "hosts" in play)


def _parse_play(file: Path, entry: Mapping[str, Any], inline: str = "") -> Play:
    roles = [_role_name(role) for role in entry.get("roles") or ()]
    folders = [file.parent / "roles" / role for role in _with_dependencies(file.parent / "roles", roles)]
    outside = [path for folder in folders for path in _list_outside_paths(folder)]
    parts = (_folder_digest(path) for path in (*(file.parent / name for name in SHARED_FOLDERS), *folders, *outside))
    text = inline.encode() or file.read_bytes()
    content = sha256(text + b"".join(parts)).hexdigest()
    sources = [text, *(path.read_bytes() for folder in folders for path in folder.rglob("*") if path.is_file())]
    words = frozenset(re.findall(r"\w+", b" ".join(sources).decode(errors="replace")))
    return Play(str(entry.get("name") or file.stem), file, _pattern_groups(entry["hosts"]), content, inline, words)


def _list_outside_paths(role: Path) -> list[Path]:
    """Return the paths outside an Ansible role's directory that the role installs; they count in the play's hash."""
    variables = role / "vars" / "main.yml"
    text = variables.read_text(encoding="utf-8") if variables.exists() else ""
    return [role / path for path in _OUTSIDE_PATH.findall(text)]


def _pattern_groups(hosts: Any) -> tuple[str, ...]:
    """Return the groups in a host pattern. A pattern that is not a plain list of groups counts as `all`."""
    names = re.split(r"[:,]", hosts) if isinstance(hosts, str) else [str(host) for host in hosts]
    plain = tuple(name.strip() for name in names)
    return plain if all(_PLAIN.match(name) for name in plain) else ("all",)


def _role_name(entry: Any) -> str:
    return str(entry.get("role") or entry.get("name")) if isinstance(entry, dict) else str(entry)


def _with_dependencies(folder: Path, roles: Sequence[str]) -> tuple[str, ...]:
    """Return the roles and their transitive dependencies from meta/main.yml, without duplicates."""
    found: dict[str, None] = {}
    waiting = list(roles)
    while waiting:
        role = waiting.pop(0)
        if role not in found:
            found[role] = None
            meta = folder / role / "meta" / "main.yml"
            needed = _load(meta).get("dependencies") or () if meta.exists() else ()
            waiting += [_role_name(entry) for entry in needed]
    return tuple(found)


@cache
def _folder_digest(folder: Path) -> bytes:
    """Return a hash over the names and contents of all files in a folder, or over the content of one file."""
    whole = sha256(folder.read_bytes() if folder.is_file() else b"")
    for path in sorted(folder.rglob("*")):
        if path.is_file() and "__pycache__" not in path.parts:
            whole.update(str(path.relative_to(folder)).encode() + b"\0" + path.read_bytes())
    return whole.digest()


def _load(path: Path) -> Any:
    text = path.read_text(encoding="utf-8")
    return yaml.load(text, Loader=yaml.CSafeLoader) or []
