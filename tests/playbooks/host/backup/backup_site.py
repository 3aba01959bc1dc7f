"""A real PostgreSQL that archives to a real pgBackRest repository in one temporary folder."""

import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from playbooks.host.paths import PROGRAMS
from tests.files import find_files
from tests.playbooks.host.programs import write_programs

ACCOUNT: dict[str, Any] = {"user": "postgres", "group": "postgres", "extra_groups": []}


class BackupSite:
    """The cluster `db` and its repository. Host programs are copied to where the account postgres can read them."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.data, self.repository = folder, folder / "main", folder / "repository"
        self.settings = folder / "pgbackrest.conf"
        self.environment = {
            "PATH": f"{folder}/bin:{PROGRAMS}:/usr/bin",
            "PYTHONPATH": f"{folder}/bin",
            "PGBACKREST_CONFIG": str(self.settings),
            "PGHOST": str(folder),
            "LC_ALL": "C.UTF-8",
        }

    def run(self, *words: str | Path, as_root: bool = False) -> str:
        account = {} if as_root else ACCOUNT
        done = subprocess.run(
            words, capture_output=True, text=True, timeout=200, check=False, env=self.environment, cwd="/", **account
        )
        print(done.stdout, done.stderr)  # shown when a test fails
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout.strip()

    def python(self, script: str, *, as_root: bool = False) -> Any:
        """Return the value that a script, run by the hosts' interpreter, leaves in `result`."""
        script = f"import json\nfrom pathlib import Path\nresult = None\n{script}\nprint(json.dumps(result))"
        return json.loads(self.run("/usr/bin/python3", "-c", script, as_root=as_root).splitlines()[-1])

    def sql(self, *statements: str, socket: Path | None = None) -> str:
        words = (word for statement in statements for word in ("-c", statement))
        return self.run("psql", "-qAtX", "-vON_ERROR_STOP=1", "-h", socket or self.folder, *words)

    def pgbackrest(self, *words: str) -> str:
        return self.run("pgbackrest", "--stanza=db", *words)

    def backups(self) -> list[dict[str, Any]]:
        return list(json.loads(self.pgbackrest("info", "--output=json"))[0]["backup"])

    def start(self, data: Path | None = None, *options: str) -> None:
        self.run("pg_ctl", "-D", data or self.data, "-l", self.folder / "log", *options, "start")

    def stop(self) -> None:
        self.run("pg_ctl", "-D", self.data, "stop")


@contextmanager
def backup_site() -> Iterator[BackupSite]:
    """Yield a running cluster without a backup; every server below its folder is stopped afterwards."""
    program = shutil.which("pgbackrest")
    if not program or os.geteuid() or not (PROGRAMS / "initdb").exists():
        pytest.skip("needs root, PostgreSQL and pgBackRest: make tools")
    with tempfile.TemporaryDirectory(prefix="govcloud-backup-") as name:
        site = BackupSite(Path(name))
        write_programs(site.folder / "bin")
        shutil.copy(program, site.folder / "bin")
        site.settings.write_text(
            f"[global]\nrepo1-path={site.repository}\nrepo1-retention-full=2\nrepo1-bundle=y\ncompress-type=zst\n"
            f"start-fast=y\nlog-level-file=off\nlock-path={name}/lock\n"
            f"[db]\npg1-path={site.data}\npg1-socket-path={name}\n"
        )
        shutil.chown(site.folder, "postgres")
        try:
            site.run("mkdir", "-p", site.folder / "seals")
            site.run("initdb", "-D", site.data, "--no-sync")
            with (site.data / "postgresql.conf").open("a") as settings:
                settings.write(
                    f"listen_addresses = ''\nunix_socket_directories = '{name}'\nfsync = off\narchive_mode = on\n"
                    "archive_command = 'pgbackrest --stanza=db archive-push %p'\n"
                )
            site.start()
            site.pgbackrest("stanza-create")
            yield site
        finally:
            for pid_file in find_files(site.folder, "postmaster.pid"):
                stop = [PROGRAMS / "pg_ctl", "-D", pid_file.parent, "-m", "immediate", "stop"]
                subprocess.run(stop, capture_output=True, timeout=90, check=False, cwd="/", **ACCOUNT)
