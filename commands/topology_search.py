"""Finds the topologies in a folder without parsing them, so that one with errors is found too."""

from __future__ import annotations

import re
from pathlib import Path

from topology.addressing.ledger import ledger_path
from topology.language.source import MAX_FILE_BYTES, is_topology_file, read_head, walk_topology_files
from topology.model import Cloud

_TOP_LEVEL_KEY = re.compile(r"""^\ufeff?\{?["']?(\w+)["']? *:""", re.MULTILINE)
_PART_KEYS = Cloud.model_fields.keys() - {"title"}  # Scenario files have a title too.


def find_topologies(folder: Path) -> list[Path]:
    """Return the files directly in `folder` that declare a cloud, or the folder if it is one topology.

    A file and its folder have different address ledgers, so both are returned if there is evidence for both.
    """
    files = sorted(file for file in folder.iterdir() if is_topology_file(file.name) and declares_cloud(file))
    if len(files) != 1:
        return files
    if not ledger_path(folder).exists() and not any(map(_is_part, walk_topology_files(folder))):
        return files
    return [*files, folder] if ledger_path(files[0]).exists() else [folder]


def declares_cloud(file: Path) -> bool:
    return "cloud" in _read_keys(file)


def _is_part(file: Path) -> bool:
    keys = _read_keys(file)
    return "cloud" not in keys and bool(keys & _PART_KEYS)


def _read_keys(file: Path) -> set[str]:
    return set(_TOP_LEVEL_KEY.findall(read_head(file, MAX_FILE_BYTES).decode(errors="replace")))
