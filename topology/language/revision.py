"""Reads the files of a git repository as they were at the base revision of a change."""

import os
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from govcloud.errors import InputInvalid, OutcomeUnknown
from govcloud.text import Text

GIT_HOOK_VARIABLES = frozenset({"GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR"})
"""Variables that git sets for hooks. If inherited, git would treat its working directory as the repository root."""
GIT_TIMEOUT_S = 60.0
"""The timeout for one git command. Git only reads local files here, so a longer run means that it hangs."""
MAX_LINKS = 40
"""How many symbolic links one path may pass through, as on Linux."""
LINK_MODE, SUBMODULE_MODE = "120000", "160000"
_FIX = Text(
    "pass a revision that contains this topology, such as origin/main", "请指定包含该拓扑的版本，如 origin/main"
)
_FETCH_HISTORY = Text(
    "fetch the whole history: git fetch --unshallow, or fetch-depth: 0 on GitHub, or GIT_DEPTH: 0 on GitLab",
    "请获取完整历史：git fetch --unshallow；GitHub 设 fetch-depth: 0，GitLab 设 GIT_DEPTH: 0",
)


class BaseUnavailable(OutcomeUnknown):
    """Raised when the topology at the base revision cannot be determined from the git repository."""

    code = "base-unavailable"


class TreeEntry(NamedTuple):
    """A file, symbolic link or submodule of a commit. `digest` is its git object id."""

    mode: str
    digest: str
    size: int


@dataclass(frozen=True)
class BaseRevision:
    """The commit that a change is compared with. `name` is the revision as the user gave it.

    All paths are relative to `root`, the top of the working tree.
    """

    root: Path
    commit: str
    name: str

    @cached_property
    def entries(self) -> Mapping[PurePosixPath, TreeEntry]:
        entries = {}
        for line in _split_output(run_git(self.root, "ls-tree", "-r", "-z", "--long", self.commit)):
            metadata, _, name = line.partition("\t")
            mode, _, digest, size = metadata.split()
            # A crafted commit can hold such a name, which would be written outside the temporary folder.
            if ".." not in (path := PurePosixPath(name)).parts and not path.is_absolute():
                entries[path] = TreeEntry(mode, digest, int(size) if size.isdigit() else 0)
        return entries

    def list_below(self, folder: PurePosixPath) -> list[PurePosixPath]:
        """Return the paths of all entries in a folder and its subfolders."""
        depth = len(folder.parts)
        return [path for path in self.entries if path.parts[:depth] == folder.parts and path != folder]

    def resolve_links(self, path: PurePosixPath) -> PurePosixPath | None:
        """Resolve a path's symbolic links at this commit; return None if they leave the repository or form a loop."""
        resolved, pending, followed = PurePosixPath(), list(path.parts), 0
        while pending:
            part = pending.pop(0)
            entry = self.entries.get(resolved / part)
            if part == "..":
                if not resolved.parts:
                    return None
                resolved = resolved.parent
            elif entry and entry.mode == LINK_MODE:
                target = PurePosixPath(os.fsdecode(next(self.read_contents([entry]))))
                followed += 1
                if followed > MAX_LINKS or (target.is_absolute() and not target.is_relative_to(self.root)):
                    return None
                if target.is_absolute():
                    resolved, target = PurePosixPath(), target.relative_to(self.root)
                pending[:0] = target.parts
            else:
                resolved /= part
        return resolved

    def read_contents(self, entries: Sequence[TreeEntry]) -> Iterator[bytes]:
        """Yield the content of each given file from the git object database."""
        raw = run_git(self.root, "cat-file", "--batch", stdin="".join(f"{one.digest}\n" for one in entries).encode())
        end = 0
        for entry in entries:
            begin = raw.index(b"\n", end) + 1
            yield raw[begin : begin + entry.size]
            end = begin + entry.size + 1

    def search_files(self, pattern: str, names: Sequence[str], *, in_working_tree: bool = False) -> list[PurePosixPath]:
        """Return the files that match one of the pathspecs `names` and contain an extended regular expression."""
        search = ("grep", "-l", "-z", "-E", "-e", pattern, "--untracked" if in_working_tree else self.commit)
        found = _split_output(run_git(self.root, *search, "--", *names, tolerated=1))
        return [PurePosixPath(name.removeprefix(f"{self.commit}:")) for name in found]

    def is_ignored(self, path: PurePosixPath) -> bool:
        """Return whether git ignores a file of the working tree, so that no commit has it."""
        return bool(run_git(self.root, "check-ignore", "--", f"./{path}", tolerated=1))


def locate_in_repository(path: Path) -> tuple[Path, PurePosixPath]:
    """Return the root of the git working tree that contains `path`, and `path` relative to it; it need not exist.

    Symbolic links inside the repository are not resolved, because they may have pointed elsewhere at the base revision.
    """
    written = Path(os.path.abspath(path))  # noqa: PTH100 - symbolic links must not be resolved
    try:
        root = _find_root(written)
    except InputInvalid:
        if not written.is_symlink():
            raise
        root = _find_root(written.resolve())
    top = next((one for one in reversed((written, *written.parents)) if one.resolve() == root), None)
    return root, PurePosixPath(written.relative_to(top) if top else written.resolve().relative_to(root))


def _find_root(path: Path) -> Path:
    folder = next(one for one in (path, *path.parents) if one.is_dir())
    return Path(os.fsdecode(run_git(folder, "rev-parse", "--show-toplevel").removesuffix(b"\n"))).resolve()


def open_base_revision(root: Path, revision: str) -> BaseRevision:
    """Return the merge base of HEAD and `revision`, so that later changes by others are not blamed on this branch.

    Raises:
        BaseUnavailable: the clone lacks the merge base.
        InputInvalid: the revision does not exist.
    """
    verify = ("rev-parse", "--verify", "--quiet", "--end-of-options", f"{revision}^{{commit}}")
    named = run_git(root, *verify, tolerated=1).decode().strip()
    if named and (commit := run_git(root, "merge-base", named, "HEAD", tolerated=1).decode().strip()):
        return BaseRevision(root, commit, revision)
    if revision and run_git(root, "rev-parse", "--is-shallow-repository").strip() == b"true":
        what = Text(
            f"the clone is too shallow: it lacks the merge base of this branch and {revision}",
            f"克隆过浅：缺少本分支与 {revision} 的分叉点提交",
        )
        raise BaseUnavailable(what, code="clone-too-shallow", fix=_FETCH_HISTORY)
    if named:
        what = Text(f"this branch has no commit in common with {revision}", f"本分支与 {revision} 没有共同的提交")
        raise BaseUnavailable(what, fix=_FIX)
    what = Text(f"git: no such revision: {revision!r}", f"git：版本 {revision!r} 不存在")
    raise InputInvalid(what, code="git-command-failed", where=str(root), fix=_FIX)


def _split_output(raw: bytes) -> list[str]:
    return raw.decode("utf-8", "surrogateescape").split("\0")[:-1]


def run_git(folder: Path, *args: str, stdin: bytes = b"", tolerated: int = 0) -> bytes:
    """Run git and return its output. `tolerated` is the exit code with which the command reports no result."""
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
    if done.returncode not in {0, tolerated}:
        why = done.stderr.decode("utf-8", "replace").strip().splitlines()
        reason = why[-1] if why else f"exit code {done.returncode}"
        raise InputInvalid(
            Text(f"git: {reason}", f"git：{reason}"), code="git-command-failed", where=str(folder), fix=_FIX
        )
    return done.stdout
