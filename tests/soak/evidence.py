"""Saves what is needed to find the cause of a failed run."""

import json
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from govcloud.errors import OutsideFailed
from lab.commands import run_command
from lab.hosts.lookup import find_machine
from lab.up import load_sites
from tests.soak.load import Load


def save_evidence(load: Load, folder: Path, since_epoch: float, transcript: Sequence[str]) -> None:
    """Write the harness's transcript, the acknowledgements, and the journal of every host since a moment."""
    city = load.city
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "transcript.txt").write_text("\n".join(transcript) + "\n")
    rows = (json.dumps(asdict(one)) + "\n" for one in load.checker.list_acknowledgements())
    (folder / "acknowledgements.jsonl").write_text("".join(rows))
    journalctl = ("journalctl", f"--since=@{since_epoch:.0f}", "--output=short-iso-precise", "--no-pager")
    for host in city.fleet.hosts:
        # Read from outside, so that it works for a host that is off, too.
        machine = find_machine(load_sites(city.cloud, city.place), host.name)
        try:
            text = run_command(*journalctl, f"--directory={machine.root}/var/log/journal", seconds=60)
        except OutsideFailed as error:
            text = f"The journal cannot be read: {error}\n"
        (folder / f"{host.name}.log").write_text(text)
