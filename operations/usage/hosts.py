"""Measures what OpenStack does not know: the sizes of databases and S3 accounts, and the memory that a server uses."""

from __future__ import annotations

import hmac
import time
from base64 import b64encode
from collections.abc import Sequence
from email.utils import formatdate
from urllib.parse import quote, urlencode
from xml.etree import ElementTree as ET

from govcloud.parallel import NoAnswer, Unknown
from govcloud.text import Text
from health.probes import exporter
from health.probes.http_client import CA_MISSING, ProbeClient
from inventories.settings.object_store import access_key
from operations.usage.readings import BYTES_PER_MIB
from operations.usage.sites import require_same_time
from topology.derived.applications import ResolvedNeed
from topology.kinds.object_store import PORT

PAGE_SIZE = 1000


def find_database_bytes(hosts: Sequence[exporter.HostReading | Unknown], database: str) -> int:
    """Return a database's size from the metrics of its cluster's hosts. Raises NoAnswer if no primary reports it."""
    for host in hosts:
        if not isinstance(host, Unknown) and database in host.database_sizes:
            require_same_time(host.skew)
            return int(host.database_sizes[database].used_bytes)
    what = Text("no reachable primary reports the size of this database", "没有可达的主库报告该数据库的大小")
    raise NoAnswer(what, code="usage-size-unknown")


def measure_account_bytes(web: ProbeClient, addresses: Sequence[str], need: ResolvedNeed) -> int:
    """Return the size of all objects of an S3 account, from the first server that lists them. Raises NoAnswer."""
    failure = NoAnswer(CA_MISSING, code="probe-ca-missing")
    for address in addresses:
        for secret in web.keys.passwords_of(need.secret_name) if web.keys else ():
            try:
                return _sum_objects(web, address, need.storage_name, secret)
            except NoAnswer as error:
                failure = error
    raise failure


def _sum_objects(web: ProbeClient, address: str, account: str, secret: str) -> int:
    def fetch_listing(path: str, query: str = "") -> ET.Element:
        headers = sign_s3_request(account, secret, "GET", path)
        response = web.request("GET", f"https://{address}:{PORT}{path}?{query}", None, headers)
        if response.status != 200:
            what = Text(
                f"{address} refused the listing (HTTP {response.status})",
                f"{address} 拒绝列举（HTTP {response.status}）",
            )
            raise NoAnswer(what, code="usage-size-unknown")
        return ET.fromstring(response.body)  # noqa: S314 - written by the cloud's own Swift, and limited in size

    total = 0
    for bucket in fetch_listing("/").iterfind(".//{*}Bucket/{*}Name"):
        # URL encoding keeps control characters in the objects' names out of the XML.
        query = {"list-type": 2, "encoding-type": "url", "max-keys": PAGE_SIZE}
        while True:
            page = fetch_listing(f"/{quote(bucket.text or '')}", urlencode(query))
            total += sum(int(size.text or 0) for size in page.iterfind("{*}Contents/{*}Size"))
            if not (token := page.findtext("{*}NextContinuationToken")):
                break
            query["continuation-token"] = token
    return total


def sign_s3_request(account: str, secret: str, method: str, path: str) -> dict[str, str]:
    """Return the headers of S3's signature version 2. obstore, which signs the probes, cannot sign a listing."""
    date, content_type = formatdate(time.time(), usegmt=True), "application/octet-stream"
    signature = hmac.digest(secret.encode(), f"{method}\n\n{content_type}\n{date}\n{path}".encode(), "sha1")
    authorization = f"AWS {access_key(account)}:{b64encode(signature).decode()}"
    return {"Date": date, "Content-Type": content_type, "Authorization": authorization}


def measure_memory_mib(web: ProbeClient, address: str, flavor_mib: int) -> float | None:
    """Return the memory that a server uses, or None if no node exporter reports it.

    The result is also None if the exporter reports more total memory than the flavor has. It is then describing
    another machine, such as the host of a container.
    """
    try:
        page = web.get(f"http://{address}:{exporter.PORT}/metrics?collect[]=meminfo").body.decode(errors="replace")
    except NoAnswer:
        return None
    values = {name: value / BYTES_PER_MIB for name, _, value in exporter.parse_samples(page)}
    total, available = (values.get(f"node_memory_{key}_bytes", -1) for key in ("MemTotal", "MemAvailable"))
    return total - available if 0 <= available < total <= flavor_mib else None
