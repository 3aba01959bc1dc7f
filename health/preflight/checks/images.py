"""The preflight check of server images: each must be a bootable local file or a Glance image open to all projects."""

from collections.abc import Iterator

from govcloud.text import Text
from health.preflight.check import PreflightCheck, PreflightFinding, failed, noted
from health.preflight.facts import GlanceImage, ImageFile, SiteFacts, require_fact
from health.preflight.requirements import SiteRequirements
from stacks.names import CONFIG_DRIVE_PROPERTIES, is_uuid
from topology.model import Image
from topology.model.releases import MACHINES

FAKE_HYPERVISOR = "fake"
"""The type of Nova's fake hypervisor, which the local test lab uses.

This hypervisor boots no disks, so a recipe (a YAML list of packages) can stand in for an image.
"""
SHARED_VISIBILITIES = frozenset({"public", "community"})
BOOTABLE_DISK = Text(
    "a bootable disk, such as Debian's genericcloud image", "可启动的磁盘，例如 Debian 的 genericcloud 镜像"
)


def _check_images(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    for name, image in needs.images.items():
        if stored := needs.declared.images.get(name):
            yield from _check_glance_image(needs, name, stored, require_fact(facts.images))
        elif name in facts.files:
            yield from _check_image_file(needs, name, image, facts)


def _check_glance_image(
    needs: SiteRequirements, name: str, name_or_id: str, images: tuple[GlanceImage, ...]
) -> Iterator[PreflightFinding]:
    """Check that a Glance image exists, is active, is visible to all projects and fits the flavors that use it."""
    key = f"{needs.key}.images.{name}"
    matches = [image for image in images if name_or_id in {image.id, image.name}]
    if not matches:
        observed = Text(f"Glance has no image {name_or_id}", f"Glance 中没有镜像 {name_or_id}")
        needed = Text("an image to create servers from", "可用于创建服务器的镜像")
        yield failed(
            observed,
            needed,
            Text(f"upload the image as {name_or_id}", f"请上传并命名为 {name_or_id}"),
            Text(f"set {key} to the name or id of an existing image", f"将 {key} 设为已有镜像的名称或 ID"),
        )
        return
    allowed = SHARED_VISIBILITIES if is_uuid(name_or_id) else frozenset({"public"})
    image = next((image for image in matches if image.visibility in allowed), matches[0])
    if image.visibility not in allowed:
        command = f"openstack image set --public {image.id}"
        yield failed(
            Text(f"the image {name_or_id} is {image.visibility}", f"镜像 {name_or_id} 的可见性为 {image.visibility}"),
            Text(
                "a public image, because each department has its own project", "public：各部门在自己的项目中创建服务器"
            ),
            Text(command, command),
        )
    if image.status != "active":
        observed = Text(f"the image {name_or_id} is {image.status}", f"镜像 {name_or_id} 的状态为 {image.status}")
        yield failed(
            observed,
            Text("an active image", "状态为 active 的镜像"),
            Text("activate the image in Glance, or upload it again", "请激活或重新上传"),
        )
    yield from _check_architecture(name, needs.images[name], image)
    yield from _check_flavor_sizes(needs, name, image.min_disk_gb, image.min_ram_mb)
    yield from _check_config_drive(needs.images[name], image)


def _check_config_drive(declared: Image, image: GlanceImage) -> Iterator[PreflightFinding]:
    """Yield only a note, because no API tells a site's default machine type or an image's kernel."""
    if declared.architecture == "amd64" and image.cdrom_bus in {"", "sata"}:
        options = " ".join(f"--property {key}={value}" for key, value in CONFIG_DRIVE_PROPERTIES.items())
        command = f"openstack image set {options} {image.id}"
        observed = Text(
            f"on q35 machines, {image.name} gets its config drive by SATA; Debian's cloud kernel cannot read that, "
            "so the servers of a test failover would get no address",
            f"在 q35 机型上，{image.name} 的配置驱动器经 SATA 连接；Debian 云内核无法读取，测试服务器将得不到地址",
        )
        yield noted(observed, Text(command, command))


def _check_architecture(name: str, declared: Image, image: GlanceImage) -> Iterator[PreflightFinding]:
    wanted = declared.architecture
    if image.machine.lower() not in {"", wanted, MACHINES[wanted]}:
        yield failed(
            Text(f"the image {image.name} is for {image.machine}", f"镜像 {image.name} 用于 {image.machine}"),
            Text(f"an image for {wanted}, like the bundle's packages", f"{wanted} 镜像，与软件包目录一致"),
            fix=Text(
                f"name an image for {wanted}, or correct images.{name}.architecture",
                f"请改用 {wanted} 镜像，或修正 images.{name}.architecture",
            ),
        )


def _check_image_file(needs: SiteRequirements, name: str, image: Image, facts: SiteFacts) -> Iterator[PreflightFinding]:
    """Check that a local image file is a bootable disk in the declared format and fits the flavors that use it."""
    file, key = facts.files[name], f"images.{name}"
    if file.kind == "recipe" and require_fact(facts.hypervisors) == frozenset({FAKE_HYPERVISOR}):
        return
    observed = _describe_file(image, file)
    if file.kind == "qcow2" and image.disk_format == "raw":
        needed = Text("a disk_format that matches the file", "与文件一致的格式")
        yield failed(observed, needed, fix=Text(f"{key}.disk_format: qcow2", f"{key}.disk_format: qcow2"))
    elif file.kind == "disk" and image.disk_format == "qcow2":
        needed = Text("a disk_format that matches the file", "与文件一致的格式")
        yield failed(observed, needed, fix=Text(f"{key}.disk_format: raw", f"{key}.disk_format: raw"))
    elif file.kind not in {"qcow2", "disk"}:
        file_example, given = f"{key}: {{file: images/NAME.qcow2, disk_format: qcow2}}", f"{needs.key}.images"
        fix = Text(
            f"{file_example}; or {given}: {{{name}: GLANCE_IMAGE}}",
            f"{file_example}；或 {given}: {{{name}: Glance 已有的镜像}}",
        )
        yield failed(observed, BOOTABLE_DISK, fix=fix)
    else:
        yield from _check_flavor_sizes(needs, name, file.disk_gb, 0)


def _describe_file(image: Image, file: ImageFile) -> Text:
    """Describe an image file's declared and actual format."""
    descriptions = {
        "qcow2": Text("a qcow2 disk", "qcow2 磁盘"),
        "disk": Text("a raw disk", "raw 磁盘"),
        "recipe": Text(
            "a package list for the local test lab, not a bootable disk",
            "仅供本机实验环境使用的软件包清单，不是可启动的磁盘",
        ),
        "missing": Text("missing", "缺失"),
        "other": Text("not a bootable disk", "不是可启动的磁盘"),
    }
    what = descriptions[file.kind]
    return Text(
        f"{image.file} (declared as {image.disk_format}) is {what.en}",
        f"{image.file}（声明为 {image.disk_format}）：{what.zh}",
    )


def _check_flavor_sizes(needs: SiteRequirements, image: str, disk_gb: int, ram_mb: int) -> Iterator[PreflightFinding]:
    """Yield a finding for each server set whose flavor is below the image's minimum disk or memory."""
    for server_set in needs.servers:
        if server_set.image == image and (
            server_set.flavor.disk_gb < disk_gb or server_set.flavor.ram_gb * 1024 < ram_mb
        ):
            size = f"{server_set.flavor.disk_gb} GB disk, {server_set.flavor.ram_gb} GiB RAM"
            yield failed(
                Text(f"the flavor of {server_set.name} has {size}", f"{server_set.name} 的规格为 {size}"),
                Text(
                    f"{disk_gb} GB of disk and {ram_mb} MiB of memory for {image}",
                    f"{image} 需要磁盘 {disk_gb} GB、内存 {ram_mb} MiB",
                ),
                fix=Text(f"use a larger flavor for {server_set.name}", f"为 {server_set.name} 使用更大的规格"),
            )


IMAGE_CHECKS = (
    PreflightCheck(
        "P08",
        Text("images", "镜像"),
        Text(
            "An image with cloud-init and SSH: public and active in Glance, or a file to upload.",
            "带 cloud-init 与 SSH 的镜像：在 Glance 中为 public 且 active，或提供可上传的文件。",
        ),
        _check_images,
        reads=("images", "hypervisors"),
        applies=lambda needs: bool(needs.images),
        quick=True,
    ),
)
