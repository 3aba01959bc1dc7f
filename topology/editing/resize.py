"""Writes new server sizes as a patch to the topology's files, which keeps their comments and formatting."""

import difflib
import os
from collections.abc import Iterator, Mapping
from dataclasses import replace
from io import BytesIO
from itertools import count
from json import detect_encoding
from pathlib import Path as FilePath
from typing import Any

from govcloud.errors import GateRefused
from govcloud.text import Text
from topology.diagnostics.rules import Path
from topology.editing.yaml_text import insert_entry, replace_value
from topology.language.source import TopologyFile, read_sources
from topology.load import Reading, cloud_of, parse_sources
from topology.model import FlavorSize
from topology.review.context import ReviewContext

MAX_NAME_LENGTH = 31


def find_patch_root(path: FilePath) -> FilePath:
    """Return the folder in which a patch to a topology applies: its git work tree, or else its own folder."""
    folder = path.resolve() if path.is_dir() else path.resolve().parent
    return next((one for one in (folder, *folder.parents) if (one / ".git").exists()), folder)


def build_resize_patch(path: FilePath, sizes: Mapping[Path, FlavorSize]) -> bytes:
    """Return a unified diff that gives services and applications, named by their topology paths, new flavors.

    Raises GateRefused if the patched topology would not have exactly the intended servers.
    """
    sources = read_sources(path)
    before, edited = parse_sources(path, sources), {one.name: one for one in sources}
    for beside, key, value, is_new in _list_edits(before, sizes):
        file = edited[before.places.key(beside).file]
        encoding = detect_encoding(file.content)
        text = (insert_entry if is_new else replace_value)(file.content.decode(encoding), key, value)
        edited[file.name] = replace(file, content=text.encode(encoding))
    after = parse_sources(path, list(edited.values())).cloud
    expected = [
        one._replace(flavor=sizes.get(one.path, one.flavor)) for one in ReviewContext(cloud_of(before)).server_sets
    ]
    if after is None or list(ReviewContext(after).server_sets) != expected:
        what = Text("the new sizes cannot be written safely into this YAML", "无法把新规格安全地写入该 YAML")
        fix = Text(
            "run the command without --output, and change the sizes by hand", "请去掉 --output 执行，并手工修改规格"
        )
        raise GateRefused(what, code="topology-edit-unsafe", where=str(path), fix=fix)
    root = find_patch_root(path)
    return b"".join(line for one in sources for line in _compare_files(one, edited[one.name], root))


def _list_edits(before: Reading, sizes: Mapping[Path, FlavorSize]) -> Iterator[tuple[Path, tuple[str, ...], Any, bool]]:
    """Yield each edit as (a path in the file to edit, the path to set, its value, whether the key is new).

    An application gets a copy of its template, because the template's other applications may need its size.
    """
    data = before.places.data
    templates = dict(data.get("templates", {}))
    for permanent, size in sizes.items():
        path = tuple(map(str, before.places.resolve_path(permanent)))
        if path[0] == "services":
            yield path[:2], (*path, "flavor"), size.model_dump(), "flavor" not in data["services"][path[1]]
            continue
        old = data["departments"][path[1]]["applications"][path[3]]["template"]
        wanted = {**templates[old], "flavor": size.model_dump()}
        name = next(name for name in _propose_names(old, size) if templates.get(name, wanted) == wanted)
        if name not in templates:
            templates[name] = wanted
            yield ("templates", old), ("templates", name), wanted, True
        yield path[:2], (*path, "template"), name, False


def _propose_names(template: str, size: FlavorSize) -> Iterator[str]:
    for number in count(1):
        suffix = f"-{size.vcpus}c{size.ram_gb}g" + (f"-{number}" if number > 1 else "")
        yield template[: MAX_NAME_LENGTH - len(suffix)] + suffix


def _compare_files(old: TopologyFile, new: TopologyFile, root: FilePath) -> Iterator[bytes]:
    name = os.fsencode(os.path.relpath(old.path.resolve(), root)) + b"\t"  # The tab ends a name that has spaces.
    was, now = (BytesIO(one.content).readlines() for one in (old, new))
    for line in difflib.diff_bytes(difflib.unified_diff, was, now, b"a/" + name, b"b/" + name):
        yield line if line.endswith(b"\n") else line + b"\n\\ No newline at end of file\n"
