"""Where the programs, certificates, metrics and PostgreSQL's files are on a host."""

from pathlib import Path

PROGRAM_FOLDER = Path("/usr/local/lib/govcloud")
"""The link through which units, runbooks and the controller start the programs of the installed version."""
COMMAND_FOLDER = Path("/usr/local/sbin")
VERSIONS_FOLDER = Path("/usr/local/lib/govcloud-host")
TLS = Path("/etc/govcloud/tls")
METRICS_FOLDER = Path("/var/lib/prometheus/node-exporter")
RUNS_WITH = Path("/var/lib/govcloud/runs-with")
"""Has a file for each unit, which describes the inputs that the unit was last started with."""
VOLUME_REPLACED = Path("/var/lib/govcloud/volume-replaced")
"""Exists from the replacement of the data volume until a managed application has been installed again."""
PATRONI_VENV = Path("/opt/govcloud/patroni")
OBJECT_STORE_PYTHON = "/opt/govcloud/object-store/bin/python"
POSTGRESQL_VERSIONS = Path("/usr/lib/postgresql")
PROGRAMS = min(POSTGRESQL_VERSIONS.glob("*/bin/postgres"), default=Path()).parent
"""The folder of PostgreSQL's programs."""
POSTGRESQL_HOME = Path("/var/lib/postgresql")
DATA = POSTGRESQL_HOME / PROGRAMS.parent.name / "main"
ARCHIVE_QUEUE = POSTGRESQL_HOME / "archive-queue"


def locate_program(name: str) -> Path:
    """Return the path of another program of the running version, which may no longer be the installed one."""
    return Path(__file__).parents[2] / name
