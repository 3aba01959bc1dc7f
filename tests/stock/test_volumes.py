"""A PostgreSQL host that boots from a Ceph volume, and whose data volume is grown and then replaced."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from playbooks.controller.deployed_cloud import open_cloud
from tests.lab.command import CommandResult
from tests.stock.conftest import STOCK, TOWN, StockSite

pytestmark = STOCK

LIMIT = 2 * 3600.0
"""Three emulated guests boot and install packages on a few cores."""
DETACH_SECONDS = 600
DATA, ARCHIVE = "/var/lib/postgresql", "/var/tmp/records.tar"
HOST = "records-pier-1"
VOLUME_GB, GROWN_GB = 2, 3


def describe_town(town: Path) -> dict[str, Any]:
    """Return the town with a database in place of its applications, at a site that boots from volumes."""
    data: dict[str, Any] = yaml.safe_load(town.read_text(encoding="utf-8"))
    data["sites"]["pier"]["boot_from_volume"] = True
    del data["departments"]["port-office"]["applications"], data["templates"], data["images"]["halt"]
    host = data["services"]["packages"]
    data["services"] |= {
        "quorum": host | {"kind": "etcd"},
        "records": host | {"kind": "postgresql", "volume_gb": VOLUME_GB},
    }
    return data


@pytest.fixture(scope="module")
def bundled_topology(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("bundled") / TOWN.name
    path.write_text(yaml.safe_dump(describe_town(TOWN)), encoding="utf-8")
    return path


def read_host(cloud: Any) -> tuple[Any, Any, Any]:
    (server,) = cloud.compute.servers(all_projects=True, name=HOST)
    volumes = (cloud.block_storage.get_volume(one["id"]) for one in server.attached_volumes)
    root, volume = sorted(volumes, key=lambda one: not one.is_bootable)
    return server, root, volume


def list_volumes(cloud: Any) -> set[str]:
    return {volume.id for volume in cloud.block_storage.volumes(all_projects=True)}


@pytest.mark.timeout(4 * 3600, func_only=True)
def test_database_boots_from_a_volume_and_outlives_its_data_volume(
    stock: StockSite, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One hypervisor in one city allows no standby and no backups, so the test itself carries the data over."""
    town, before = stock.write_town(tmp_path), stock.census()
    data = describe_town(town)

    def run(command: str, *words: str, expect: int = 0) -> CommandResult:
        town.write_text(yaml.safe_dump(data), encoding="utf-8")
        ended = stock.govcloud.run(command, town, *words, expect=expect, limit=LIMIT)
        print(f"{command} {' '.join(words)}: {ended.seconds / 60:.1f} min")
        return ended

    def deploy() -> None:
        assert {row["verdict"] for row in run("deploy", "--yes", "--json").document["verify"]["rows"]} == {"pass"}

    def run_on_host(script: str) -> str:
        with monkeypatch.context() as patch:
            for name, value in stock.govcloud.environ.items():
                patch.setenv(name, value)
            with open_cloud(town, print) as deployed:
                return deployed.hosts.run(HOST, ("sh", "-ec", script), DETACH_SECONDS)

    with stock.connect() as cloud:
        volumes_before = list_volumes(cloud)
        try:
            deploy()
            server, root, volume = read_host(cloud)
            assert not server.image
            assert (root.is_bootable, volume.size) == (True, VOLUME_GB)
            run("drift")

            # The deployment fails unless the host sees the new size.
            data["services"]["records"]["volume_gb"] = GROWN_GB
            deploy()
            assert (read_host(cloud)[2].id, read_host(cloud)[2].size) == (volume.id, GROWN_GB)

            run_on_host(
                f"systemctl stop patroni; tar -C {DATA} -cf {ARCHIVE} .; systemctl stop var-lib-postgresql.mount"
            )
            cloud.compute.delete_volume_attachment(server, volume)
            cloud.block_storage.wait_for_status(
                cloud.block_storage.get_volume(volume.id), "available", wait=DETACH_SECONDS
            )
            cloud.block_storage.delete_volume(volume)
            cloud.block_storage.wait_for_delete(volume, wait=DETACH_SECONDS)
            run("deploy", "--refresh", "--yes", expect=5)  # it mounts the new volume, but starts no empty database
            assert not run_on_host(f"mountpoint -q {DATA}; systemctl stop patroni; find {DATA} -name PG_VERSION")
            run_on_host(f"tar -C {DATA} -xf {ARCHIVE}; systemctl start patroni")
            deploy()
            same_server, same_root, replacement = read_host(cloud)
            assert (same_server.id, same_root.id, replacement.size) == (server.id, root.id, GROWN_GB)
            assert replacement.id != volume.id
        finally:
            run("destroy", "--yes")
        assert list_volumes(cloud) == volumes_before
    assert stock.census() == before
