"""Renders an application's file templates, and writes files atomically."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from base64 import b64decode
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from playbooks.host.applications.reporting import InstallFailed, redact_secrets
from playbooks.host.applications.settings import HostPaths, Settings
from playbooks.host.applications.values import build_template_values
from playbooks.host.files import replace_file, set_marker

SANDBOX = Path(__file__).with_name("sandbox.py")
RENDER_TIMEOUT_S = 300


@dataclass(frozen=True)
class RenderedFile:
    """An application's file with its final content, ready to be installed on the host.

    A private file may contain secrets, so only root and the program's group can read it.
    """

    path: str
    content: bytes = field(repr=False)
    is_private: bool = False
    is_executable: bool = False

    @property
    def mode(self) -> int:
        return (0o755 if self.is_executable else 0o644) & (0o750 if self.is_private else 0o777)


def render_files(settings: Settings) -> list[RenderedFile]:
    """Return the program's files with their final content. Raises InstallFailed for a faulty template."""
    values, sources = build_template_values(settings), settings.program.files
    contents = {source.path: b64decode(source.base64) for source in sources}
    templates = {}
    for path in (source.path for source in sources if source.is_template):
        try:
            templates[path] = contents[path].decode()
        except UnicodeDecodeError:
            raise _build_template_error(f"{path[1:]}.j2", "it is not UTF-8 text") from None
    if templates:
        rendered = _render_templates({f"{path[1:]}.j2": text for path, text in templates.items()}, values, settings)
        contents |= zip(templates, rendered.values(), strict=True)
    return [RenderedFile(one.path, contents[one.path], one.is_template, one.is_executable) for one in sources]


def render_environment(settings: Settings, container: str) -> dict[str, str]:
    """Return a container's environment variables. Raises InstallFailed for a faulty template."""
    variables = settings.program.containers[container].environment
    templates = {f"for {name} in the container {container}": text for name, text in variables.items()}
    rendered = _render_templates(templates, build_template_values(settings), settings) if templates else {}
    return {name: value.decode() for name, value in zip(variables, rendered.values(), strict=True)}


def _render_templates(templates: dict[str, str], values: dict[str, Any], settings: Settings) -> dict[str, bytes]:
    process = subprocess.run(
        [sys.executable, "-I", "-B", SANDBOX],
        input=json.dumps({"values": values, "templates": templates}).encode(),
        capture_output=True,
        timeout=RENDER_TIMEOUT_S,
        check=False,
    )
    results, rendered = iter(process.stdout.split(b"\n")[:-1]), {}
    reason = process.stderr.decode(errors="replace").strip().rpartition("\n")[2] or "it needs too much CPU time"
    for path in templates:
        result = json.loads(next(results, b"{}"))
        if "text" not in result:
            raise _build_template_error(path, redact_secrets(result.get("error", reason), settings.secrets.values()))
        rendered[path] = result["text"].encode()
    return rendered


def _build_template_error(name: str, reason: str) -> InstallFailed:
    return InstallFailed("template", f"The template {name} cannot be rendered: {reason[:300]}")


def has_content(path: Path, content: bytes) -> bool:
    return path.is_file() and path.read_bytes() == content


def write_file(path: Path, content: bytes, mode: int = 0o600, group: int = -1) -> None:
    """Replace a file durably. It is private by default, because it may contain secrets."""
    replace_file(path, content, mode, prepare=lambda draft: os.chown(draft, -1, group, follow_symlinks=False))


class InstallRecord:
    """The installer's state file (`installed.json`): the files, artifacts and units that are installed on this host.

    Each change is saved at once, so that a killed installation can be resumed.
    """

    def __init__(self, paths: HostPaths) -> None:
        self._path = paths.state / "installed.json"
        self._entries: dict[str, Any] = json.loads(self._path.read_bytes()) if self._path.exists() else {}

    def get(self, key: str, default: Any = "") -> Any:
        return self._entries.get(key, default)

    def save(self, entries: Mapping[str, Any]) -> None:
        if any(self._entries.get(key) != value for key, value in entries.items()):
            self._entries |= entries
            write_file(self._path, json.dumps(self._entries, indent=1).encode())


def install_files(paths: HostPaths, record: InstallRecord, key: str, files: list[RenderedFile], group: int) -> None:
    """Write `files`, and delete the obsolete files that the install record lists under the same `key`."""
    wanted, earlier = [file.path for file in files], record.get(key, [])
    record.save({key: sorted({*earlier, *wanted})})
    for path in (paths.locate(name) for name in earlier if name not in wanted):
        if path.is_file():
            set_marker(path, exists=False)
    for file in files:
        path, gid = paths.locate(file.path), group if file.is_private else os.getegid()
        if not has_content(path, file.content) or (path.stat().st_mode & 0o7777, path.stat().st_gid) != (
            file.mode,
            gid,
        ):
            write_file(path, file.content, file.mode, gid)
    record.save({key: sorted(wanted)})
