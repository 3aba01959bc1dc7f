"""Loads a cloud's approvers list, and verifies that the organisation that supervises the cloud has signed it.

The signature is required only if the topology gives a key for that organisation (`duties.supervise`).
"""

import stat
from collections.abc import Mapping
from pathlib import Path

from dr_drills.evidence.approvals.approvers import Approvers
from dr_drills.evidence.approvals.signing import compute_fingerprint, find_signing_key
from govcloud.allowed_signers import locate_approvers_file
from govcloud.errors import GateRefused
from govcloud.text import Text
from stacks.rollout.deployed_topology import choose_approvers_file
from topology.model import Cloud

APPROVERS_FILE_NAME = "approvers"
SIGNATURE_SUFFIX = ".sig"
"""The suffix that `ssh-keygen -Y sign` appends to the name of the signed file."""


def load_approvers(topology: Path, cloud: Cloud, home: Path, who: str) -> Approvers:
    """Load the cloud's approvers list. `who` is the approver to name in error messages.

    Raises GateRefused if there is no list, or if the topology has a supervising party's key and the list is not signed
    with it.
    """
    path, keys = find_approvers_file(topology, home), _get_supervisors_by_key(cloud)
    text = path.read_bytes()
    if not keys:
        return Approvers(text, str(path))
    signature = path.with_name(path.name + SIGNATURE_SUFFIX)
    signed = signature.read_text(encoding="utf-8", errors="replace") if signature.is_file() else ""
    key = find_signing_key(text, signed, get_signature_namespace(cloud.name)) if signed else ""
    if key and key in keys:
        parties = frozenset({*cloud.duties.supervise, *cloud.duties.use})
        return Approvers(text, str(path), keys[key], key, signed, parties)
    raise _build_unsigned_error(
        path, get_signature_namespace(cloud.name), ", ".join(dict.fromkeys(keys.values())), key, who
    )


def get_signed_approvers_digest(topology: Path, cloud: Cloud, home: Path) -> str:
    """Return the SHA-256 of the approvers list if the organisation that supervises the cloud signed it, else ""."""
    try:
        return load_approvers(topology, cloud, home, "").sha256 if _get_supervisors_by_key(cloud) else ""
    except GateRefused:
        return ""


def get_signature_namespace(cloud: str) -> str:
    """Return the `ssh-keygen -n` namespace for signing an approvers list, which ties the signature to one cloud."""
    return f"approvers@{cloud}"


def find_approvers_file(topology: Path, home: Path) -> Path:
    """Find the approvers file: next to the topology, where changes are reviewed, else in the state directory.

    A file that a later deployment has changed or deleted is ignored in favour of the deployed one.

    Raises GateRefused if it is missing, or writable by group or others.
    """
    next_to_topology = locate_approvers_file(topology)
    candidates = (choose_approvers_file(next_to_topology, home), home / APPROVERS_FILE_NAME)
    path = next((candidate for candidate in candidates if candidate.is_file()), None)
    if path is None:
        raise GateRefused(
            Text("there is no approvers file, so no approval can be verified", "尚无批准人文件，因此无人可以批准"),
            code="approvers-file-missing",
            where=str(next_to_topology),
            fix=Text(
                "write one line per person: NAME ssh-ed25519 AAAA... (see ssh-keygen, ALLOWED SIGNERS)",
                "每人一行：姓名 ssh-ed25519 AAAA...（格式见 ssh-keygen 的 ALLOWED SIGNERS）",
            ),
        )
    if path.stat().st_mode & (stat.S_IWGRP | stat.S_IWOTH):
        raise GateRefused(
            Text("the approvers file is writable by group or others", "批准人文件可被所有者以外的用户写入"),
            code="approvers-file-writable",
            where=str(path),
            fix=Text(f"chmod go-w {path}", f"请执行 chmod go-w {path}"),
        )
    return path


def _get_supervisors_by_key(cloud: Cloud) -> Mapping[str, str]:
    """Return the names of the organisations that supervise the cloud, by the fingerprints of their SSH keys.

    A malformed key is included too, so that a typo in a key does not allow an unsigned approvers list.
    """
    parties = cloud.duties.supervise.items()
    return {compute_fingerprint(key) or key: name for name, party in parties for key in party.keys}


def _build_unsigned_error(path: Path, namespace: str, parties: str, key: str | None, who: str) -> GateRefused:
    """Build the error for an approvers list that the organisation supervising the cloud has not signed.

    `key` is the fingerprint of the key that did sign it: "" if it is unsigned, None if the signature does not match.
    """
    why = {
        "": Text(f"{parties} has not signed the list of approvers", f"{parties} 尚未签署批准人名单"),
        None: Text(f"the approvers list differs from the one {parties} signed", f"批准人名单并非 {parties} 所签署的"),
    }.get(key, Text(f"{key} signed the list of approvers, not {parties}", f"批准人名单由 {key} 签署，而非 {parties}"))
    return GateRefused(
        Text(f"{who} may not approve: {why.en}", f"{who} 无权批准：{why.zh}"),
        code="approvers-list-unsigned",
        where=str(path),
        fix=Text(
            f"ask {parties} to sign it: ssh-keygen -Y sign -n {namespace} -f KEY {path}",
            f"由 {parties} 签署：ssh-keygen -Y sign -n {namespace} -f 密钥 {path}",
        ),
    )
