"""Checks of server definitions: flavors, images and placement."""

from collections.abc import Iterator
from pathlib import PurePosixPath

from govcloud.text import Text
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule
from topology.model import Cloud, FlavorSize, Image


def _list_server_specs(cloud: Cloud) -> Iterator[tuple[Path, FlavorSize, str]]:
    """Yield the path, flavor and image name of each template and service."""
    for name, template in cloud.templates.items():
        yield ("templates", name), template.flavor, template.image
    for name, service in cloud.declared_services.items():
        yield ("services", name), service.flavor, service.image


def _list_specs_with_images(cloud: Cloud) -> Iterator[tuple[Path, FlavorSize, str, Image]]:
    for path, flavor, image in _list_server_specs(cloud):
        if image in cloud.images:
            yield path, flavor, image, cloud.images[image]


def _find_small_disks(cloud: Cloud) -> Iterator[Problem]:
    for path, flavor, name, image in _list_specs_with_images(cloud):
        if flavor.disk_gb < image.min_disk_gb:
            message = Text(
                f"{flavor.disk_gb} GiB of disk is less than image {name} needs ({image.min_disk_gb})",
                f"{flavor.disk_gb} GiB 磁盘小于镜像 {name} 的要求（{image.min_disk_gb}）",
            )
            yield Problem((*path, "flavor", "disk_gb"), message, _suggest_larger_flavor("disk_gb"))


def _find_low_memory(cloud: Cloud) -> Iterator[Problem]:
    for path, flavor, name, image in _list_specs_with_images(cloud):
        if flavor.ram_gb * 1024 < image.min_ram_mb:
            message = Text(
                f"{flavor.ram_gb} GiB of memory is less than image {name} needs ({image.min_ram_mb} MiB)",
                f"{flavor.ram_gb} GiB 内存小于镜像 {name} 的要求（{image.min_ram_mb} MiB）",
            )
            yield Problem((*path, "flavor", "ram_gb"), message, _suggest_larger_flavor("ram_gb"))


def _suggest_larger_flavor(key: str) -> Text:
    return Text(f"raise {key}, or use another image", f"请增大 {key}，或改用其他镜像")


def _find_external_image_paths(cloud: Cloud) -> Iterator[Problem]:
    for name, image in cloud.images.items():
        file = PurePosixPath(image.file or "")
        if file.is_absolute() or ".." in file.parts:
            message = Text(f"{image.file} is outside the topology's directory", f"{image.file} 位于拓扑目录之外")
            fix = Text(
                "put the image beside the topology, for example in images/", "请将镜像放在拓扑文件旁，例如 images/"
            )
            yield Problem(("images", name, "file"), message, fix)


def _find_mixed_architectures(cloud: Cloud) -> Iterator[Problem]:
    used, wanted = {service.image for service in cloud.services.values()}, cloud.architecture
    for name, image in cloud.images.items():
        if name in used and image.architecture != wanted:
            message = Text(
                f"{name} is for {image.architecture}, but other services run on {wanted}",
                f"{name} 用于 {image.architecture}，而其他服务运行在 {wanted} 上",
            )
            fix = Text(f"give all services an image for {wanted}", f"请让所有服务使用 {wanted} 镜像")
            yield Problem(("images", name), message, fix)


def _find_unplaced_services(cloud: Cloud) -> Iterator[Problem]:
    for name, service in cloud.declared_services.items():
        if not any(service.placement.values()):
            message = Text(f"service {name} has no server at any site", f"服务 {name} 在任何中心都没有服务器")
            fix = Text("write placement: {SITE: 1}", "请写 placement: {中心: 1}")
            yield Problem(("services", name, "placement"), message, fix)


SERVER_CHECKS = (
    TopologyCheck(
        ValidationRule(
            "T321",
            Text(
                "A flavor has at least the disk size that its image needs; Nova refuses it otherwise.",
                "Nova 拒绝磁盘小于镜像要求的规格。",
            ),
        ),
        _find_small_disks,
    ),
    TopologyCheck(
        ValidationRule(
            "T322",
            Text(
                "A flavor has at least the memory that its image needs; Nova refuses it otherwise.",
                "Nova 拒绝内存小于镜像要求的规格。",
            ),
        ),
        _find_low_memory,
    ),
    TopologyCheck(
        ValidationRule(
            "T323",
            Text(
                "An image file is inside the topology's directory, because every tenant can read it once uploaded.",
                "镜像文件会上传供所有租户读取，因此不能是本机的任意文件。",
            ),
        ),
        _find_external_image_paths,
    ),
    TopologyCheck(
        ValidationRule("T324", Text("A service has at least one server.", "服务须至少有一台服务器。")),
        _find_unplaced_services,
    ),
    TopologyCheck(
        ValidationRule(
            "T325",
            Text(
                "All services and managed applications have one processor architecture, because they share a bundle.",
                "所有服务和托管应用共用一个软件包目录，因此须使用同一种处理器架构。",
            ),
        ),
        _find_mixed_architectures,
    ),
)
