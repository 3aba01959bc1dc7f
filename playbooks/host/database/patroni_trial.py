"""Tests PostgreSQL parameters by starting an empty server with them, before the cluster gets them. Runs as postgres.

Patroni would ignore an invalid value, and applies the cluster's shared settings to all servers at once.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path

from playbooks.host.database.patroni_rest import Refused
from playbooks.host.paths import PROGRAMS

TIMEOUT_S = 240
MAX_SHARED_MEMORY = 0.75
"""The largest fraction of the host's memory that PostgreSQL's shared memory may take.

Linux would grant more, but would kill the server once that memory is used.
"""


def run_program(name: str, *arguments: str | Path) -> str:
    """Return the output of one of PostgreSQL's programs. Raises Refused with its error."""
    argv, environ = [PROGRAMS / name, *arguments], {"LC_ALL": "C.UTF-8"}
    try:
        result = subprocess.run(
            argv, input="", capture_output=True, text=True, timeout=TIMEOUT_S, check=False, env=environ
        )
    except subprocess.TimeoutExpired:
        raise Refused(f"{name} did not finish within {TIMEOUT_S} s") from None
    if result.returncode:
        errors = re.findall(r"(?:FATAL|PANIC): +(.*)", result.stderr)
        raise Refused(errors[0] if errors else result.stderr.strip()[-300:])
    return result.stdout


def try_parameters(parameters: Mapping[str, object]) -> None:
    """Start an empty, temporary PostgreSQL server with the parameters; raise Refused if it does not start."""
    options = [f"--{name}={value}" for name, value in parameters.items()]
    memory_mb = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 20
    with tempfile.TemporaryDirectory(prefix="govcloud-trial-") as data:
        run_program("initdb", "--no-sync", "-D", data)
        shared_mb = int(run_program("postgres", "-C", "shared_memory_size", "-D", data, *options))
        if shared_mb > memory_mb * MAX_SHARED_MEMORY:
            raise Refused(f"they need {shared_mb} MB of shared memory, too much for a host with {memory_mb} MB")
        # Single-user mode allocates the same shared memory, opens no port, and ends with its input.
        run_program("postgres", "--single", "-F", "-D", data, *options, "postgres")


def main(service: str, parameters: str) -> int:
    os.chdir("/")
    try:
        try_parameters(json.loads(parameters))
    except Refused as why:
        print(
            f"PostgreSQL does not start with the parameters and connections of services.{service}: {why}."
            " No database server was changed; correct the topology and deploy again",
            file=sys.stderr,
        )
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
