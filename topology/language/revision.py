"""A topology as it was at a revision of the git repository that it lies in."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path, PurePosixPath
from tempfile import TemporaryDirectory
from typing import NamedTuple

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.addressing.ledger import path_for
from topology.language.source import FOREIGN_FOLDERS, MAX_FILES, MAX_TOTAL_BYTES

OF_HOOKS = frozenset({"GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR"})
"""Set for hooks; with them git takes any folder that it is started in for the root of the repository."""
SECONDS = 60.0
"""Git reads some files of its own folder: more time than this means that it waits for something else."""


class NotThere(InputInvalid):
    """The revision has no such topology."""


class _Blob(NamedTuple):
    name: str
    digest: str
    size: int


@contextmanager
def at_revision(path: Path, revision: str) -> Iterator[Path]:
    """Yield a copy of the topology at `path` as it was where this branch has left `revision`, with what belongs to it.

    Raises NotThere when the revision has no such topology, InputInvalid when it cannot be read or is too large.
    """
    folder = path if path.is_dir() else path.parent
    commit = _parted(folder, revision)
    wanted = ["."] if path.is_dir() else [path.name, path_for(path).name, *sorted(FOREIGN_FOLDERS)]
    blobs = _listed(folder, commit, wanted)
    if not any(path.is_dir() or blob.name == path.name for blob in blobs):
        raise NotThere(Text(f"it was not there at {revision}", f"在 {revision} 时尚不存在"), where=str(path), fix=_FIX)
    if len(blobs) > MAX_FILES or sum(blob.size for blob in blobs) > MAX_TOTAL_BYTES:
        raise _refused(f"what belongs to it at {revision} is too large", f"{revision} 时的内容过大", path)
    with TemporaryDirectory(prefix="govcloud-") as made:
        root = Path(made) / folder.resolve().name
        root.mkdir()
        _write(root, folder, blobs)
        yield root if path.is_dir() else root / path.name


def _parted(folder: Path, revision: str) -> str:
    """Return the commit at which the branch here has left a revision: what others did since is not its work."""
    named = _git(folder, "rev-parse", "--verify", "--quiet", "--end-of-options", f"{revision}^{{commit}}").decode()
    try:
        return _git(folder, "merge-base", named.strip(), "HEAD").decode().strip()
    except InputInvalid:  # a shallow clone does not have it, unrelated histories have none
        return named.strip()


def _listed(folder: Path, commit: str, names: Sequence[str]) -> list[_Blob]:
    """Return the ordinary files below some names, by their path from the folder."""
    raw = _git(folder, "ls-tree", "-r", "-z", "--long", commit, "--", *names)
    found = []
    for line in raw.decode("utf-8", "surrogateescape").split("\0")[:-1]:
        told, _, name = line.partition("\t")
        mode, _, digest, size = told.split()
        if mode.startswith("100") and ".." not in PurePosixPath(name).parts:
            found.append(_Blob(name, digest, int(size)))
    return found


def _write(root: Path, folder: Path, blobs: Sequence[_Blob]) -> None:
    raw = _git(folder, "cat-file", "--batch", given="".join(f"{blob.digest}\n" for blob in blobs).encode())
    end = 0
    for blob in blobs:
        begin = raw.index(b"\n", end) + 1
        target = root / blob.name
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(raw[begin : begin + blob.size])
        end = begin + blob.size + 1


def _git(folder: Path, *words: str, given: bytes = b"") -> bytes:
    command = ["git", "-C", str(folder), *words]
    kept = {name: value for name, value in os.environ.items() if name not in OF_HOOKS}
    settings = {**kept, "LC_ALL": "C", "GIT_OPTIONAL_LOCKS": "0"}
    try:
        done = subprocess.run(command, input=given, capture_output=True, check=False, timeout=SECONDS, env=settings)
    except FileNotFoundError as error:
        raise _refused("git is not installed here", "本机未安装 git", folder) from error
    except subprocess.TimeoutExpired as error:
        raise _refused(f"git did not answer within {SECONDS:g} s", f"git 在 {SECONDS:g} 秒内未应答", folder) from error
    if done.returncode:
        why = done.stderr.decode("utf-8", "replace").strip().splitlines()
        said = why[-1] if why else "no such revision"
        raise _refused(f"git: {said}", f"git：{said}", folder)
    return done.stdout


def _refused(en: str, zh: str, path: Path) -> InputInvalid:
    return InputInvalid(Text(en, zh), where=str(path), fix=_FIX)


_FIX = Text("name a revision that has this topology, such as origin/main", "请指定包含该拓扑的版本，如 origin/main")
