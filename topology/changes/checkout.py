"""Copies a topology and the files that it refers to out of the base git revision."""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path, PurePosixPath

from govcloud.text import Text
from topology.addressing.ledger import ledger_path
from topology.derived.applications import list_applications
from topology.derived.estate import FOLDER_ESTATE, estate_path
from topology.derived.program_files import MAX_PROGRAM_BYTES
from topology.language.revision import LINK_MODE, SUBMODULE_MODE, BaseRevision, BaseUnavailable, TreeEntry
from topology.language.source import EXCLUDED_FOLDERS, MAX_FILES, MAX_TOTAL_BYTES, PROGRAMS_FOLDER, SUFFIXES
from topology.load import read

_COMMIT_FILES = Text("commit the topology's files to this repository", "请将拓扑的文件提交到本仓库")


def copy_topology(base: BaseRevision, path: PurePosixPath, target: Path) -> Path | None:
    """Copy the topology at `path` from the base git revision into `target`; return the copy, or None if it is absent.

    A symbolic link is replaced by the file that it led to. Raises BaseUnavailable if the commit lacks a part of the
    topology, or if the topology is too large.
    """
    real = _require_target(base, path)
    copy = target / (path.name or base.root.name)
    if real in base.entries:
        beside = {one: path.with_name(one.name) for one in (ledger_path(copy), estate_path(copy))}
        _write_files(base, _select_required(base, {copy: path, **beside}))
        if (folder := base.resolve_links(path.parent)) is not None:
            _write_companions(base, folder, target, _list_companion_names(copy))
        return copy
    sources = {copy / one.relative_to(real): one for one in base.list_below(real) if _is_source(base, real, one)}
    if not sources:
        return None
    _write_files(base, _select_required(base, sources | {copy / FOLDER_ESTATE: real / FOLDER_ESTATE}))
    _write_companions(base, real, copy, ["."])
    return copy


def _is_source(base: BaseRevision, folder: PurePosixPath, path: PurePosixPath) -> bool:
    """Return whether an entry of a topology's folder is a YAML file that the loader may read, or a submodule."""
    parts = path.relative_to(folder).parts
    is_skipped = parts[0] == PROGRAMS_FOLDER or any(part.startswith(".") or part in EXCLUDED_FOLDERS for part in parts)
    return not is_skipped and (path.name.lower().endswith(SUFFIXES) or base.entries[path].mode == SUBMODULE_MODE)


def _require_target(base: BaseRevision, path: PurePosixPath) -> PurePosixPath:
    real = base.resolve_links(path)
    if real is None or (real in base.entries and base.entries[real].mode == SUBMODULE_MODE):
        raise _build_missing_error(base, path)
    return real


def _select_required(base: BaseRevision, sources: Mapping[Path, PurePosixPath]) -> dict[Path, TreeEntry]:
    """Return the git tree entry for each destination path, omitting sources that the commit does not contain."""
    selected = {}
    for copy, path in sources.items():
        if entry := base.entries.get(_require_target(base, path)):
            selected[copy] = entry
        elif path in base.entries:
            raise _build_missing_error(base, path)
    if len(selected) > MAX_FILES or sum(entry.size for entry in selected.values()) > MAX_TOTAL_BYTES:
        what = Text(f"the topology's files at {base.name} are too large", f"拓扑在 {base.name} 时的文件过大")
        raise BaseUnavailable(what, fix=Text("pass the topology's own folder", "请指定拓扑自身的文件夹"))
    return selected


def _build_missing_error(base: BaseRevision, path: PurePosixPath) -> BaseUnavailable:
    what = Text(
        f"at {base.name}, {path} is a link or a submodule whose content is not in the repository",
        f"在 {base.name} 时，{path} 是链接或子模块，其内容不在本仓库中",
    )
    return BaseUnavailable(what, fix=_COMMIT_FILES)


def _list_companion_names(copy: Path) -> Iterator[str]:
    """Yield the names of the files and folders that a topology file refers to, such as images and program files."""
    yield from EXCLUDED_FOLDERS
    if cloud := read(copy).cloud:
        yield from (image.file for image in cloud.images.values() if image.file)
        programs = (one.spec.program for one in list_applications(cloud))
        yield from {program.files for program in programs if program and program.files}


def _write_companions(base: BaseRevision, folder: PurePosixPath, target: Path, names: Iterable[str]) -> None:
    """Copy the regular files under `names` from the base git revision into `target`, up to the size limits."""
    selected, remaining = dict[Path, TreeEntry](), MAX_TOTAL_BYTES
    for name in names:
        for path in (folder / name, *base.list_below(folder / name)):
            entry = base.entries.get(path)
            if entry is None or entry.mode in {LINK_MODE, SUBMODULE_MODE}:
                continue
            if entry.size <= min(MAX_PROGRAM_BYTES, remaining) and len(selected) < MAX_FILES:
                selected[target / path.relative_to(folder)] = entry
                remaining -= entry.size
    _write_files(base, selected)


def _write_files(base: BaseRevision, entries: Mapping[Path, TreeEntry]) -> None:
    for copy, content in zip(entries, base.read_contents(list(entries.values())), strict=True):
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(content)
