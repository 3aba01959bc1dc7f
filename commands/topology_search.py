"""Finds the topologies in a folder without parsing them, so that one with errors is found too."""

import re
from json import detect_encoding
from pathlib import Path

from topology.addressing.ledger import ledger_path
from topology.language.source import MAX_FILE_BYTES, is_topology_file, read_head, walk_topology_files
from topology.model import Cloud

_TOP_LEVEL_KEY = re.compile(r"""^\{?["']?(\w+)["']? *:""", re.MULTILINE)
_PART_KEYS = Cloud.model_fields.keys() - {"title"}  # Scenario files have a title too.
_COMMON_KEYS = {"services", "images", "management", "rules", "templates", "links"}
"""The keys that Compose, Kustomize, Spring Boot, Kubernetes and others have too."""
_OWN_NESTED_KEY = re.compile(r"""\b(?:department|flavor|between|min_disk_gb)["']? *:""")
_FOREIGN_NESTED_KEY = re.compile(r"\b(?:image|build|ports|environment|volumes|extends|command|restart|endpoints) *:")


def find_topologies(folder: Path) -> list[Path]:
    """Return the files directly in `folder` that declare a cloud, or the folder if it is one topology.

    A file and its folder have different address ledgers, so both are returned if there is evidence for both.
    """
    files = sorted(file for file in folder.iterdir() if is_topology_file(file.name) and declares_cloud(file))
    if len(files) != 1:
        return files
    if not find_folder_evidence(folder):
        return files
    return [*files, folder] if ledger_path(files[0]).exists() else [folder]


def find_folder_evidence(folder: Path) -> Path | None:
    """Return the file that makes a folder one topology: its address ledger, or a part beside the main file."""
    if (ledger := ledger_path(folder)).exists():
        return ledger
    return next(filter(_is_part, walk_topology_files(folder)), None)


def declares_cloud(file: Path) -> bool:
    return "cloud" in _TOP_LEVEL_KEY.findall(_read_text(file))


def _is_part(file: Path) -> bool:
    """Return whether a file continues a topology. An ambiguous one does, as omitting it could delete resources."""
    text = _read_text(file)
    keys = set(_TOP_LEVEL_KEY.findall(text))
    if "cloud" in keys or not (own := keys & _PART_KEYS):
        return False
    if own - _COMMON_KEYS or _OWN_NESTED_KEY.search(text):
        return True
    return keys <= Cloud.model_fields.keys() and not _FOREIGN_NESTED_KEY.search(text)


def _read_text(file: Path) -> str:
    content = read_head(file, MAX_FILE_BYTES)
    return content.decode(detect_encoding(content), "replace").replace("\r", "\n")
