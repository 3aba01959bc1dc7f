"""The lines of an approvers file, which has OpenSSH's allowed-signers format, as `ssh-keygen` judges them.

This module only locates a line's names and key. To learn what the line allows, it puts a throwaway key in the place of
the approver's, and has ssh-keygen verify a signature of that key. So no option or date is interpreted here.
"""

import codecs
import re
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from govcloud.ssh_keygen import NAMESPACE, run_ssh_keygen, write_temp_files
from govcloud.text import Text, make_printable

NAME_PATTERN = re.compile(r"\w[\w.@-]{0,63}")
LINE_FORM = Text(
    'write NAME [valid-before="20270630"] ssh-ed25519 AAAA... on one line, in UTF-8; '
    "`ssh-keygen -i -f FILE` converts a public key that PuTTY saved",
    '请以 UTF-8 编码每人写一行：姓名 [valid-before="20270630"] ssh-ed25519 AAAA...；'
    "PuTTY 保存的公钥可用 `ssh-keygen -i -f 文件` 转换",
)
_NAMES = re.compile(rb'\s*(?:"([^"]*)"|(\S*))')
_KEY = re.compile(rb"[a-z][\w@.-]*[ \t]+AAAA[A-Za-z0-9+/]+=*")
_END_OF_TIME = "99991231235959"
_OUTSIDE_VALIDITY = ("key has expired", "key is not yet valid")


@dataclass(frozen=True)
class SignerLine:
    """A line of an approvers file that is neither blank nor a comment. `number` counts from 1."""

    number: int
    content: bytes

    @property
    def names(self) -> tuple[str, ...]:
        quoted, bare = _NAMES.findall(self.content)[0]
        return tuple((quoted or bare).decode("utf-8", "replace").split(","))

    @property
    def public_key(self) -> str:
        """The line's key without its comment, or "" if it has none."""
        found = _KEY.search(self.content)
        return found[0].decode() if found else ""

    def find_error(self) -> Text | None:
        """Return why this line can never allow an approval, or None if the line is correct."""
        if b"\0" in self.content:
            return Text("the file is UTF-16 or binary, not UTF-8", "该文件是 UTF-16 或二进制文件，而非 UTF-8")
        with write_temp_files(_sign_with_throwaway_key()[1], self.content) as (signed, allowed):
            parsed = run_ssh_keygen(["-Y", "find-principals", "-f", allowed, "-s", signed])
        reason = _read_reason(parsed.stderr) or self._verify(self.names[0], _END_OF_TIME)[1]
        if reason and not reason.startswith(_OUTSIDE_VALIDITY):
            return _describe_rejection(reason)
        for name in self.names:
            if not NAME_PATTERN.fullmatch(re.sub(r"^!|[*?]", "x", name)):
                return Text(
                    f"the name {name!r} is not UTF-8, or not up to 64 letters, digits or _.@-",
                    f"姓名 {name!r} 不是 UTF-8 编码，或不是最多 64 个字母、数字或 _.@-",
                )
        return None

    def find_obstacle(self, name: str, at: datetime) -> Text | None:
        """Return why this line does not let its key approve as `name` at that time, or None if it does."""
        if error := self.find_error():
            return error
        is_allowed, reason = self._verify(name, f"{at.astimezone():%Y%m%d%H%M%S}")
        return None if is_allowed else _describe_rejection(reason or "Could not verify signature")

    def never_expires(self, name: str) -> bool:
        return self._verify(name, _END_OF_TIME)[0]

    def _verify(self, name: str, local_time: str) -> tuple[bool, str]:
        key, signature = _sign_with_throwaway_key()
        with write_temp_files(signature, _KEY.sub(key, self.content, 1)) as (signed, allowed):
            signer = ("-f", allowed, "-I", name, "-n", NAMESPACE, f"-Overify-time={local_time}")
            verified = run_ssh_keygen(["-Y", "verify", "-s", signed, *signer])
        return verified.returncode == 0, _read_reason(verified.stderr)


def remove_byte_order_mark(text: bytes) -> bytes:
    """Windows editors write one, and ssh-keygen would take it for a part of the first name."""
    return text.removeprefix(codecs.BOM_UTF8)


def split_lines(text: bytes) -> tuple[SignerLine, ...]:
    lines = enumerate(remove_byte_order_mark(text).split(b"\n"), 1)
    return tuple(SignerLine(number, line + b"\n") for number, line in lines if line.strip()[:1] not in {b"", b"#"})


def find_bad_lines(text: bytes) -> Iterator[tuple[int, Text]]:
    """Yield the number and the error of each incorrect line. Raises OutsideFailed if ssh-keygen cannot be run."""
    for line in split_lines(text):
        if error := line.find_error():
            yield line.number, error
        if b"\0" in line.content:  # every other line would have the same error
            return


def locate_approvers_file(topology: Path) -> Path:
    """Return where the approvers file of a topology file or folder belongs."""
    return topology / "approvers" if topology.is_dir() else topology.with_suffix(".approvers")


def _describe_rejection(reason: str) -> Text:
    return Text(f"ssh-keygen rejects it: {reason}", f"ssh-keygen 拒绝该行：{reason}")


def _read_reason(errors: str) -> str:
    found = re.search(r"approvers:1: (.*)", errors)
    return make_printable(found[1].strip()) if found else ""


@cache
def _sign_with_throwaway_key() -> tuple[bytes, str]:
    """Return a new public key, and its signature of an empty text."""
    with TemporaryDirectory(prefix="govcloud-approval-") as folder:
        key = Path(folder, "key")
        run_ssh_keygen(["-q", "-t", "ed25519", "-N", "", "-C", "", "-f", key])
        signature = run_ssh_keygen(["-Y", "sign", "-q", "-f", key, "-n", NAMESPACE]).stdout
        return key.with_suffix(".pub").read_bytes().strip(), signature
