"""Finds a cloud's topology at the base git revision, even if its files were renamed, moved, split or linked since."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from itertools import islice
from pathlib import Path, PurePosixPath
from tempfile import TemporaryDirectory, mkdtemp

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.addressing.ledger import ledger_path
from topology.changes.checkout import copy_topology
from topology.checks.fragments import MAX_PARENT_FOLDERS
from topology.language.revision import BaseRevision, BaseUnavailable, locate_in_repository, open_base_revision
from topology.language.source import MAX_FILE_BYTES, TopologyFile, read_sources
from topology.language.yaml_parser import parse_yaml
from topology.load import read

_CLOUD_KEY = "cloud[\"']?[[:space:]]*:"
_TOPOLOGY_FILES = (":(icase)*.yaml", ":(icase)*.yml", ":(icase)*.json")


@contextmanager
def checkout_baseline(path: Path, revision: str) -> Iterator[Path | None]:
    """Yield a temporary copy of the cloud at `path` as it was at the merge base of HEAD and `revision`.

    Yield None if the cloud is new.

    Raises:
        BaseUnavailable: the repository does not show which topology the cloud had.
        InputInvalid: `path` is not in a repository, or the revision does not exist.
    """
    root, relative = locate_in_repository(path)
    base = open_base_revision(root, revision)
    with TemporaryDirectory(prefix="govcloud-") as temporary:
        yield _BaselineSearch(base, Path(temporary)).find_copy(relative)


def _read_cloud_name(files: Iterable[TopologyFile]) -> str | None:
    """Return the value of the top-level key `cloud`, even if the topology has errors."""
    names = (parse_yaml(file).data.get("cloud") for file in files if b"cloud" in file.content)
    return next((name for name in names if isinstance(name, str)), None)


def _find_cloud_name(path: Path | None) -> str | None:
    try:
        return _read_cloud_name(read_sources(path)) if path else None
    except InputInvalid:
        return None


@dataclass(frozen=True)
class _BaselineSearch:
    """Searches the base git revision for a cloud's topology by the cloud's name, which also selects its state."""

    base: BaseRevision
    temporary: Path

    def find_copy(self, path: PurePosixPath) -> Path | None:
        copy = self._copy(path)
        name, earlier_name = _find_cloud_name(self.base.root / path), _find_cloud_name(copy)
        if name is None or name == earlier_name:
            return copy
        # If the cloud that was here exists nowhere else now, this change renames or overwrites it.
        if copy and earlier_name not in self._current_clouds.values():
            return copy
        same = [file for file, other in self._earlier_clouds.items() if other == name]
        moved = [file for file in same if self._current_clouds.get(file) != name]
        current = set(self._current_clouds.values())
        vanished = [file for file, other in self._earlier_clouds.items() if other not in current]
        if candidates := moved or same:
            return self._require_one(name, candidates, [self._copy_whole(file) for file in candidates[:1]])
        if copy:
            return copy
        # Other tools also have files with a key `cloud`, so only those that load count as a deleted cloud.
        copies = {file: self._copy_whole(file) for file in vanished}
        if deleted := {file: one for file, one in copies.items() if one and read(one).cloud}:
            return self._require_one(name, list(deleted), list(deleted.values()))
        self._require_tracked(path)
        return None

    def _require_one(self, name: str, files: list[PurePosixPath], copies: Iterable[Path | None]) -> Path | None:
        if len(files) > 1:
            listed = ", ".join(map(str, files))
            what = Text(
                f"at {self.base.name}, several topologies could be the cloud {name}: {listed}",
                f"在 {self.base.name} 时，有多个拓扑可能是云 {name}：{listed}",
            )
            fix = Text(
                "move or delete one topology per merge request, and give each cloud its own name",
                "每个合并请求只移动或删除一个拓扑，并为每个云使用不同的名称",
            )
            raise BaseUnavailable(what, fix=fix)
        return next(iter(copies))

    def _require_tracked(self, path: PurePosixPath) -> None:
        """Raise BaseUnavailable if git does not track the topology, which would always look like a new cloud."""
        real = (self.base.root / path).resolve()
        if not real.is_relative_to(self.base.root) or self.base.is_ignored(
            PurePosixPath(real.relative_to(self.base.root))
        ):
            what = Text(
                f"{path} is ignored by git or points outside the repository, so it has no history",
                f"{path} 被 git 忽略或指向仓库之外，因此没有历史版本",
            )
            raise BaseUnavailable(what, fix=Text("commit the topology to this repository", "请将拓扑提交到本仓库"))

    def _copy(self, path: PurePosixPath) -> Path | None:
        return copy_topology(self.base, path, Path(mkdtemp(dir=self.temporary)))

    def _copy_whole(self, file: PurePosixPath) -> Path | None:
        """Copy from the base revision the topology that contains `file`: that file alone, or an enclosing folder."""
        best, best_size = None, (-1, False)
        for path in (file, *islice(file.parents, MAX_PARENT_FOLDERS)):
            if sum(other.is_relative_to(path) for other in self._earlier_clouds) > 1:
                break
            try:
                copy = self._copy(path)
                reading = read(copy) if copy else None
            except BaseUnavailable, InputInvalid:
                if path == file:
                    raise
                break
            if copy and reading:
                size = len(reading.files) if reading.cloud else 0, ledger_path(copy).exists()
                best, best_size = (copy, size) if size > best_size else (best, best_size)
        return best

    @cached_property
    def _earlier_clouds(self) -> Mapping[PurePosixPath, str]:
        """The name of each cloud at the base revision, by the file that declares it."""
        entries = self.base.entries
        found = self.base.search_files(_CLOUD_KEY, _TOPOLOGY_FILES)
        files = [file for file in found if file in entries and entries[file].size <= MAX_FILE_BYTES]
        contents = self.base.read_contents([entries[file] for file in files])
        names = {
            file: _read_cloud_name([TopologyFile(Path(file), str(file), content)])
            for file, content in zip(files, contents, strict=True)
        }
        return {file: name for file, name in names.items() if name}

    @cached_property
    def _current_clouds(self) -> Mapping[PurePosixPath, str]:
        """The name of each cloud in the working tree, by the file that declares it."""
        files = self.base.search_files(_CLOUD_KEY, _TOPOLOGY_FILES, in_working_tree=True)
        return {file: name for file in files if (name := _find_cloud_name(self.base.root / file))}
