"""Downloads a file from the cloud's package repositories."""

from __future__ import annotations

import hashlib
import http.client
import ssl
import urllib.error
import urllib.request
from collections.abc import Callable, Sequence
from pathlib import Path

DOWNLOAD_TIMEOUT_S = 15
CHUNK_BYTES, PROGRESS_BYTES = 1 << 20, 8 << 20


class DownloadFailed(Exception):
    """No repository has the file with the right checksum."""


def download_artifact(
    sha256: str, name: str, repositories: Sequence[str], target: Path, ca_file: Path, report: Callable[[str], None]
) -> None:
    """Download a file from the first repository that has it with the right SHA-256. Raises DownloadFailed."""
    context = ssl.create_default_context(cafile=ca_file)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    failures = []
    for repository in repositories:
        digest, size = hashlib.sha256(), 0
        try:
            url = f"{repository}/artifacts/{sha256}"
            with opener.open(url, timeout=DOWNLOAD_TIMEOUT_S) as response, target.open("wb") as stream:
                while chunk := response.read(CHUNK_BYTES):
                    if size % PROGRESS_BYTES == 0:
                        report(f"downloading {name} from {repository}: {size >> 20} MiB")
                    size += stream.write(chunk)
                    digest.update(chunk)
        except (OSError, http.client.HTTPException) as error:
            failures.append(f"{repository}: {error}")
            if isinstance(error, urllib.error.HTTPError):
                error.close()
            continue
        if digest.hexdigest() == sha256:
            return
        failures.append(f"{repository}: its file has the checksum {digest.hexdigest()}")
    target.unlink(missing_ok=True)
    message = f"No repository has the artifact for {name} with the checksum {sha256}."
    raise DownloadFailed(f"{message} {'; '.join(failures)}")
