"""Reads what changed between two Cinder snapshots from Ceph, with the `rbd` program and a read-only key."""

import errno
import json
import os
import select
import subprocess
import tempfile
from collections.abc import Generator, Iterator
from contextlib import closing

from govcloud.errors import OutsideFailed
from govcloud.text import Text, make_printable
from operations.protection.diff_zeros import shorten_zeros
from topology.model.whole_servers import Ceph

NOT_IN_POOL = "rbd-not-in-pool"
"""The error code if Ceph has no diff to give, so that the volume must be scanned.

The volume may be on another backend, or have another name there because it was migrated or Cinder's name templates
were changed. Or one of the snapshots was deleted.
"""
REQUEST_SECONDS = 60
SILENCE_SECONDS = 900.0
"""Only a last resort. rbd prints nothing while it passes over unchanged objects, and times out its own requests."""
CHUNK_BYTES = 1 << 18


def read_diff(ceph: Ceph, volume: str, base: str, snapshot: str) -> Iterator[bytes]:
    """Yield the diff from the snapshot `base` to `snapshot`, all given by their IDs in Cinder. Raises OutsideFailed.

    The diff is valid only if the iteration ends without an error. Closing the iterator ends rbd.
    """
    image, older, newer = f"volume-{volume}", f"snapshot-{base}", f"snapshot-{snapshot}"
    options = ("--no-progress", f"--from-snap={older}", f"--snap={newer}", "--path=-")
    with closing(_run_rbd(ceph, image, "export-diff", *options)) as diff:
        yield from shorten_zeros(diff)
    # If a snapshot is deleted during the export, rbd omits the rest of the changes, and still succeeds.
    listed = json.loads(b"".join(_run_rbd(ceph, image, "snap", "ls", "--format=json")))
    if missing := {older, newer} - {one["name"] for one in listed}:
        raise _explain_absence(ceph, image, min(missing))


def _run_rbd(ceph: Ceph, image: str, *arguments: str) -> Generator[bytes]:
    timeouts = (f"--{name}-timeout={REQUEST_SECONDS}" for name in ("client-mount", "rados-mon-op", "rados-osd-op"))
    argv = ["rbd", *arguments, f"--conf={ceph.config}", f"--id={ceph.user}", f"--pool={ceph.pool}", f"--image={image}"]
    with tempfile.TemporaryFile() as errors:
        try:
            process = subprocess.Popen(
                [*argv, *timeouts], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors
            )
        except FileNotFoundError as error:
            raise OutsideFailed(
                Text("the program rbd is not installed on this machine", "本机未安装 rbd 程序"),
                code="rbd-program-missing",
                fix=Text(
                    "install the package ceph-common, or remove the site's `ceph` to scan its disks instead",
                    "请安装 ceph-common 软件包，或删除该中心的 `ceph`，改为扫描磁盘",
                ),
            ) from error
        with process:
            assert process.stdout
            try:
                while select.select([process.stdout], [], [], SILENCE_SECONDS)[0]:
                    if not (chunk := os.read(process.stdout.fileno(), CHUNK_BYTES)):
                        status = process.wait(REQUEST_SECONDS)
                        break
                    yield chunk
                else:
                    status = errno.ETIMEDOUT
            except subprocess.TimeoutExpired:
                status = errno.ETIMEDOUT
            finally:
                process.kill()
        if status:
            errors.seek(0)
            raise _explain_failure(ceph, image, status, errors.read().decode(errors="replace"))


def _explain_failure(ceph: Ceph, image: str, status: int, output: str) -> OutsideFailed:
    """Return the error for rbd's exit status, which is an errno."""
    detail, where = make_printable(output.strip().rpartition("\n")[2]) or f"rbd: {status}", f"{ceph.pool}/{image}"
    if status == errno.ETIMEDOUT:
        return OutsideFailed(
            Text(f"Ceph does not respond ({detail})", f"Ceph 没有响应（{detail}）"),
            code="rbd-timeout",
            where=where,
            fix=Text(
                f"check Ceph's health, and that this machine reaches its OSDs and the monitors in {ceph.config}",
                f"请检查 Ceph 的健康状态，并确认本机能访问其 OSD 以及 {ceph.config} 中的 monitor",
            ),
        )
    if "couldn't connect" in output or "not permitted" in output:
        rights = f"mon 'profile rbd' osd 'profile rbd-read-only pool={ceph.pool}'"
        return OutsideFailed(
            Text(
                f"client.{ceph.user} has no access to Ceph ({detail})", f"client.{ceph.user} 无法访问 Ceph（{detail}）"
            ),
            code="rbd-access-refused",
            where=where,
            fix=Text(
                f"{ceph.config} must name the monitors, and a readable keyring with this user's key. The user needs "
                f"`{rights}`, and the same for the pool of Glance's images if volumes are cloned from them",
                f"{ceph.config} 必须指明 monitor，以及含该用户密钥且可读的密钥环。该用户需要 `{rights}` 权限；"
                "若数据卷克隆自 Glance 镜像，镜像所在的存储池也需要同样的权限",
            ),
        )
    if status == errno.ENOENT and "error opening pool" not in output:
        return _explain_absence(ceph, image, detail)
    return OutsideFailed(
        Text(f"rbd failed: {detail}", f"rbd 执行失败：{detail}"),
        code="rbd-failed",
        where=where,
        fix=Text(
            "check the site's `ceph` in the topology, and Ceph's health",
            "请检查拓扑中该中心的 `ceph` 以及 Ceph 的健康状态",
        ),
    )


def _explain_absence(ceph: Ceph, image: str, detail: str) -> OutsideFailed:
    return OutsideFailed(
        Text(
            f"the volume or one of its snapshots is not in the pool ({detail})",
            f"存储池中没有该数据卷或它的某个快照（{detail}）",
        ),
        code="rbd-not-in-pool",
        where=f"{ceph.pool}/{image}",
        fix=Text("it is scanned instead, which takes longer", "将改为扫描该数据卷，耗时更长"),
    )
