"""The process that holds the cloud's lock and secrets for a plain `ansible-playbook` run, and ends with that run."""

import json
import os
import sys
from contextlib import ExitStack
from pathlib import Path

from commands.default_topology import DefaultTopology, choose_topology
from commands.registration import run_command
from govcloud.console import Console, choose_language
from govcloud.interrupts import install_signal_handlers


def hold_lock(console: Console, topology: str, link: Path, ansible_pid: int) -> None:
    """Prepare the run that stdin describes, point `link` to its files, and wait until Ansible releases the lock."""
    from inventories.process_dirs import own_process_dir, read_process_start_time
    from inventories.runtime import write_private
    from operations.plain_ansible import PlaybookRequest, prepare_playbook_run
    from playbooks.controller.deployed_cloud import open_cloud
    from playbooks.controller.find_bundle import find_bundle
    from playbooks.controller.plugin_processes import GUARDS_FILE, POLL_SECONDS, RELEASE_FILE, VARIABLES_FILE

    started, request = read_process_start_time(ansible_pid), PlaybookRequest(**json.load(sys.stdin))
    path = Path(topology or str(choose_topology(console, DefaultTopology.REQUIRED)))
    cloud = open_cloud(path, console.note, find_bundle, with_programs=True)
    with ExitStack() as locks:
        run = locks.enter_context(prepare_playbook_run(cloud, request))
        if request.is_check:
            locks.close()  # An audit must not delay a recovery.
        folder = own_process_dir(run.inventory.folder)
        refusals = {host: error.document(console.lang) for host, error in run.refusals.items()}
        write_private(folder / VARIABLES_FILE, json.dumps(run.variables))
        write_private(folder / GUARDS_FILE, json.dumps({"secrets": run.list_secrets(), "refusals": refusals}))
        locks.callback((folder / GUARDS_FILE).unlink)  # No task may start once the locks are being released.
        link.symlink_to(folder)
        while started and read_process_start_time(ansible_pid) == started and not run.stop.wait(POLL_SECONDS):
            if (folder / RELEASE_FILE).exists():
                run.record_completed(json.loads((folder / RELEASE_FILE).read_bytes()))
                break


def main(topology: str, link: str, ansible_pid: str) -> int:
    install_signal_handlers()
    console = Console(choose_language(os.environ), as_json=True)
    return run_command(console, lambda: hold_lock(console, topology, Path(link), int(ansible_pid)))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
