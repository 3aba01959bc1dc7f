"""Downloads a file from the cloud's package repositories. Hosts without an application use it too."""

from __future__ import annotations

import hashlib
import http.client
import ssl
import urllib.error
import urllib.request
from collections.abc import Sequence
from pathlib import Path

from playbooks.host.applications.reporting import InstallFailed, report_progress
from playbooks.host.applications.settings import Artifact

DOWNLOAD_TIMEOUT_S = 15
CHUNK_BYTES, PROGRESS_BYTES = 1 << 20, 8 << 20


def download_artifact(artifact: Artifact, repositories: Sequence[str], target: Path, ca_file: Path) -> None:
    """Download an artifact from the first repository that has it with the right SHA-256. Raises InstallFailed."""
    context = ssl.create_default_context(cafile=ca_file)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    failures = []
    for repository in repositories:
        digest, size = hashlib.sha256(), 0
        try:
            url = f"{repository}/artifacts/{artifact.sha256}"
            with opener.open(url, timeout=DOWNLOAD_TIMEOUT_S) as response, target.open("wb") as stream:
                while chunk := response.read(CHUNK_BYTES):
                    if size % PROGRESS_BYTES == 0:
                        report_progress(f"downloading {artifact.to} from {repository}: {size >> 20} MiB")
                    size += stream.write(chunk)
                    digest.update(chunk)
        except (OSError, http.client.HTTPException) as error:
            failures.append(f"{repository}: {error}")
            if isinstance(error, urllib.error.HTTPError):
                error.close()
            continue
        if digest.hexdigest() == artifact.sha256:
            return
        failures.append(f"{repository}: its file has the checksum {digest.hexdigest()}")
    target.unlink(missing_ok=True)
    message = f"No repository has the artifact for {artifact.to} with the checksum {artifact.sha256}."
    raise InstallFailed("artifact", f"{message} {'; '.join(failures)}")
