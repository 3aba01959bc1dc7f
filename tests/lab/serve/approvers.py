"""Creates approvers: their SSH keys and the approvers list beside a topology."""

import subprocess
from collections.abc import Iterable
from pathlib import Path


def create_approvers(folder: Path, topology: Path, names: Iterable[str]) -> dict[str, Path]:
    """Make a key for each name, write the list of approvers beside the topology, and return the private keys."""
    people = {who: folder / who for who in names}
    for key in people.values():
        words = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", str(key)]
        subprocess.run(words, check=True, timeout=20)
    lines = [f"{who} {Path(f'{key}.pub').read_text(encoding='utf-8')}" for who, key in people.items()]
    topology.with_suffix(".approvers").write_text("".join(lines), encoding="utf-8")
    return people
