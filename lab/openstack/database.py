"""Runs one MariaDB per site: cloned from a template, started in the site's namespace, queried over its socket."""

import subprocess
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.polling import poll
from govcloud.text import Text
from lab.commands import COMMAND_TIMEOUT_S, run_command
from lab.processes import lock_holder
from lab.site import LabSite

START_TIMEOUT_S = 60.0
# A lab does not survive a reboot of its machine, so fsync is off. Commits must still survive a simulated power loss:
# with flush-log-at-trx-commit=0 the last second would be lost, and a server that was just stopped would return ACTIVE.
MARIADB_OPTIONS = (
    "--no-defaults",
    "--skip-networking",
    "--user=root",
    "--skip-log-bin",
    "--performance-schema=OFF",
    "--innodb-buffer-pool-size=96M",
    "--innodb-log-file-size=32M",
    "--innodb-log-buffer-size=4M",
    "--innodb-flush-log-at-trx-commit=2",
    "--innodb-doublewrite=0",
    "--innodb-flush-method=nosync",
    "--aria-pagecache-buffer-size=1M",
    "--key-buffer-size=1M",
    "--max-connections=400",
    "--character-set-server=utf8mb4",
    "--collation-server=utf8mb4_general_ci",
    "--table-open-cache=2000",
)


def data_lock(data: Path) -> Path:
    """Return the file that MariaDB keeps locked while it uses this data directory."""
    return data / "ibdata1"


def _tmpdir_option(data: Path) -> str:
    """Return a --tmpdir option that gives this MariaDB a private temporary directory.

    With a shared /tmp, a starting MariaDB would delete the temporary files of the other sites' servers.
    """
    folder = data.with_name(f"{data.name}.tmp")
    folder.mkdir(parents=True, exist_ok=True)
    return f"--tmpdir={folder}"


def initialise_data_dir(data: Path) -> None:
    """Initialise an empty MariaDB data directory."""
    run_command(
        *("/usr/bin/eatmydata", "mariadb-install-db", "--no-defaults", f"--datadir={data}", _tmpdir_option(data)),
        *(
            "--auth-root-authentication-method=normal",
            "--skip-test-db",
            "--user=root",
            "--skip-name-resolve",
            "--force",
        ),
        seconds=120,
    )


def start_mariadb(data: Path, socket: Path, log: Path, namespace: str | None = None) -> None:
    """Start MariaDB as a detached process, unless it is already running."""
    if lock_holder(data_lock(data)):
        return
    enter = ["/usr/bin/nsenter", f"--net=/run/netns/{namespace}", "--"] if namespace else []
    files = [f"--datadir={data}", _tmpdir_option(data), f"--socket={socket}", f"--pid-file={socket}.pid"]
    with log.open("ab") as output:
        subprocess.run(
            ["setsid", "--fork", *enter, "/usr/bin/eatmydata", "/usr/sbin/mariadbd", *MARIADB_OPTIONS, *files],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            timeout=COMMAND_TIMEOUT_S,
            check=True,
        )


def wait_for_mariadb(data: Path, socket: Path, log: Path) -> None:
    """Wait until MariaDB accepts queries; on timeout raise OutsideFailed, which names the log file."""
    for _ in poll(START_TIMEOUT_S, 0.05):
        if socket.exists():
            try:
                run_sql(socket, "select 1")
            except OutsideFailed:
                pass
            else:
                return
    raise OutsideFailed(
        Text(f"MariaDB did not start within {START_TIMEOUT_S:.0f} s", f"MariaDB 在 {START_TIMEOUT_S:.0f} 秒内没有启动"),
        code="lab-database-start-timeout",
        where=str(data),
        fix=Text(f"see {log}", f"请查看 {log}"),
    )


def run_sql(socket: Path, statements: str) -> str:
    """Run SQL and return tab-separated rows; the SQL goes through stdin so that it never shows in a command line."""
    return run_command("mariadb", "--no-defaults", "-u", "root", "-S", socket, "-N", "-B", stdin=statements)


def clone_template(template: Path, site: LabSite) -> None:
    """Copy the pre-migrated template databases to a site that has none yet; an incomplete earlier copy is discarded."""
    if site.data.exists():
        return
    draft = site.data.with_suffix(".new")
    run_command("rm", "-rf", draft)
    run_command("cp", "-a", "--reflink=auto", template / "db", draft, seconds=120)
    draft.rename(site.data)
