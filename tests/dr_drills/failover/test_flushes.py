"""Failover decisions are flushed to disk. A test cannot cut the power, so these check the order of commands."""

import re
import subprocess
from pathlib import Path

from dr_drills.failover.actions.route import build_route_command
from dr_drills.failover.actions.servers import DROP_IN_DIRECTORY, START_SCRIPT, STOP_DROP_IN, STOP_SCRIPT
from dr_drills.failover.hosts.fences import FENCE_DIRECTORY, FENCE_SCRIPT, UNFENCE_SCRIPT
from topology.planning.cluster_state import ClusterSide

STUBS = """
record() { echo "$*" >>"$TRACE"; }
sync() { for path; do record sync "$(realpath -e "$path")"; done; }
mv() { record mv; command mv "$@"; }
rm() { record rm; command rm "$@"; }
systemctl() { record systemctl "$1"; [ "$1" != is-active ]; }
nft() { cat >/dev/null; }
ss() { :; }
runuser() { :; }
pgrep() { false; }
"""


def trace(root: Path, script: str, *arguments: str) -> list[str]:
    """Run a host's script with its files below `root`, and return its flushes, renames, removals and unit commands."""
    argv = [re.sub(r"/(etc|run|var)/", rf"{root}/\1/", text) for text in (STUBS + script, "sh", *arguments)]
    (log := root / "trace").write_text("")
    environment = {"PATH": "/usr/bin:/bin", "TRACE": str(log)}
    subprocess.run(["sh", "-c", *argv], input=b"", env=environment, cwd=root, timeout=60, check=True)
    return re.sub(r"\.\d+\n", ".PID\n", log.read_text().replace(str(root), "")).splitlines()


def test_fence_and_its_removal_are_flushed(tmp_path: Path) -> None:
    """The first fence creates the directory, so its parent is flushed too."""
    folder = Path(FENCE_DIRECTORY)

    fenced = trace(tmp_path, FENCE_SCRIPT, FENCE_DIRECTORY, "west", "rules", "filter")

    assert fenced == [f"sync {folder}.PID", "mv", f"sync {folder}", f"sync {folder.parent}"]
    assert trace(tmp_path, UNFENCE_SCRIPT, FENCE_DIRECTORY, "west") == ["rm", f"sync {folder}"]


def test_route_is_flushed_before_and_after_its_rename(tmp_path: Path) -> None:
    """A power cut leaves neither an empty route nor the previous one."""
    (tmp_path / "etc/govcloud").mkdir(parents=True)

    assert write_route(tmp_path, ClusterSide.DR, alone=False) == [
        "sync /etc/govcloud/route.new",
        "mv",
        "rm",
        "sync /etc/govcloud",
    ]


def write_route(root: Path, side: ClusterSide, *, alone: bool) -> list[str]:
    _, _, script, _, *arguments = build_route_command("records", side, alone=alone)
    return trace(root, script, *arguments)


def test_common_route_replaces_the_route_of_one_service(tmp_path: Path) -> None:
    """A failback must undo the route that a forced failover wrote."""
    (folder := tmp_path / "etc/govcloud").mkdir(parents=True)

    write_route(tmp_path, ClusterSide.DR, alone=True)
    assert {file.name: file.read_text() for file in folder.iterdir()} == {"route-records": "dr\n"}
    write_route(tmp_path, ClusterSide.CITY, alone=False)
    assert {file.name: file.read_text() for file in folder.iterdir()} == {"route": "city\n"}


def test_stop_file_and_its_removal_are_flushed(tmp_path: Path) -> None:
    """Patroni stays stopped, or enabled, after a power cut."""
    units = Path(DROP_IN_DIRECTORY).parent
    (tmp_path / units.relative_to("/") / "multi-user.target.wants").mkdir(parents=True)

    stopped, started = trace(tmp_path, STOP_SCRIPT), trace(tmp_path, START_SCRIPT)

    flushes = {f"sync {path}" for path in (STOP_DROP_IN, DROP_IN_DIRECTORY, units)}
    assert flushes <= set(stopped[: stopped.index("systemctl disable")])
    assert f"sync {DROP_IN_DIRECTORY}" in started[started.index("rm") :]
    assert f"sync {units}/multi-user.target.wants" in started[started.index("systemctl enable") :]
