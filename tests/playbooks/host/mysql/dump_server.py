"""A real server with the temporary server's options, into which many dumps are loaded in turn."""

import getpass
import json
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from playbooks.host.mysql.dump_report import Findings, Obstacle
from playbooks.host.mysql.dumps import run_dump
from playbooks.host.mysql.scratch import OPTIONS
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import Database, ToolFailed
from tests.playbooks.host.local_hosts import wait_for
from tests.playbooks.host.mysql.mysql_host import BUILD, Rows

DATABASE = Database("shop", "shop", 10, None)
LIVE_MODE = "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO"


class DumpServer:
    """Loads into the database `shop`, for a service at +08:00."""

    def __init__(self, socket: Path) -> None:
        self.socket, self.root = socket, Server(socket)

    def load(self, dump: str | bytes) -> Findings:
        self.root.run("DROP DATABASE IF EXISTS shop")
        self.root.run("DROP USER IF EXISTS shop")
        data = dump.encode() if isinstance(dump, str) else dump
        chunks = (data[at : at + (1 << 20)] for at in range(0, len(data), 1 << 20))
        return run_dump(self.socket, DATABASE, chunks, "+08:00", LIVE_MODE)

    def list_obstacles(self, dump: str | bytes) -> list[Obstacle]:
        with pytest.raises(ToolFailed) as failed:
            self.load(dump)
        return [Obstacle(*one) for one in json.loads(failed.value.detail)]

    def query(self, statements: str) -> Rows:
        """Return the rows of the last of these statements."""
        return [self.root.run(one) for one in ("USE shop", "SET time_zone = '+08:00'", *statements.split("; "))][-1]

    def run_client(self, program: str, *argv: str, stdin: bytes = b"") -> bytes:
        command = [BUILD / "bin" / program, "--no-defaults", "--user=root", f"--socket={self.socket}", *argv]
        return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, check=True, timeout=600).stdout


@contextmanager
def run_dump_server() -> Iterator[DumpServer]:
    if not (BUILD / "lock.txt").exists():
        pytest.skip("needs MySQL: make tools")
    with tempfile.TemporaryDirectory() as folder:
        socket, pid = Path(folder, "socket"), Path(folder, "pid")
        argv = [BUILD / "bin/mysqld", "--no-defaults", f"--basedir={BUILD}", f"--datadir={folder}/data"]
        argv += [f"--user={getpass.getuser()}", "--innodb-flush-method=nosync"]
        subprocess.run([*argv, "--initialize-insecure"], check=True, timeout=600)
        with subprocess.Popen([*argv, *OPTIONS, f"--socket={socket}", f"--pid-file={pid}"]) as process:
            try:
                wait_for(pid.exists)
                with (server := DumpServer(socket)).root:
                    yield server
            finally:
                process.kill()
