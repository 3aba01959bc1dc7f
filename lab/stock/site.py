"""Starts and stops the stock site, reusing cached layers and an already running site."""

from __future__ import annotations

import time
from collections.abc import Callable

from lab.commands import run
from lab.locks import locked
from lab.passwords import write_private
from lab.stock import layers, machine, network
from lab.stock.cloud import await_ready
from lab.stock.place import StockPlace

LONGEST_S = 3600.0
Listen = Callable[[str], None]


def up(place: StockPlace, listen: Listen) -> None:
    """Start an empty site unless one is running, and wait until it is ready. Builds missing layers."""
    began = time.monotonic()

    def tell(what: str) -> None:
        listen(f"{time.monotonic() - began:5.0f} s  {what}")

    with locked(place.run / "up.lock", seconds=LONGEST_S):
        if not (place.clouds_yaml.exists() and machine.init()):
            layers.install_tools(place)
            _clear(place)
            network.lay()
            above, below = layers.configured(place)
            tell("Debian is installed and configured")
            place.root.mkdir(parents=True)
            write_private(place.clouds_yaml, (above / "clouds.yaml").read_text())
            machine.boot([above / "upper", below], place.root)
            tell("the container has booted")
        await_ready(place.clouds_yaml)
        tell("all services are ready")


def down(place: StockPlace) -> None:
    """Stop the site and delete its data. Cached layers are kept."""
    with locked(place.run / "up.lock", seconds=LONGEST_S):
        _clear(place)
        run("rm", "-rf", place.run)


def _clear(place: StockPlace) -> None:
    machine.halt(0)
    network.drop()
    run("rm", "-rf", "--one-file-system", place.root, seconds=120)
