"""Starts and stops the stock (unmodified) OpenStack test site, reusing cached filesystem layers."""

import time
from collections.abc import Callable

from lab.commands import run_command
from lab.locks import file_lock
from lab.passwords import write_private
from lab.stock import layers, machine, network, settings
from lab.stock.cloud import await_ready
from lab.stock.layout import StockPaths

LOCK_TIMEOUT_S = 3600.0
ProgressCallback = Callable[[str], None]


def start_site(paths: StockPaths, listen: ProgressCallback) -> None:
    """Start an empty stock OpenStack site unless one is running, and wait until it is ready.

    Filesystem layers that are not cached are built first.
    """
    began = time.monotonic()

    def tell(what: str) -> None:
        listen(f"{time.monotonic() - began:5.0f} s  {what}")

    with file_lock(paths.run / "up.lock", seconds=LOCK_TIMEOUT_S):
        if not (paths.clouds_yaml.exists() and machine.find_init_pid()):
            layers.install_tools(paths)
            _remove_site(paths)
            network.create_network()
            above, below = layers.ensure_configured_layers(paths)
            tell("Debian is installed and configured")
            paths.root.mkdir(parents=True)
            write_private(paths.clouds_yaml, (above / "clouds.yaml").read_text())
            machine.boot([above / "upper", below], paths.root)
            tell("the container has booted")
            key = machine.run_in_container("ceph", "auth", "get-key", "client.reader")
            write_private(paths.ceph_config, settings.render_reader_config(key.strip()))
        await_ready(paths.clouds_yaml)
        tell("all services are ready")


def stop_site(paths: StockPaths) -> None:
    """Stop the site and delete its data. Cached layers are kept."""
    with file_lock(paths.run / "up.lock", seconds=LOCK_TIMEOUT_S):
        _remove_site(paths)
        run_command("rm", "-rf", paths.run)


def _remove_site(paths: StockPaths) -> None:
    machine.halt(0)
    network.remove_network()
    run_command("rm", "-rf", "--one-file-system", paths.root, seconds=120)
