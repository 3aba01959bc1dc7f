"""Reads and atomically writes the address ledger, the file next to a topology that keeps its addresses stable."""

import stat
from dataclasses import replace
from pathlib import Path

from govcloud.errors import InputInvalid, OutsideFailed, TopologyInvalid
from govcloud.files import write_atomically
from govcloud.text import Text
from topology.addressing import addresses, ledger_text
from topology.addressing.ledger_text import LedgerPositions
from topology.addressing.slots import AddressLedger
from topology.derived.estate import read_estate
from topology.language.read_once import read_once, reread
from topology.model import Cloud

SIZE_LIMIT = 4 * 1024 * 1024


def ledger_path(topology: Path) -> Path:
    """Return the path of the address ledger, the file that records a topology's address assignments.

    It is `addresses.yaml` inside a topology folder, or `<stem>.addresses.yaml` beside a topology file.
    """
    return topology / "addresses.yaml" if topology.is_dir() else topology.with_name(f"{topology.stem}.addresses.yaml")


def load_address_plan(cloud: Cloud, topology: Path) -> addresses.AddressPlan:
    """Return a cloud's address plan, keeping the assignments recorded in its address ledger file.

    Errors in those assignments are reported with their line in the ledger file.
    """
    ledger, places = _load(ledger_path(topology))
    # A deployed cloud has all its numbers, so a damaged estate file cannot stop its recovery.
    is_numbered = cloud.sites.keys() <= ledger.sites.keys() and cloud.departments.keys() <= ledger.departments.keys()
    estates = () if is_numbered else read_estate(topology).values()
    try:
        return addresses.plan_addresses(cloud, ledger, {one.cidr for site in estates for one in site.subnets.values()})
    except TopologyInvalid as invalid:
        moved = [replace(finding, place=places.get(finding.path, finding.place)) for finding in invalid.findings]
        raise TopologyInvalid(moved) from None


def read_ledger(path: Path) -> AddressLedger:
    """Read the address ledger, the file of recorded address assignments. A missing file gives an empty ledger.

    Raises TopologyInvalid with all findings if the file is damaged.
    """
    return _load(path)[0]


def write_ledger(path: Path, ledger: AddressLedger) -> bool:
    """Save the address assignments atomically if they differ from the file; return whether the file changed."""
    if path.exists() and read_ledger(path) == ledger:
        return False
    try:
        _replace_keeping_mode(path.resolve(), ledger_text.render_ledger(ledger))
    except OSError as error:
        what = Text(f"the address ledger cannot be written: {error.strerror}", f"无法写入地址台账：{error.strerror}")
        fix = Text("check the free space and write permissions, then retry", "请检查磁盘空间和写权限后重试")
        raise OutsideFailed(what, code="ledger-write-failed", where=str(path), fix=fix) from error
    reread(path)
    return True


def _load(path: Path) -> tuple[AddressLedger, LedgerPositions]:
    text = _read_text(path)
    return (AddressLedger(), {}) if text is None else ledger_text.parse_ledger(text, str(path))


@read_once
def _read_text(path: Path) -> str | None:
    try:
        if not path.exists():
            return None
        if not path.is_file() or path.stat().st_size > SIZE_LIMIT:
            raise _unreadable_error(
                path, Text("the address ledger is not a regular file of at most 4 MiB", "不是 4 MiB 以内的普通文件")
            )
        return path.read_text(encoding="utf-8")
    except OSError as error:
        raise _unreadable_error(
            path, Text(f"the address ledger cannot be read: {error.strerror}", f"无法读取地址台账：{error.strerror}")
        ) from error
    except UnicodeDecodeError as error:
        raise _unreadable_error(path, Text("the address ledger is not UTF-8 text", "不是 UTF-8 文本")) from error


def _unreadable_error(path: Path, what: Text) -> InputInvalid:
    return InputInvalid(what, code="ledger-unreadable", where=str(path), fix=ledger_text.RESTORE_HINT)


def _replace_keeping_mode(target: Path, content: str) -> None:
    # A missing directory means a wrong path. Raise here, because write_atomically would create it.
    target.parent.stat()
    write_atomically(target, content, stat.S_IMODE(target.stat().st_mode) if target.exists() else 0o644)
