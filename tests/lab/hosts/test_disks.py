"""The /dev/disk/by-id links of a host's volumes."""

from pathlib import Path

from lab.hosts.disks import write_by_id_links
from lab.hosts.spec import AttachedVolume

FIRST = AttachedVolume("aaaaaaaa-1111-2222-3333-444444444444", "/dev/vdb", "/volumes/a")
SECOND = AttachedVolume("bbbbbbbb-1111-2222-3333-444444444444", "/dev/vdc", "/volumes/b")


def test_links_match_the_attached_volumes(tmp_path: Path) -> None:
    """A detached volume's link is removed, and the others point to their devices."""
    write_by_id_links(tmp_path, [FIRST, SECOND])
    write_by_id_links(tmp_path, [SECOND])

    names = {link.name: str(link.readlink()) for link in (tmp_path / "by-id").iterdir()}
    assert names == {"virtio-bbbbbbbb-1111-2222-3": "../../vdc"}
