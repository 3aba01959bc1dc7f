"""Tears a lab down. Resources are found by name, so this also works after all its processes were killed."""

import contextlib
import os
import signal
from pathlib import Path

from govcloud.polling import wait_until
from lab import check, clouds
from lab.commands import run_command
from lab.hosts import cgroups, disk_faults, disks
from lab.hosts.lookup import HOSTS_DIR
from lab.hosts.machine import LabMachine
from lab.layout import LabLayout
from lab.locks import file_lock
from lab.namespaces import NETNS, list_namespaces
from lab.network import remove_lab_interfaces
from lab.openstack.database import data_lock
from lab.processes import find_in_namespaces, find_lab_processes, kill_processes, lock_holder

SHUTDOWN_GRACE_S = 10.0
KILL_ROUNDS = 5


def tear_down_lab(cloud_name: str, layout: LabLayout, *, wipe: bool = True) -> None:
    """Remove the lab's processes, namespaces, interfaces, mounts and, with `wipe`, its files. Caches are kept.

    Without `wipe` the databases are shut down cleanly and a later `lab up` reuses them. Raises GateRefused while
    `lab up` is running for the same lab.
    """
    assert cloud_name == layout.cloud
    with file_lock(layout.run / "up.lock"):
        if not wipe:
            _stop_databases(layout)
        for folder in layout.sites.glob(f"*/{HOSTS_DIR}/*"):
            disk_faults.resume_disk(folder)  # a process that waits for a stalled disk cannot be killed
        _kill_all(layout)
        _remove_nspawn_state(layout)
        for namespace in list_namespaces(layout.name_prefix):
            run_command("ip", "netns", "delete", namespace)
        remove_lab_interfaces(layout.name_prefix)
        _unmount(layout)
        disks.detach_loop_devices_under(layout.root)
        for group in cgroups.list_with_prefix(layout.name_prefix):
            cgroups.remove(group)
        check.remove_check_leftovers(layout)
        run_command(
            "rm", "-rf", "--one-file-system", *(entry for entry in layout.run.glob("*") if entry.name != "up.lock")
        )
        if wipe:
            clouds.withdraw_entries(layout)
            run_command("rm", "-rf", "--one-file-system", layout.root, seconds=120)
        run_command("rm", "-rf", layout.run)


def _stop_databases(layout: LabLayout) -> None:
    """Send SIGTERM to every MariaDB and wait; one that outlasts the grace period is killed later with the rest."""
    pids = {pid for data in layout.sites.glob("*/db") if (pid := lock_holder(data_lock(data)))}
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
    wait_until(
        lambda: not any(lock_holder(data_lock(data)) for data in layout.sites.glob("*/db")), SHUTDOWN_GRACE_S, 0.05
    )


def _kill_all(layout: LabLayout) -> None:
    """Kill all processes in the lab's namespaces and cgroups, and lab daemons that use its directories."""
    for _ in range(KILL_ROUNDS):
        numbers = {(NETNS / name).stat().st_ino for name in list_namespaces(layout.name_prefix)}
        found = find_in_namespaces(numbers) | find_lab_processes((layout.root, layout.run))
        hosts = [group for group in cgroups.list_with_prefix(layout.name_prefix) if cgroups.is_populated(group)]
        if not found and not hosts:
            return
        kill_processes(found)
        for group in hosts:
            cgroups.kill(group)


def _remove_nspawn_state(layout: LabLayout) -> None:
    """Remove the state that systemd-nspawn keeps for each host outside the lab's directories."""
    for folder in layout.sites.glob(f"*/{HOSTS_DIR}/*"):
        LabMachine("", folder).remove_nspawn_state()


def _unmount(layout: LabLayout) -> None:
    """Unmount everything below the lab's directories, deepest first."""
    lines = Path("/proc/self/mounts").read_text().splitlines()
    points = [line.split()[1].encode().decode("unicode_escape") for line in lines]
    # The kernel lists real paths, and the lab's directories may be behind a symbolic link.
    below = [point for point in points if point.startswith((f"{layout.root.resolve()}/", f"{layout.run.resolve()}/"))]
    for point in sorted(below, reverse=True):
        run_command("umount", "-l", point)
