"""The local state directory of each cloud, and the passphrase that encrypts its secrets."""

import os
import secrets
import stat
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from govcloud.errors import GateRefused, InputInvalid
from govcloud.files import add_path_to_errors, sync_folder
from govcloud.text import Text

PASSPHRASE_FILES = ("GOVCLOUD_PASSPHRASE_FILE", "PULUMI_CONFIG_PASSPHRASE_FILE")
PASSPHRASE = "PULUMI_CONFIG_PASSPHRASE"  # noqa: S105 - the name of a variable


@dataclass(frozen=True)
class StateDirectory:
    """The paths of one cloud's local state. Nothing is created until the first write."""

    root: Path
    cloud: str

    @property
    def folder(self) -> Path:
        return self.root / "stacks" / self.cloud

    @property
    def states(self) -> Path:
        return self.folder / "states"

    @property
    def records(self) -> Path:
        return self.folder / "records"

    @property
    def lock(self) -> Path:
        return self.folder / "lock"

    @property
    def key_file(self) -> Path:
        return self.root / "passphrase"

    def make(self) -> None:
        """Create the state directory and its subdirectories, readable by their owner only."""
        for folder in (self.root, self.root / "stacks", self.folder, self.states, self.records):
            folder.mkdir(mode=0o700, parents=True, exist_ok=True)


def get_state_root(environ: Mapping[str, str]) -> Path:
    """Return GOVCLOUD_HOME, else `.govcloud` in the user's home."""
    return Path(environ.get("GOVCLOUD_HOME") or Path.home() / ".govcloud").absolute()


def get_state_directory(cloud: str, environ: Mapping[str, str]) -> StateDirectory:
    return StateDirectory(get_state_root(environ), cloud)


def list_local_clouds(root: Path) -> tuple[str, ...]:
    """Return the names of the clouds that have a state directory under `root`."""
    folder = root / "stacks"
    return tuple(sorted(p.name for p in folder.iterdir() if p.is_dir())) if folder.is_dir() else ()


@dataclass(frozen=True)
class Passphrase:
    """The passphrase that encrypts a cloud's state. `generated_file` is the key file, if it was just generated."""

    text: str
    generated_file: Path | None = None

    def __repr__(self) -> str:
        return "Passphrase(...)"


def load_or_create_passphrase(home: StateDirectory, environ: Mapping[str, str]) -> Passphrase:
    """Return the passphrase from a file named in the environment, the environment, or the key file.

    If there is neither a passphrase nor any state, a new key file is generated.

    Raises:
        InputInvalid: the named file is unreadable or empty.
        GateRefused: other users can read the key file, or state exists and the key file is missing.
    """
    if given := _find_passphrase(home, environ):
        return Passphrase(given)
    if home.states.is_dir() and any(home.states.iterdir()):
        raise _build_missing_error(home)
    return Passphrase(_generate_key_file(home.key_file), generated_file=home.key_file)


def load_passphrase(home: StateDirectory, environ: Mapping[str, str]) -> str:
    """Return the existing state passphrase, or raise GateRefused if there is none.

    Unlike `load_or_create_passphrase`, this never generates one, so it suits state that another machine encrypted.
    """
    if given := _find_passphrase(home, environ):
        return given
    raise _build_missing_error(home)


def _find_passphrase(home: StateDirectory, environ: Mapping[str, str]) -> str:
    for variable in PASSPHRASE_FILES:
        if environ.get(variable):
            return _read_passphrase_file(Path(environ[variable]))
    return environ.get(PASSPHRASE) or (_read_private_key_file(home.key_file) if home.key_file.exists() else "")


def _build_missing_error(home: StateDirectory) -> GateRefused:
    return GateRefused(
        Text("the passphrase for this cloud's state was not found", "找不到该云状态的加密口令"),
        code="passphrase-missing",
        where=str(home.key_file),
        fix=Text(
            "restore the key file, or set GOVCLOUD_PASSPHRASE_FILE", "请恢复密钥文件，或设置 GOVCLOUD_PASSPHRASE_FILE"
        ),
    )


def _read_private_key_file(path: Path) -> str:
    if path.stat().st_mode & (stat.S_IRWXG | stat.S_IRWXO):
        raise GateRefused(
            Text("the state passphrase file is readable by other users", "状态口令文件可被其他用户读取"),
            code="passphrase-file-exposed",
            where=str(path),
            fix=Text(f"chmod 600 {path}", f"chmod 600 {path}"),
        )
    return _read_passphrase_file(path)


def _read_passphrase_file(path: Path) -> str:
    try:
        text = path.read_text(encoding="utf-8").strip()
    except (OSError, UnicodeDecodeError) as error:
        what = Text("the passphrase file cannot be read", "无法读取口令文件")
        raise InputInvalid(what, code="passphrase-file-unreadable", where=str(path)) from error
    if not text:
        raise InputInvalid(
            Text("the passphrase file is empty", "口令文件为空"), code="passphrase-file-empty", where=str(path)
        )
    return text


def _generate_key_file(path: Path) -> str:
    """Generate a key file and flush it to disk before anything is encrypted with it."""
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    text = secrets.token_urlsafe(32)
    fresh = path.with_name(f".{path.name}.{os.getpid()}")
    descriptor = os.open(fresh, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    try:
        with add_path_to_errors(path), os.fdopen(descriptor, "w") as file:
            file.write(text + "\n")
            file.flush()
            os.fsync(file.fileno())
        try:
            os.link(fresh, path)
        except FileExistsError:
            return _read_private_key_file(path)
    finally:
        fresh.unlink()
    sync_folder(path.parent)
    return text
