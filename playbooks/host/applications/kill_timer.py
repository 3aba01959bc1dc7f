"""A kernel timer that kills this process at a given time, even if the process is stopped, frozen or stuck."""

from __future__ import annotations

import ctypes
import os
import signal
import time

SIGEV_SIGNAL, TIMER_ABSTIME = 0, 1


def read_boot_clock() -> float:
    """Return the seconds since boot. Unlike the monotonic clock, this one also counts while the host is suspended."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class _SignalEvent(ctypes.Structure):
    """`struct sigevent`, which has at most 64 bytes."""

    _fields_ = (
        ("value", ctypes.c_void_p),
        ("signal", ctypes.c_int),
        ("notify", ctypes.c_int),
        ("padding", ctypes.c_char * 64),
    )


class KillTimer:
    """A POSIX timer that sends SIGKILL.

    systemd's watchdog counts from the last message that it received, so it cannot be set to a lease's exact end.
    """

    def __init__(self) -> None:
        self._libc = ctypes.CDLL(None, use_errno=True)
        self._timer = ctypes.c_void_p()
        event = _SignalEvent(None, signal.SIGKILL, SIGEV_SIGNAL)
        _check(self._libc.timer_create(time.CLOCK_BOOTTIME, ctypes.byref(event), ctypes.byref(self._timer)))

    def arm(self, moment: float) -> None:
        """Kill this process when the boot clock reaches `moment`, or at once if it already has."""
        self._set(max(moment, 1.0))

    def disarm(self) -> None:
        self._set(0.0)

    def _set(self, moment: float) -> None:
        interval_and_expiry = (ctypes.c_long * 4)(0, 0, int(moment), int(moment % 1 * 1e9))
        _check(self._libc.timer_settime(self._timer, TIMER_ABSTIME, interval_and_expiry, None))


def _check(result: int) -> None:
    if result:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
