"""The machines and the client of a real disaster: commands typed as printed, and plain SQL on the database hosts."""

import os
import pty
import re
import shlex
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from rich.cells import cell_len

from govcloud.errors import GovcloudError
from govcloud.polling import wait_until
from lab.injector import LabInjector
from tests.lab.command import PROGRAM, CommandResult
from tests.soak.mysql_city import CLIENT

COMMAND_TIMEOUT_S = 1800.0
PRINTED_COMMAND = re.compile(r"^ +(govcloud (?:.*\\\n)*.*)$", re.MULTILINE)
PSQL = ("env", "-C", "/", "runuser", "-u", "postgres", "--", "psql", "-XAtq", "-vON_ERROR_STOP=1")
SQL_CLIENTS = {"postgresql": (*PSQL, "-c"), "mysql": (*CLIENT, "-NBe")}
TABLE = "disaster.visits"


@dataclass(frozen=True)
class Machine:
    """A person's machine with a state directory of its own. `through` is a wrapper command's argv."""

    folder: Path
    environ: Mapping[str, str]
    through: Sequence[str] = ()

    @property
    def home(self) -> Path:
        return self.folder / "home"

    def run(self, *words: str | Path, expect: int | None = 0) -> CommandResult:
        return self.type(shlex.join(("govcloud", *map(str, words))), expect)

    def type(self, line: str, expect: int | None = 0, *, has_screen: bool = False) -> CommandResult:
        """Paste a line into a shell. The first question is answered with yes, and a second one with no."""
        environ = {**self.environ, "GOVCLOUD_HOME": str(self.home), "PATH": f"{PROGRAM.parent}:{os.environ['PATH']}"}
        keyboard, terminal = pty.openpty()
        began = time.monotonic()
        try:
            os.write(keyboard, b"yes\nno\n")
            ended = subprocess.run(
                [*self.through, "sh", "-c", line],
                cwd=self.folder,
                env=environ,
                stdin=terminal,
                stdout=terminal if has_screen else subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
                timeout=COMMAND_TIMEOUT_S,
                check=False,
            )
        finally:
            os.close(keyboard)
            os.close(terminal)
        # On a real terminal, the answer ends the line of its question.
        err = ended.stderr.replace("(yes/no) ", "(yes/no)\n")
        words = (line.removeprefix("govcloud "),)
        result = CommandResult(words, ended.returncode, ended.stdout or "", err, time.monotonic() - began, 0.0)
        print(f"[{self.folder.name}] {result.text}", flush=True)
        assert expect is None or result.code == expect, result.text
        return result


def list_printed_commands(result: CommandResult, name: str) -> list[str]:
    return [line for line in PRINTED_COMMAND.findall(result.out) if line.split()[1] == name]


def list_wide_lines(*results: CommandResult) -> list[str]:
    """A line that holds only a path is left out, because breaking it would keep it from being copied."""
    lines = (line for result in results for line in f"{result.out}\n{result.err}".splitlines())
    return [line for line in lines if cell_len(line) > 100 and " " in line.strip()]


@dataclass(frozen=True)
class SqlClient:
    """Runs the database's own client on a site's database host."""

    injector: LabInjector
    kind: str
    service: str

    def query(self, site: str, statement: str) -> str:
        return self.injector.enter(f"{self.service}-{site}-1", (*SQL_CLIENTS[self.kind], statement), 60.0).strip()

    def attempt(self, site: str, statement: str) -> bool:
        with suppress(GovcloudError):
            self.query(site, statement)
            return True
        return False

    def create_table(self, sites: Sequence[str]) -> str:
        """Create an empty table, and return the site that accepted it."""
        create = f"CREATE SCHEMA IF NOT EXISTS disaster; DROP TABLE IF EXISTS {TABLE}; "
        return next(site for site in sites if self.attempt(site, f"{create}CREATE TABLE {TABLE} (id int PRIMARY KEY)"))

    def drop_table(self, sites: Sequence[str]) -> None:
        assert any(self.attempt(site, f"DROP TABLE {TABLE}; DROP SCHEMA disaster") for site in sites)

    def insert(self, site: str, ids: range) -> bool:
        """Insert rows in one transaction, and return whether it was acknowledged."""
        return self.attempt(site, f"INSERT INTO {TABLE} VALUES " + ", ".join(f"({one})" for one in ids))

    def list_ids(self, site: str) -> set[int]:
        with suppress(GovcloudError):
            return set(map(int, self.query(site, f"SELECT id FROM {TABLE}").split()))
        return set()

    def watch_failure(self, site: str) -> tuple[datetime, datetime]:
        """Read until that fails, and return two times between which the server stopped answering."""
        answered = asked = datetime.now(UTC)
        deadline = time.monotonic() + COMMAND_TIMEOUT_S
        while self.attempt(site, "SELECT 1") and time.monotonic() < deadline:
            answered = asked
            time.sleep(0.5)
            asked = datetime.now(UTC)
        return answered, datetime.now(UTC)

    def write_when_possible(self, site: str, ids: range, is_abandoned) -> tuple[datetime, datetime]:
        """Insert rows as soon as a site accepts them, and return two times between which it began to."""
        attempts = [datetime.now(UTC)]

        def try_insert() -> bool:
            attempts.append(datetime.now(UTC))
            return self.insert(site, ids) or is_abandoned()

        assert wait_until(try_insert, COMMAND_TIMEOUT_S, 1.0)
        return attempts[-2], datetime.now(UTC)
