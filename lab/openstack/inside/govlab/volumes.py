"""Cinder backend on sparse files: no root helper, no LVM, no iSCSI."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from cinder import interface
from cinder.volume import configuration, driver
from oslo_config import cfg

from govlab import rooms

rooms.make_packages_importable()

from lab.hosts.disk_copies import copy_volume, unpack_image
from lab.hosts.lookup import list_machines

OPTIONS = [
    cfg.StrOpt("govlab_folder", help="the directory of the volume files"),
    cfg.StrOpt("govlab_site_folder", help="the directory of the site, which holds its hosts"),
    cfg.StrOpt("govlab_namespace", help="the site's network namespace; also the prefix of its hosts' cgroups"),
    cfg.IntOpt("govlab_capacity_gb", help="declared size of the pool in GiB"),
]
cfg.CONF.register_opts(OPTIONS, group=configuration.SHARED_CONF_GROUP)


@interface.volumedriver
class SparseFileDriver(driver.VolumeDriver):
    """A Cinder driver with one sparse file per volume or snapshot; usage counts provisioned, not written, bytes."""

    VERSION = "1"
    CI_WIKI_NAME = "none"

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.configuration.append_config_values(OPTIONS)

    def do_setup(self, context: Any) -> None:
        del context
        self._folder = Path(self.configuration.govlab_folder)
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)

    def check_for_setup_error(self) -> None:
        pass

    def _file(self, resource: Any) -> Path:
        return self._folder / resource.id

    def _resize_file(self, path: Path, gib: int) -> None:
        with path.open("ab") as file:
            file.truncate(gib << 30)

    def _update_volume_stats(self) -> None:
        total = self.configuration.govlab_capacity_gb
        provisioned = sum(f.stat().st_size for f in self._folder.iterdir()) >> 30
        self._stats = {
            "volume_backend_name": self.configuration.safe_get("volume_backend_name"),
            "vendor_name": "govlab",
            "driver_version": self.VERSION,
            "storage_protocol": "file",
            "total_capacity_gb": total,
            "free_capacity_gb": max(0, total - provisioned),
            "allocated_capacity_gb": provisioned,
            "reserved_percentage": 0,
            "multiattach": True,
        }

    def create_volume(self, volume: Any) -> None:
        self._resize_file(self._file(volume), volume.size)

    def delete_volume(self, volume: Any) -> None:
        self._file(volume).unlink(missing_ok=True)

    def create_snapshot(self, snapshot: Any) -> None:
        self._copy(snapshot.volume_id, snapshot, snapshot.volume_size)

    def delete_snapshot(self, snapshot: Any) -> None:
        self._file(snapshot).unlink(missing_ok=True)

    def create_volume_from_snapshot(self, volume: Any, snapshot: Any) -> None:
        self._copy(snapshot.id, volume, volume.size)

    def create_cloned_volume(self, volume: Any, src_vref: Any) -> None:
        self._copy(src_vref.id, volume, volume.size)

    def _copy(self, source_id: str, target: Any, gib: int) -> None:
        machines = list_machines(self.configuration.govlab_namespace, Path(self.configuration.govlab_site_folder))
        copy_volume(self._folder / source_id, self._file(target), machines)
        self._resize_file(self._file(target), gib)

    def extend_volume(self, volume: Any, new_size: int) -> None:
        self._resize_file(self._file(volume), new_size)

    def clone_image(
        self,
        context: Any,
        volume: Any,
        image_location: Any,
        image_meta: dict[str, Any],
        image_service: Any,
    ) -> tuple[dict[str, Any], bool]:
        """Write a Glance image directly into the volume's file, which needs no root helper."""
        del image_location
        unpack_image(image_service.download(context, image_meta["id"]), image_meta["disk_format"], self._file(volume))
        self._resize_file(self._file(volume), volume.size)
        return {}, True

    def copy_volume_to_image(self, context: Any, volume: Any, image_service: Any, image_meta: dict[str, Any]) -> None:
        with self._file(volume).open("rb") as file:
            image_service.update(context, image_meta["id"], {}, file)

    def ensure_export(self, context: Any, volume: Any) -> None:
        pass

    def create_export(self, context: Any, volume: Any, connector: Any) -> None:
        pass

    def remove_export(self, context: Any, volume: Any) -> None:
        pass

    def initialize_connection(self, volume: Any, connector: Any) -> dict[str, Any]:
        del connector
        return {"driver_volume_type": "local", "data": {"device_path": str(self._file(volume))}}

    def terminate_connection(self, volume: Any, connector: Any, **kwargs: Any) -> None:
        pass
