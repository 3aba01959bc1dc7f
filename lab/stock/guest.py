"""Builds a typical cloud guest image with a kernel, a boot loader, cloud-init and SSH."""

from pathlib import Path

from lab.commands import run_command
from lab.hosts.base import ISOLATED_BUILD_PREFIX, bootstrap_rootfs
from lab.hosts.image_setup import MASKED_GENERATORS
from lab.hosts.qemu_image import DISK_NAME, UUID, WRITE_DISK_SCRIPT
from lab.stock.layers import BUILD_TIMEOUT_S as LONGEST_S
from lab.stock.layers import cache_key, ensure_cached, ensure_installed_layer, install_tools, load_recipe
from lab.stock.layout import StockPaths

BUILD_TIMEOUT_S = 900.0
# The usual modules in three stages instead of four: each stage starts Python, which takes 30 s in an emulated guest.
# Host keys are printed to the console as soon as they are generated.
CLOUD_INIT = """datasource_list: [ConfigDrive, OpenStack, None]
ssh_genkeytypes: [ed25519, ecdsa]
cloud_init_modules:
  [bootcmd, write-files, growpart, resizefs, set_hostname, update_etc_hosts, users-groups, ssh, keys-to-console]
cloud_config_modules: []
cloud_final_modules: [set-passwords, timezone, runcmd, scripts-user, final-message]
"""
FILES = {
    "etc/fstab": f"UUID={UUID} / ext4 defaults,discard 0 0\n",
    "etc/machine-id": "",
    "etc/hostname": "debian\n",
    "etc/hosts": "127.0.0.1 localhost\n",
    "etc/resolv.conf": "",
    "etc/apt/sources.list": "",
    "etc/ca-certificates.conf": "",
    "etc/cloud/cloud.cfg.d/90-image.cfg": CLOUD_INIT,
    # The guest needs no nested virtualization and no input devices.
    "etc/modprobe.d/guest.conf": "".join(
        f"blacklist {name}\n" for name in ("kvm_amd", "psmouse", "evdev", "pcspkr", "i2c_piix4")
    ),
    "boot/grub/grub.cfg": f"""search --no-floppy --fs-uuid --set root {UUID}
linux /vmlinuz root=UUID={UUID} rw console=ttyS0,115200 net.ifnames=0 mitigations=off
initrd /initrd.img
boot
""",
}
MASKED_UNITS = (
    "cloud-config.service",
    "dev-hugepages.mount",
    "dev-mqueue.mount",
    "e2scrub_reap.service",
    "getty-static.service",
    "proc-sys-fs-binfmt_misc.automount",
    "sys-fs-fuse-connections.mount",
    "sys-kernel-config.mount",
    "sys-kernel-debug.mount",
    "sys-kernel-tracing.mount",
    "systemd-binfmt.service",
    "systemd-pstore.service",
)
# Runs in the site's root filesystem, which has the tools. The image's build directory is mounted at /mnt.
BUILD_DISK_SCRIPT = f"""
set -e
cd /mnt
chroot root update-ca-certificates --fresh >/dev/null
chroot root systemctl -q enable systemd-networkd ssh serial-getty@ttyS0
chroot root systemctl -q mask {" ".join(MASKED_UNITS)}
mkdir -p root/etc/systemd/system-generators
for name in {" ".join(MASKED_GENERATORS)}; do ln -s /dev/null "root/etc/systemd/system-generators/$name"; done
kernel=$(ls root/lib/modules)
# cloud-init looks for a config drive before udev has loaded any driver.
modules=ata_piix,sr_mod,virtio_pci,virtio_blk,ext4
chroot root mktirfs -m no --include-modules=$modules -o "/boot/initrd.img-$kernel" "$kernel"
ln -sf "boot/initrd.img-$kernel" root/initrd.img
{WRITE_DISK_SCRIPT}
qemu-img convert -c -O qcow2 {DISK_NAME} disk.qcow2
rm {DISK_NAME}
"""


def ensure_guest_image(paths: StockPaths) -> Path:
    """Return the path of the guest's qcow2 image, building it if it is not cached."""
    wanted = load_recipe("guest.yaml")
    system = cache_key(wanted.model_dump_json())

    def install(draft: Path) -> None:
        install_tools(paths)
        bootstrap_rootfs(wanted, draft / "root", LONGEST_S)

    def build(draft: Path) -> None:
        packages = ensure_cached(paths.cache / f"guest-system-{system}", install)
        run_command("cp", "--archive", packages / "root", draft, seconds=BUILD_TIMEOUT_S)
        for name, text in FILES.items():
            path = draft / "root" / name
            path.parent.mkdir(exist_ok=True)
            path.write_text(text)
        for left in (*(draft / "root").glob("etc/ssh/ssh_host_*"), *(draft / "root").glob("etc/apt/sources.list.d/*")):
            left.unlink()
        tools = ensure_installed_layer(paths) / "root"
        enter = 'mount --bind "$1" "$2/mnt" && exec chroot "$2" bash -c "$3"'
        run_command(
            *ISOLATED_BUILD_PREFIX,
            "bash",
            "-c",
            enter,
            "disk",
            draft,
            tools,
            BUILD_DISK_SCRIPT,
            seconds=BUILD_TIMEOUT_S,
        )

    return (
        ensure_cached(paths.cache / f"guest-{cache_key(system, *FILES.values(), BUILD_DISK_SCRIPT)}", build)
        / "disk.qcow2"
    )
