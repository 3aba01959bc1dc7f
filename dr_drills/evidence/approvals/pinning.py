"""Finds the list of approvers of a cloud, and checks that the supervising party signed it where it has a key."""

from __future__ import annotations

import stat
from collections.abc import Mapping
from pathlib import Path

from dr_drills.evidence.approvals.approvers import Approvers
from dr_drills.evidence.approvals.signing import fingerprint, signed_by
from govcloud.errors import GateRefused
from govcloud.text import Text
from topology.model import Cloud

SUFFIX = ".approvers"
NAME = "approvers"
SIGNATURE = ".sig"
"""What `ssh-keygen -Y sign` adds to the name of the file that it signs."""


def approvers_of(topology: Path, cloud: Cloud, home: Path, who: str) -> Approvers:
    """Return the list that counts for a cloud, for an approval of `who`.

    Raises GateRefused where there is none, or none that a supervising party signed where the topology names its key.
    """
    path, keys = approvers_file(topology, home), _supervisors(cloud)
    text = path.read_bytes()
    if not keys:
        return Approvers(text, str(path))
    signature = path.with_name(path.name + SIGNATURE)
    signed = signature.read_text(encoding="utf-8", errors="replace") if signature.is_file() else ""
    key = signed_by(text.decode("utf-8", "replace"), signed, space_of(cloud.name)) if signed else ""
    if key and key in keys:
        parties = frozenset({*cloud.duties.supervise, *cloud.duties.use})
        return Approvers(text, str(path), keys[key], key, signed, parties)
    raise _unsigned(path, space_of(cloud.name), ", ".join(dict.fromkeys(keys.values())), key, who)


def pinned(topology: Path, cloud: Cloud, home: Path) -> str:
    """Return the digest of the list that a supervising party signed, "" where there is none."""
    try:
        return approvers_of(topology, cloud, home, "").sha256 if _supervisors(cloud) else ""
    except GateRefused:
        return ""


def space_of(cloud: str) -> str:
    """Return what a list is signed for (`ssh-keygen -n`): that of one cloud counts for no other."""
    return f"approvers@{cloud}"


def approvers_file(topology: Path, home: Path) -> Path:
    """Return the file that says whose keys count: with the topology, where changes are reviewed, else in its home.

    Raises GateRefused when there is none, or when others than its owner may write it.
    """
    own = topology / NAME if topology.is_dir() else topology.with_suffix(SUFFIX)
    path = next((one for one in (own, home / NAME) if one.is_file()), None)
    if path is None:
        raise GateRefused(
            Text("nobody's keys count yet: there is no approvers file", "尚无批准人文件：没有任何人的密钥有效"),
            where=str(own),
            fix=Text(
                "write one line per person: NAME ssh-ed25519 AAAA... (see ssh-keygen, ALLOWED SIGNERS)",
                "每人一行：姓名 ssh-ed25519 AAAA...（格式见 ssh-keygen 的 ALLOWED SIGNERS）",
            ),
        )
    if path.stat().st_mode & (stat.S_IWGRP | stat.S_IWOTH):
        raise GateRefused(
            Text("others than its owner may write the approvers file", "批准人文件可被所有者以外的用户写入"),
            where=str(path),
            fix=Text(f"chmod go-w {path}", f"请执行 chmod go-w {path}"),
        )
    return path


def _supervisors(cloud: Cloud) -> Mapping[str, str]:
    """Return the supervising parties by the fingerprints of their keys; one that is none still counts as one."""
    parties = cloud.duties.supervise.items()
    return {fingerprint(key) or key: name for name, party in parties for key in party.keys}


def _unsigned(path: Path, space: str, parties: str, key: str | None, who: str) -> GateRefused:
    """Return why a list does not count; `key` signed it, "" for none, None where the signature is of another text."""
    why = {
        "": Text(f"{parties} has not signed the list of approvers", f"{parties} 尚未签署批准人名单"),
        None: Text(f"the list of approvers is not the one that {parties} signed", f"批准人名单并非 {parties} 所签署的"),
    }.get(key, Text(f"{key} signed the list of approvers, not {parties}", f"批准人名单由 {key} 签署，而非 {parties}"))
    return GateRefused(
        Text(f"{who} may not approve: {why.en}", f"{who} 无权批准：{why.zh}"),
        where=str(path),
        fix=Text(
            f"{parties} signs it: ssh-keygen -Y sign -n {space} -f KEY {path}",
            f"由 {parties} 签署：ssh-keygen -Y sign -n {space} -f 密钥 {path}",
        ),
    )
