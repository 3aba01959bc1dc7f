"""Lets a command omit its topology, which then comes from GOVCLOUD_TOPOLOGY or the current folder."""

import os
from collections.abc import Sequence
from enum import Enum, auto
from pathlib import Path
from typing import Any

from govcloud.console import Console
from govcloud.errors import WrongUsage
from govcloud.text import Text, abbreviate_names, make_printable

VARIABLE = "GOVCLOUD_TOPOLOGY"


class DefaultTopology(Enum):
    """Marks a topology argument in its annotation, and says what the command receives if it is omitted."""

    REQUIRED = auto()
    AS_LIST = auto()
    IF_FOUND = auto()


def starts_with_topology(words: Sequence[str], following: Sequence[Any]) -> bool:
    """Return whether the first positional word is the topology, rather than the first of the `following` arguments.

    A word that looks like a path is the topology even if it does not exist: a typo must not select another cloud.
    """
    if not words or (len(words) > len(following) and all(one.nargs == 1 for one in following)):
        return bool(words)
    path, exists = Path(words[0]), os.path.lexists(words[0])
    if exists and len(words) <= sum(one.required for one in following):
        # This may be a scenario file, or a folder that is named after a department.
        from commands.topology_search import declares_cloud, find_topologies

        return bool(find_topologies(path)) if path.is_dir() else declares_cloud(path)
    return exists or not words[0] or "/" in words[0] or path.suffix.lower().startswith(".y")


def choose_topology(console: Console, default: DefaultTopology) -> Path | list[Path] | None:
    """Return the value of an omitted topology argument, and name it on stderr. Raises WrongUsage."""
    from commands.topology_search import find_folder_evidence, find_topologies

    named = os.environ.get(VARIABLE)
    found = [Path(named)] if named else find_topologies(Path()) if os.access(".", os.R_OK) else []
    if len(found) != 1:
        if default is DefaultTopology.IF_FOUND:
            return None
        raise _build_choice_error(found)
    path, origin = found[0].absolute(), Text(VARIABLE, VARIABLE) if named else Text("current folder", "当前目录")
    if not named and path.is_dir():
        file = make_printable(str(find_folder_evidence(found[0])))
        origin = Text(
            f"the whole current folder, because of {file}; pass a path to use one file",
            f"因存在 {file}，取整个当前目录；如只用一个文件，请给出其路径",
        )
    console.note(Text(f"topology: {path} ({origin.en})", f"拓扑：{path}（{origin.zh}）"))
    return found if default is DefaultTopology.AS_LIST else found[0]


def _build_choice_error(found: Sequence[Path]) -> WrongUsage:
    names = abbreviate_names(f"`{path}`" for path in found)
    count = Text(f"several: {names.en}", f"有多个：{names.zh}") if found else Text("none", "没有拓扑")
    return WrongUsage(
        Text(f"no topology was given, and this folder has {count.en}", f"未指定拓扑，且此目录中{count.zh}"),
        code="topology-ambiguous" if found else "topology-not-given",
        where=str(Path.cwd()),
        fix=Text(
            f"pass the topology's path (see --help), or set {VARIABLE}",
            f"请给出拓扑的路径（见 --help），或设置 {VARIABLE}",
        ),
    )
