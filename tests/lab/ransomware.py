"""What an intruder with root on an application's host does to its data, and the restore that undoes it."""

import subprocess
from pathlib import Path
from typing import Any, Protocol

from tests.lab.command import CommandResult
from tests.lab.serve.approvers import create_approvers

# It takes the keys and passwords from the host's own settings.
DESTROY = r"""
import json, os, pathlib, sys
sys.path.insert(0, "/usr/local/lib/govcloud")
import psycopg
from playbooks.host.applications import records, settings
own = settings.load_settings(settings.HostPaths().active)
folder = pathlib.Path(own.list_needs("folder")[0].path)
for number, file in enumerate(sorted(path for path in folder.rglob("*") if path.is_file())):
    if number % 3:
        file.write_bytes(os.urandom(100))
    if number % 3 != 1:
        file.unlink() if number % 2 else file.rename(f"{file}.locked")
(folder / "ransom").mkdir()
(folder / "ransom/README.txt").write_text("Pay.")
with psycopg.connect(records.build_conninfo(own)) as database:
    database.execute(sys.argv[1])
"""


class RunCommand(Protocol):
    def __call__(self, command: str, *options: str | Path, expect: int | None = 0) -> CommandResult: ...


def restore_with_approval(run: RunCommand, topology: Path, scratch: Path, *selection: str) -> dict[str, Any]:
    """Restore in place what `selection` names, which must be refused until a second person has signed the plan."""
    options = (*selection, "--put-back", "--yes", "--json")
    plan = run("restore", *options, "--keep", expect=4).document["plan_sha256"]
    (folder := scratch / plan).mkdir()
    key = create_approvers(folder, topology, ["li.na"])["li.na"]
    run("approve", "--plan", plan, "--as", "li.na", "--key", key, "--output", folder / "approval")
    ended = run("restore", *options, "--approval", folder / "approval")
    print(f"restored in {ended.seconds:.0f} s: {ended.document['files']}")
    assert {change["state"] for change in ended.document["changes"]} == {"done"}
    return dict(ended.document)


def query_kept_instance(report: dict[str, Any], recovery_directory: Path, statements: str) -> str:
    """Run SQL through the command that `restore --keep` printed, after that restore has exited."""
    argv = ["sh", "-c", report["scratch"]]
    return subprocess.check_output(argv, cwd=recovery_directory, input=statements, text=True, timeout=60)
