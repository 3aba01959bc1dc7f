"""A small NTP server that serves this machine's clock, optionally shifted."""

import socket
import struct
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from threading import Event, Thread

NTP_EPOCH_OFFSET_S = 2_208_988_800
MODE_SERVER, POLL, PRECISION = 4, 6, -18


@contextmanager
def serve_time(address: str, port: int = 0, *, ahead: float = 0.0, stratum: int = 2, leap: int = 0) -> Iterator[int]:
    """Answer NTP requests at an address with a time that is `ahead` seconds ahead, and yield the port."""
    stop = Event()

    def read_clock(age: float = 0.0) -> int:
        return int((time.time() + ahead - age + NTP_EPOCH_OFFSET_S) * 2**32) % 2**64

    def answer() -> None:
        while not stop.is_set():
            with suppress(OSError):
                request, client = listener.recvfrom(512)
                now, flags = read_clock(), leap << 6 | request[0] & 0x38 | MODE_SERVER
                head = struct.pack("!BBbbII4s", flags, stratum, POLL, PRECISION, 0, 64, bytes([127, 127, 1, 1]))
                listener.sendto(head + struct.pack("!Q8sQQ", read_clock(1), request[40:48], now, read_clock()), client)

    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as listener:
        listener.bind((address, port))
        listener.settimeout(0.05)
        thread = Thread(target=answer, daemon=True)
        thread.start()
        try:
            yield listener.getsockname()[1]
        finally:
            stop.set()
            thread.join()
