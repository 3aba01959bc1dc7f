"""Runs `ssh-keygen`, which makes and verifies every signature."""

import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from govcloud.errors import OutsideFailed
from govcloud.text import Text

NAMESPACE = "govcloud-drill-approval"
TIMEOUT_S = 10.0


def run_ssh_keygen(
    argv: Sequence[str | Path], data: bytes = b"", timeout_s: float = TIMEOUT_S
) -> subprocess.CompletedProcess[str]:
    """Run ssh-keygen on exactly these bytes. Raises OutsideFailed if it cannot be run."""
    try:
        done = subprocess.run(["ssh-keygen", *argv], input=data, capture_output=True, timeout=timeout_s, check=False)
    except (OSError, subprocess.SubprocessError) as error:
        raise OutsideFailed(
            Text(f"cannot run ssh-keygen: {error}", f"无法运行 ssh-keygen：{error}"),
            code="ssh-keygen-unavailable",
            fix=Text("install OpenSSH 8.7 or newer", "请安装 OpenSSH 8.7 或更新版本"),
        ) from error
    output, errors = (stream.decode("utf-8", "replace") for stream in (done.stdout, done.stderr))
    return subprocess.CompletedProcess(done.args, done.returncode, output, errors)


@contextmanager
def write_temp_files(signature: str, signers: bytes = b"") -> Iterator[tuple[Path, Path]]:
    """Yield the paths of a signature and of a list of allowed signers."""
    with TemporaryDirectory(prefix="govcloud-approval-") as folder:
        signed, allowed = Path(folder, "signature"), Path(folder, "approvers")
        signed.write_text(signature, encoding="utf-8")
        allowed.write_bytes(signers)
        yield signed, allowed
