"""A private network for each of several sites, with links between them that have a latency and can be cut."""

import ctypes
import fcntl
import heapq
import multiprocessing
import os
import select
import socket
import struct
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import BinaryIO

import pytest

from lab.namespaces import CLONE_NEWNET
from lab.wan.tun import IFF_NO_PI, IFF_TUN, MAX_PACKET_BYTES, TUNSETIFF
from tests.playbooks.host.local_hosts import TIMEOUT_S, enter_private_network

OWN_NETWORK, TUN = Path("/proc/thread-self/ns/net"), Path("/dev/net/tun")


class SiteNetwork:
    """Each site has one address. `round_trips_ms` gives each link's latency, by the indexes of its two addresses."""

    def __init__(self, stack: ExitStack, addresses: Sequence[str], round_trips_ms: Mapping[tuple[int, int], float]):
        if not TUN.exists():
            pytest.skip("needs /dev/net/tun")
        self._addresses, self._round_trips_ms = list(addresses), round_trips_ms
        self._namespaces: list[BinaryIO] = []
        self._devices: list[BinaryIO] = []
        for address in addresses:
            with enter_private_network([address]):
                self._namespaces.append(stack.enter_context(OWN_NETWORK.open("rb")))
                self._devices.append(device := stack.enter_context(TUN.open("r+b", buffering=0)))
                fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wan", IFF_TUN | IFF_NO_PI))
                commands = f"link set wan up mtu 9000\nroute add default dev wan src {address}\n"
                subprocess.run(["/bin/ip", "-batch", "-"], input=commands, text=True, check=True, timeout=TIMEOUT_S)
        context = multiprocessing.get_context("fork")
        self.is_cut = context.RawArray("b", len(addresses))
        """A site is cut off while its entry is set. Its packets that are under way are lost too."""
        (forwarder := context.Process(target=self._forward, args=(os.getpid(),), daemon=True)).start()
        stack.callback(forwarder.join)
        stack.callback(forwarder.kill)

    @contextmanager
    def enter(self, index: int) -> Iterator[None]:
        """Run the block at a site. The sockets and processes that it creates stay there."""
        libc = ctypes.CDLL(None)
        with OWN_NETWORK.open("rb") as before:
            assert libc.setns(self._namespaces[index].fileno(), CLONE_NEWNET) == 0
            try:
                yield
            finally:
                assert libc.setns(before.fileno(), CLONE_NEWNET) == 0

    def _forward(self, parent: int) -> None:
        indexes = {socket.inet_aton(address): index for index, address in enumerate(self._addresses)}
        queue: list[tuple[float, int, int, int, bytes]] = []
        order = count()
        while os.getppid() == parent:
            wait_s = max(0.0, queue[0][0] - time.monotonic()) if queue else 1.0
            for device in select.select(self._devices, [], [], wait_s)[0]:
                packet, source = device.read(MAX_PACKET_BYTES), self._devices.index(device)
                if (target := indexes.get(packet[16:20], source)) != source:
                    delay_s = self._round_trips_ms[min(source, target), max(source, target)] / 2000
                    heapq.heappush(queue, (time.monotonic() + delay_s, next(order), source, target, packet))
            while queue and queue[0][0] <= time.monotonic():
                *_, source, target, packet = heapq.heappop(queue)
                if not (self.is_cut[source] or self.is_cut[target]):
                    with suppress(OSError):
                        self._devices[target].write(packet)
