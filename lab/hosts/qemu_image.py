"""Turns a fresh Debian root filesystem with a kernel into the boot disk of a virtual machine.

To save time, the guest has no processor mitigations or address randomisation, and does not rebuild its initial RAM
disk. Quiescing it needs the image property `hw_qemu_guest_agent` and an agent in the guest.
"""

from __future__ import annotations

from pathlib import Path

from lab.commands import run_command

DISK_NAME = "disk.raw"
BUILD_TIMEOUT_S = 900.0
UUID = "5d0c1f64-3b1e-4a52-9a4e-0c8a6a3f7b10"
FILES = {
    "etc/fstab": f"UUID={UUID} / ext4 rw,discard,errors=remount-ro,commit=3600 0 1\n",
    "etc/machine-id": "",
    "etc/hostname": "debian\n",
    "etc/hosts": "127.0.0.1 localhost\n",
    "etc/apt/sources.list": "",
    "etc/default/locale": "LANG=C.UTF-8\n",
    # A real server finishes a deployment within about the 30 s for which Linux delays writes. An emulated one takes
    # minutes, so it must delay them longer to lose as much in a power cut.
    "etc/sysctl.d/10-lab.conf": "vm.dirty_writeback_centisecs = 0\n",
    # An emulated guest needs minutes to rebuild it, which the installation of xfsprogs would trigger.
    "etc/initramfs-tools/update-initramfs.conf": "update_initramfs=no\n",
    # With random addresses, QEMU translates the code of each new process again, which takes four times as long.
    "boot/grub/grub.cfg": f"""search --no-floppy --fs-uuid --set root {UUID}
linux /vmlinuz root=UUID={UUID} ro console=ttyS0,115200 mitigations=off norandmaps
initrd /initrd.img
boot
""",
}
WRITE_DISK_SCRIPT = f"""
chroot root grub-mkimage -O i386-pc -p '(hd0,msdos1)/boot/grub' -o /boot/grub/core.img \\
    biosdisk part_msdos ext2 linux normal search search_fs_uuid
truncate -s 2G {DISK_NAME}
echo 'start=2048, type=83, bootable' | sfdisk -q {DISK_NAME}
mkfs.ext4 -q -U {UUID} -d root -E offset=1048576 {DISK_NAME} 2047M
# grub-install would do the same, but it needs a mounted device.
dd if=root/usr/lib/grub/i386-pc/boot.img of={DISK_NAME} bs=440 count=1 conv=notrunc status=none
dd if=root/boot/grub/core.img of={DISK_NAME} bs=512 seek=1 conv=notrunc status=none
rm -r --one-file-system root
"""
# mmdebstrap's settings must not stay in the image, because they keep dpkg from flushing its files.
BUILD_DISK_SCRIPT = f"""
set -e
cd "$1"
rm -f root/etc/ssh/ssh_host_* root/etc/apt/sources.list.d/* root/etc/*/*.d/99mmdebstrap root/var/lib/dbus/machine-id
ln -sf ../run/systemd/resolve/stub-resolv.conf root/etc/resolv.conf
chroot root systemctl -q enable systemd-networkd
{WRITE_DISK_SCRIPT}"""


def build_boot_disk(folder: Path) -> None:
    """Replace the directory `root` in the folder with a disk image."""
    for name, text in FILES.items():
        path = folder / "root" / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
    run_command("bash", "-c", BUILD_DISK_SCRIPT, "disk", folder, seconds=BUILD_TIMEOUT_S)
