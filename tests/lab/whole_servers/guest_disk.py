"""Builds the estate's guest disk: GRUB, Debian's cloud kernel, BusyBox, and the programs in the folder `guest`."""

import os
from pathlib import Path

from lab.commands import run_command
from lab.layout import DEFAULT_CACHE
from lab.openstack.install import VIRTUAL_MACHINE_PACKAGES, install_packages
from lab.stock.layers import cache_key, ensure_cached

PROGRAMS = Path(__file__).with_name("guest")
BUILD_TIMEOUT_S = 600.0
# The packages are only unpacked, which takes seconds. Installing them would take minutes.
BUILD_SCRIPT = r"""
set -euo pipefail
cd "$1"
mkdir work
cd work
kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ {print $2; exit}')
apt-get download -qq "$kernel" busybox-static grub-pc-bin grub-common
for package in *.deb; do dpkg-deb -x "$package" debian; done

mkdir -p ram/{bin,data,dev,modules,proc,sys,system,tmp,www/cgi-bin} root/{boot/grub,data} empty
install "$2/init" ram
install debian/bin/busybox "$2/database" "$2/configure-address" ram/bin
install "$2/overwrite" ram/www/cgi-bin
for name in append ledger ready; do ln -s /bin/database ram/www/cgi-bin/$name; done
number=10
for name in virtio_ring virtio virtio_pci_{legacy,modern}_dev virtio_{pci,blk,console} {,net_}failover virtio_net button evdev; do
    cp "$(find debian/lib/modules -name $name.ko)" ram/modules/$((number++))-$name.ko
done
touch {empty,root,root/data}/ledger
mkfs.ext4 -q -b 4096 -E lazy_itable_init=0 -d empty ram/empty.ext4 16M
gzip ram/empty.ext4
(cd ram && find . | bin/busybox cpio -o -H newc) >root/boot/initrd

cp debian/boot/vmlinuz-* root/boot/vmlinuz
cat >root/boot/grub/grub.cfg <<END
linux /boot/vmlinuz console=ttyS0,115200 quiet mitigations=off norandmaps cryptomgr.notests
initrd /boot/initrd
boot
END
grub=debian/usr/lib/grub/i386-pc
debian/usr/bin/grub-mkimage -d $grub -O i386-pc -p '(hd0,msdos1)/boot/grub' -o core.img biosdisk part_msdos ext2 linux normal
truncate -s 48M disk.raw
echo 'start=2048, type=83, bootable' | sfdisk -q disk.raw
mkfs.ext4 -q -b 4096 -d root -E offset=1048576,lazy_itable_init=0 disk.raw 47M
dd if=$grub/boot.img of=disk.raw bs=440 count=1 conv=notrunc status=none
dd if=core.img of=disk.raw bs=512 seek=1 conv=notrunc status=none
mv disk.raw ..
rm -r "$1/work"
"""


def ensure_guest_disk() -> Path:
    """Return the raw disk from the lab's cache, building it if needed. Also install what the lab needs to boot it."""
    install_packages(VIRTUAL_MACHINE_PACKAGES)
    key = cache_key(BUILD_SCRIPT, *(file.read_text() for file in sorted(PROGRAMS.iterdir())))
    folder = Path(os.environ.get("GOVCLOUD_CACHE") or DEFAULT_CACHE) / f"estate-guest-{key}"

    def build(draft: Path) -> None:
        run_command("bash", "-c", BUILD_SCRIPT, "disk", draft, PROGRAMS, seconds=BUILD_TIMEOUT_S)

    return ensure_cached(folder, build) / "disk.raw"
