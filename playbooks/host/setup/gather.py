"""Fills the folder of a new offline package bundle with matching files from earlier bundles on this host.

Prints the files that are still missing as JSON.
"""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import sys
from pathlib import Path


def gather(root: Path, name: str) -> list[str]:
    """Fill the package bundle `name` with hard links to files of other bundles; return the files still missing.

    Corrupt files are removed from the bundle first.
    """
    lines = (root / f"{name}.sums").read_text(encoding="utf-8").splitlines()
    wanted = {file: checksum for checksum, _, file in (line.partition("  ") for line in lines)}
    folder = root / name
    folder.mkdir(exist_ok=True)
    for path in [path for path in folder.rglob("*") if path.is_file()]:
        if hash_file(path) != wanted.get(str(path.relative_to(folder))):
            path.unlink()
    missing = [
        file
        for file in wanted
        if not (folder / file).exists() and not link_from_other_bundle(folder, file, wanted[file])
    ]
    remove_old_bundles(root, name)
    return missing


def link_from_other_bundle(folder: Path, file: str, checksum: str) -> bool:
    for candidate in folder.parent.glob(f"bundle-*/{file}"):
        if hash_file(candidate) == checksum:
            (folder / file).parent.mkdir(parents=True, exist_ok=True)
            os.link(candidate, folder / file)
            return True
    return False


def remove_old_bundles(root: Path, name: str) -> None:
    """Remove every offline package bundle except the new bundle `name` and the bundle that is being served."""
    kept = {name, (root / "bundle").resolve().name}
    for path in root.glob("bundle-*"):
        if path.name.removesuffix(".sums") not in kept:
            shutil.rmtree(path) if path.is_dir() else path.unlink()


def hash_file(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


if __name__ == "__main__":
    print(json.dumps(gather(Path(sys.argv[1]), sys.argv[2])))
