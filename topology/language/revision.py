"""Checks out a topology as it was at a revision of its git repository."""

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
from topology.addressing.ledger import ledger_path
from topology.derived.applications import list_applications
from topology.derived.program_files import MAX_PROGRAM_BYTES
from topology.language.source import EXCLUDED_FOLDERS, MAX_FILES, MAX_TOTAL_BYTES
from topology.load import read

GIT_HOOK_VARIABLES = frozenset({"GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR"})
"""Variables that git sets for hooks. If inherited, git would treat its working directory as the repository root."""
GIT_TIMEOUT_S = 60.0
"""Git only reads local files here, so a longer run means that it is blocked on something else."""


class NotThere(InputInvalid):
    """The topology does not exist at the revision."""

    code = "topology-not-in-revision"


class _Blob(NamedTuple):
    name: str
    digest: str
    size: int


@contextmanager
def checkout_revision(path: Path, revision: str) -> Iterator[Path]:
    """Yield a temporary copy of the topology and its companion files, as of the merge base of HEAD and `revision`.

    Raises NotThere if the topology did not exist then, InputInvalid if it cannot be read or is too large.
    """
    folder = path if path.is_dir() else path.parent
    commit = _find_merge_base(folder, revision)
    wanted = ["."] if path.is_dir() else [path.name, ledger_path(path).name, *sorted(EXCLUDED_FOLDERS)]
    blobs = _list_blobs(folder, commit, wanted)
    if not any(path.is_dir() or blob.name == path.name for blob in blobs):
        raise NotThere(
            Text(f"the topology did not exist at {revision}", f"在 {revision} 时尚不存在"), where=str(path), fix=_FIX
        )
    if len(blobs) > MAX_FILES or sum(blob.size for blob in blobs) > MAX_TOTAL_BYTES:
        what = Text(f"the topology's files at {revision} are too large", f"{revision} 时的内容过大")
        raise InputInvalid(what, code="topology-too-large", where=str(path), fix=_FIX)
    with TemporaryDirectory(prefix="govcloud-") as temporary:
        root = Path(temporary) / folder.resolve().name
        root.mkdir()
        _write_blobs(root, folder, blobs)
        if not path.is_dir():
            _write_program_files(root / path.name, folder, commit)
        yield root if path.is_dir() else root / path.name


def _write_program_files(copy: Path, folder: Path, commit: str) -> None:
    """Add the folders of the programs that the copy of a topology file names. Oversized files are left out."""
    cloud = read(copy).cloud
    programs = (one.spec.program for one in list_applications(cloud)) if cloud else ()
    if names := sorted({program.files for program in programs if program and program.files}):
        blobs = [blob for blob in _list_blobs(folder, commit, names) if blob.size <= MAX_PROGRAM_BYTES]
        _write_blobs(copy.parent, folder, blobs[:MAX_FILES])


def _find_merge_base(folder: Path, revision: str) -> str:
    """Return the merge base of HEAD and `revision`, so that later changes by others are not blamed on this branch."""
    named = _run_git(folder, "rev-parse", "--verify", "--quiet", "--end-of-options", f"{revision}^{{commit}}").decode()
    try:
        return _run_git(folder, "merge-base", named.strip(), "HEAD").decode().strip()
    except InputInvalid:  # no merge base: a shallow clone, or unrelated histories
        return named.strip()


def _list_blobs(folder: Path, commit: str, names: Sequence[str]) -> list[_Blob]:
    """Return the regular files of a commit under `names`, with paths relative to `folder`."""
    raw = _run_git(folder, "ls-tree", "-r", "-z", "--long", commit, "--", *names)
    found = []
    for line in raw.decode("utf-8", "surrogateescape").split("\0")[:-1]:
        metadata, _, name = line.partition("\t")
        mode, _, digest, size = metadata.split()
        if mode.startswith("100") and ".." not in PurePosixPath(name).parts:
            found.append(_Blob(name, digest, int(size)))
    return found


def _write_blobs(root: Path, folder: Path, blobs: Sequence[_Blob]) -> None:
    raw = _run_git(folder, "cat-file", "--batch", stdin="".join(f"{blob.digest}\n" for blob in blobs).encode())
    end = 0
    for blob in blobs:
        begin = raw.index(b"\n", end) + 1
        target = root / blob.name
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(raw[begin : begin + blob.size])
        end = begin + blob.size + 1


def _run_git(folder: Path, *args: str, stdin: bytes = b"") -> bytes:
    command = ["git", "-C", str(folder), *args]
    kept = {name: value for name, value in os.environ.items() if name not in GIT_HOOK_VARIABLES}
    settings = {**kept, "LC_ALL": "C", "GIT_OPTIONAL_LOCKS": "0"}
    try:
        done = subprocess.run(
            command, input=stdin, capture_output=True, check=False, timeout=GIT_TIMEOUT_S, env=settings
        )
    except FileNotFoundError as error:
        what = Text("git is not installed", "本机未安装 git")
        raise InputInvalid(what, code="git-not-installed", where=str(folder), fix=_FIX) from error
    except subprocess.TimeoutExpired as error:
        what = Text(f"git timed out after {GIT_TIMEOUT_S:g} s", f"git 在 {GIT_TIMEOUT_S:g} 秒后超时")
        raise InputInvalid(what, code="git-timed-out", where=str(folder), fix=_FIX) from error
    if done.returncode:
        why = done.stderr.decode("utf-8", "replace").strip().splitlines()
        reason = why[-1] if why else "no such revision"
        raise InputInvalid(
            Text(f"git: {reason}", f"git：{reason}"), code="git-command-failed", where=str(folder), fix=_FIX
        )
    return done.stdout


_FIX = Text(
    "pass a revision that contains this topology, such as origin/main", "请指定包含该拓扑的版本，如 origin/main"
)
