"""Boot diagnosis from the console output of Debian 12 guests."""

import pytest

from inventories.boot import diagnose_boot

INIT = "cloud-init[151]: Cloud-init v. 22.4.2 running 'init-local' at Mon, 21 Dec 2026 19:45:49 +0000. Up 81.93 seconds.\r\n"
NO_LEASE = (
    "cloud-init[151]: util.py[WARNING]: Getting data from "
    "<class 'cloudinit.sources.DataSourceOpenStack.DataSourceOpenStackLocal'> failed\r\n"
)
TABLE = """ci-info: +++++++++++++++++++++++++++++++++++Net device info++++++++++++++++++++++++++++++++++++\r
ci-info: | Device |  Up  |          Address           |    Mask   | Scope |     Hw-Address    |\r
ci-info: |  eth0  | True | {address} |     .     |  link | 52:54:00:12:34:56 |\r
ci-info: |   lo   | True |         127.0.0.1          | 255.0.0.0 |  host |         .         |\r
"""
CONSOLES = {
    "silent": ("", "\r\n"),
    "no-root": ("[  232.280823] Kernel panic - not syncing: Attempted to kill init! exitcode=0x00000100\r\n",),
    "no-address": (
        INIT + NO_LEASE,
        INIT
        + NO_LEASE
        + TABLE.format(address="fe80::5054:ff:fe12:3456/64")
        + "url_helper.py[ERROR]: Timed out, no response from urls: ['http://169.254.169.254/openstack']\r\n",
    ),
    "no-metadata": (
        INIT
        + "url_helper.py[ERROR]: Timed out, no response from urls: ['http://169.254.169.254/openstack']\r\n"
        + "util.py[WARNING]: No active metadata service found\r\n",
    ),
    "restarted": (INIT + "cloud-init[402]: Cloud-init v. 22.4.2 finished at Mon, 21 Dec 2026 19:46:02 +0000.\r\n",),
    "no-cloud-init": (
        "[\x1b[0;32m  OK  \x1b[0m] Reached target \x1b[0;1;39mbasic.target\x1b[0m - Basic System.\r\r\n",
        "\r\nDebian GNU/Linux 12 debian ttyS0\r\n\r\ndebian login: ",
    ),
    "slow": (
        "[\x1b[0;32m  OK  \x1b[0m] Stopped \x1b[0;1;39msystemd-networkd.service\x1b[0m - Network Configuration.\r\n",
        INIT + NO_LEASE + TABLE.format(address="       10.66.198.132       "),
    ),
}


@pytest.mark.parametrize(("where", "console"), [(where, text) for where, texts in CONSOLES.items() for text in texts])
def test_diagnosis_finds_where_the_boot_stopped(where: str, console: str) -> None:
    """A late DHCP lease means that DHCP did not fail."""
    assert diagnose_boot(console).id == where
