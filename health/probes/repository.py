"""Reads the package index of a package repository."""

import re
from dataclasses import dataclass

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.http_client import ProbeClient

PACKAGE = re.compile(rb"^Package: ", re.MULTILINE)


@dataclass(frozen=True)
class RepositoryReading:
    """The number of Debian packages in a repository's index."""

    packages: int


def read_repository(web: ProbeClient, address: str) -> RepositoryReading:
    """Count the packages in the index of the repository at an address. Raises NoAnswer."""
    page = web.get(f"https://{address}/Packages")
    if page.status != 200:
        raise NoAnswer(
            Text(f"the package index is unavailable (HTTP {page.status})", f"无法获取软件包索引（HTTP {page.status}）"),
            code="package-index-unavailable",
        )
    return RepositoryReading(len(PACKAGE.findall(page.body)))
