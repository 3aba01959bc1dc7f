"""TUN devices with segmentation offload: the kernel passes large packets and splits them only on leaving the host."""

import fcntl
import os
import struct

from lab.namespaces import call_in_namespace

TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x0001, 0x1000, 0x4000
CHECKSUMS, SEGMENTS = 0x01, 0x02 | 0x04 | 0x08
MAX_PACKET_BYTES = 70_000


def open_tun(namespace: str, device: str) -> int:
    """Create a TUN device in the namespace and return its file descriptor. Closing it removes the device."""

    def make() -> int:
        tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK | os.O_CLOEXEC)
        flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR
        fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", device.encode(), flags))
        return tun

    return call_in_namespace(namespace, make, seconds=10.0)


def set_segmentation_offload(tun: int, *, enabled: bool) -> None:
    """Enable or disable segmentation offload (packets of up to 64 KiB) on a TUN device.

    It must be disabled for emulated packet loss to affect individual packets.
    """
    fcntl.ioctl(tun, TUNSETOFFLOAD, CHECKSUMS | SEGMENTS if enabled else CHECKSUMS)
