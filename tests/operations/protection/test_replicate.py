import random
from contextlib import suppress
from copy import deepcopy
from dataclasses import replace

import pytest

from govcloud.errors import GovcloudError
from operations.protection import rbd
from operations.protection.verify import verify_server
from stacks.recovery_points.catalogue import find_point, write_note
from stacks.recovery_points.description import REPLACED_BY
from stacks.recovery_points.fencing import LOCK_REASON
from tests.operations.protection.two_sites import BLOCK, Killed, TwoSites
from tests.stacks.recovery_points.fake_site import GIB, TENANT, refuse

pytestmark = pytest.mark.slow
QUIESCE = {"os_require_quiesce": "yes", "hw_firmware_type": "uefi"}


def read_error(sites: TwoSites) -> str:
    with pytest.raises(GovcloudError) as raised:
        sites.copy()
    return raised.value.code


def list_leftovers(sites: TwoSites) -> list:
    return sites.east.list_own("volumes", "snapshots", "images")


def list_volumes(sites: TwoSites) -> list[dict]:
    return [sites.east.rows["volumes"][one["volumeId"]] for one in sites.east.list_attached(sites.guest["id"])]


def test_later_points_send_only_changes_and_leave_the_source_as_it_was(sites: TwoSites) -> None:
    sites.protect()
    for disk in sites.locate_disks():
        disk.write_bytes(sites.random.randbytes(GIB))
    before = deepcopy((sites.guest, list_volumes(sites)))

    first, second = sites.copy(), sites.copy()

    assert [point.manifest for point in sites.list_points()] == [first, second]
    assert sites.is_true(first)
    assert sites.is_true(second)
    assert sites.read_point(first) != sites.read_point(second)
    assert all(new.sent_bytes < old.sent_bytes / 2 for old, new in zip(first.disks, second.disks, strict=True))
    assert (sites.guest, list_volumes(sites)) == before
    assert list_leftovers(sites) == []


def test_oracle_notices_a_guest_that_writes_between_snapshots(sites: TwoSites) -> None:
    sites.protect()
    sites.writes_while.add("PAUSED")

    assert not sites.is_true(sites.copy())


def test_several_disks_without_consent_give_no_point_until_the_server_is_off(sites: TwoSites) -> None:
    sites.protect(consistency="crash")
    assert read_error(sites) == "server-needs-pause"
    assert (sites.list_points(), list_leftovers(sites)) == ([], [])

    sites.guest["status"] = "SHUTOFF"
    manifest = sites.copy()

    assert manifest.was_stopped
    assert sites.read_point(manifest) == sites.read_guest()


def test_pause_that_ends_early_gives_no_point(sites: TwoSites) -> None:
    sites.protect()
    advance = sites.east.before

    def resume_at_snapshot(method: str, path: str) -> None:
        sites.guest["status"] = "ACTIVE" if path == "/snapshots" else sites.guest["status"]
        advance(method, path)

    sites.east.before = resume_at_snapshot

    assert read_error(sites) == "server-not-at-rest"
    assert (sites.list_points(), list_leftovers(sites)) == ([], [])


def test_server_that_its_owner_paused_stays_paused(sites: TwoSites) -> None:
    sites.protect()
    sites.east.max_snapshots = 1
    assert read_error(sites) == "server-copy-quota-full"
    assert (sites.guest["status"], list_leftovers(sites)) == ("ACTIVE", [])

    sites.guest["status"], sites.east.max_snapshots = "PAUSED", 2

    assert sites.is_true(sites.copy())
    assert sites.guest["status"] == "PAUSED"


def test_root_disk_outside_cinder_is_copied_with_its_boot_properties(sites: TwoSites) -> None:
    sites.protect(volumes=1, has_image=True)
    sites.guest["image_properties"] = {"hw_firmware_type": "uefi", "os_hash_value": "0", "password": "secret"}

    manifest = sites.copy()

    assert sites.is_true(manifest)
    assert manifest.server.boot_properties == {"hw_firmware_type": "uefi"}
    assert list_leftovers(sites) == []


def test_point_is_quiesced_only_if_nova_had_to_freeze_the_guest(sites: TwoSites) -> None:
    sites.protect(consistency="quiesce")
    list_volumes(sites)[0]["volume_image_metadata"] = QUIESCE  # set after the boot, so Nova does not know it
    assert read_error(sites) == "server-cannot-quiesce"

    sites.guest["image_properties"] = QUIESCE
    manifest = sites.copy()

    assert (manifest.consistency, sites.is_true(manifest), list_leftovers(sites)) == ("quiesced", True, [])


@pytest.mark.parametrize("fault", ["encrypted", "shared", "ephemeral"])
def test_disk_whose_copy_would_be_useless_is_refused(sites: TwoSites, fault: str) -> None:
    sites.protect()
    data = list_volumes(sites)[1]
    data["encrypted"], sites.guest["flavor"]["ephemeral"] = fault == "encrypted", int(fault == "ephemeral")
    data["attachments"] += [{"server_id": "other", "volumeId": data["id"]}] * (fault == "shared")

    assert read_error(sites) == "server-disk-unsupported"


def test_server_of_another_project_is_never_copied(sites: TwoSites) -> None:
    sites.protect()
    foreign = sites.east.add_server(1, tenant_id="another")
    sites.guest["metadata"][REPLACED_BY] = foreign["id"]
    assert read_error(sites) == "server-not-found"

    sites.server = replace(sites.server, id=foreign["id"])
    assert read_error(sites) == "server-not-found"


def test_disks_may_be_grown_added_and_detached_between_points(sites: TwoSites) -> None:
    sites.protect(volumes=1, has_ceph=True)
    manifests = [sites.copy()]
    sites.east.resize(list_volumes(sites)[0]["id"], 2)
    sites.east.attach(added := sites.east.add_volume(1, project_id=TENANT)["id"], sites.guest["id"])
    manifests.append(sites.copy())
    sites.east.detach(added)
    manifests.append(sites.copy())

    assert [[len(disk) // GIB for disk in sites.read_point(one)] for one in manifests] == [[1], [2, 1], [2]]
    assert all(map(sites.is_true, manifests))
    sites.east.send("", "DELETE", f"/volumes/{added}")  # its owner could not, if a snapshot of ours were left


def test_snapshots_deleted_by_hand_cost_only_their_own_point(sites: TwoSites) -> None:
    sites.protect(has_ceph=True)
    first, second = sites.copy(), sites.copy()
    sites.remote.send("", "DELETE", f"/snapshots/{second.disks[1].snapshot}")
    sites.east.send("", "DELETE", f"/snapshots/{second.disks[0].source_snapshot}")
    assert find_point(sites.list_points()).manifest == first

    third = sites.copy()

    assert [bool(disk.digest) for disk in third.disks] == [True, False]
    assert sites.is_true(third)
    assert [point.manifest for point in sites.list_points()] == [first, third]
    assert len(sites.remote.rows["snapshots"]) == 4


def test_volume_outside_the_ceph_pool_is_scanned(sites: TwoSites, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object):
        error = refuse(404, "no such image")
        error.code = rbd.NOT_IN_POOL
        raise error
        yield

    sites.protect(volumes=1, has_ceph=True)
    sites.copy()
    monkeypatch.setattr(rbd, "read_diff", fail)

    assert sites.is_true(sites.copy())


def test_second_controller_and_returned_source_make_no_point(sites: TwoSites) -> None:
    sites.protect(volumes=1)
    sites.copy()
    with sites.fleet.use("remote", "health") as mover, mover.hold_lease("copy", sites.server.id):
        assert read_error(sites) == "server-copy-busy"

    write_note(sites.remote, sites.list_points()[0], "failed_over", "running")
    sites.guest.update({"status": "SHUTOFF", "locked": True, "locked_reason": LOCK_REASON})
    for port in sites.east.rows["ports"].values():
        port["admin_state_up"] = False

    assert read_error(sites) == "server-failed-over"
    assert len(sites.list_points()) == 1


def test_damage_is_found_withdraws_the_diffs_upon_it_and_is_repaired(sites: TwoSites) -> None:
    sites.protect(volumes=1, has_ceph=True)
    sites.copy()
    good = sites.copy()
    assert verify_server(sites.fleet, sites.server).manifest == good
    (warm,) = sites.remote.rows["volumes"]
    with sites.remote.locate(warm).open("r+b") as disk:
        disk.seek(GIB - BLOCK)
        disk.write(b"rot")
    assert not sites.is_true(sites.copy())

    with pytest.raises(GovcloudError) as raised:
        verify_server(sites.fleet, sites.server)

    assert raised.value.code == "recovery-point-damaged"
    assert find_point(sites.list_points()).manifest == good
    assert sites.is_true(repaired := sites.copy())
    assert verify_server(sites.fleet, sites.server).manifest == repaired
    assert all(sites.is_true(point.manifest) for point in sites.list_points())


@pytest.mark.parametrize("has_ceph", [False, True], ids=["scan", "rbd"])
@pytest.mark.parametrize("kills", [5, pytest.param(100, marks=[pytest.mark.extended, pytest.mark.timeout(1800)])])
def test_every_listed_point_is_true_wherever_the_copy_is_killed(
    sites: TwoSites, monkeypatch: pytest.MonkeyPatch, kills: int, *, has_ceph: bool
) -> None:
    sites.protect(has_ceph=has_ceph)
    chance, read_diff, newest, killed = random.Random(kills), rbd.read_diff, sites.copy().number, 0

    def cut_diff(*arguments: object):
        (diff,) = read_diff(*arguments)
        is_cut = chance.random() < 0.2
        yield diff[: chance.randrange(len(diff))] if is_cut else diff

    monkeypatch.setattr(rbd, "read_diff", cut_diff)
    while killed < kills:
        sites.requests_left = chance.randrange(90 if has_ceph else 130)
        killed += 1
        with suppress(Killed, GovcloudError):
            sites.copy()
            killed -= 1
        sites.requests_left = float("inf")
        points = sites.list_points()
        assert all(point.is_usable and sites.is_true(point.manifest) for point in points)
        assert points[-1].manifest.number >= newest
        newest = points[-1].manifest.number

    monkeypatch.setattr(rbd, "read_diff", read_diff)
    assert sites.is_true(sites.copy())
    assert (sites.guest["status"], bool(sites.diffs)) == ("ACTIVE", has_ceph)
    assert len(list_leftovers(sites)) == 2 * has_ceph
    assert len(sites.remote.rows["snapshots"]) == 2 * len(sites.list_points())
    print(f"{newest} points were made between {kills} kills")
