"""Measures a cloud's billable resources and its servers' load once, for `govcloud usage record`.

Nothing here may call `try_pull_state`, as the inventory's loaders do, because it takes the cloud's lock.
"""

import hmac
import time
from base64 import b64encode
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from email.utils import formatdate
from functools import partial
from importlib import import_module
from ipaddress import IPv4Address
from pathlib import Path
from urllib.parse import quote, urlencode
from xml.etree import ElementTree as ET

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.home import get_state_directory
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text
from health.probes import exporter
from health.probes.credentials import ProbeCredentials
from health.probes.exporter import read_host
from health.probes.http_client import CA_MISSING, ProbeClient
from inventories.connections import HostRoute, set_routes
from inventories.jumps import JumpChain, write_jump_config
from inventories.loading import runtime_name
from inventories.process_dirs import own_process_dir
from inventories.runtime import create_runtime_dir
from inventories.settings.object_store import access_key
from inventories.vault import SECRETS_FILE, Vault
from operations.usage.readings import BYTES_PER_MIB, MeteredResource, UsageReading, build_load_key
from operations.usage.sites import SiteUsageReader, require_same_time
from operations.usage.store import LoadSample, UsageStore, locate_usage_file, open_usage_store
from stacks.encryption import open_secrets
from stacks.sites import call_catching_errors
from topology.derived.applications import ResolvedNeed, list_applications
from topology.derived.hostnames import server_name
from topology.kinds.object_store import PORT
from topology.model import Cloud

PHASE_TIMEOUT_S = 600
HOST_TIMEOUT_S, CONNECT_TIMEOUT_S = 20, 3
PARALLEL_SAMPLES = 8
_SITE_SOURCES = {
    "servers": SiteUsageReader.read_servers,
    "volumes": SiteUsageReader.read_volumes,
    "addresses": SiteUsageReader.read_addresses,
}
SourceResults = dict[str, UsageReading | Unknown]
PAGE_SIZE = 1000


@dataclass(frozen=True)
class RecordingResult:
    """The result of `govcloud usage record`: each source's resources or error, and each server's CPU and memory use."""

    sources: SourceResults
    samples: Mapping[str, LoadSample]


def record_usage(cloud: Cloud, environ: Mapping[str, str]) -> RecordingResult:
    """Measure the cloud's servers, volumes, floating IPs, databases and S3 accounts, and update the usage file.

    A source that cannot be read does not affect the others.
    """
    import_module("openstack.connection")  # Concurrent first imports of a package can fail.
    path = locate_usage_file(cloud.name, environ)
    with open_usage_store(path, for_recording=True) as store:
        at = int(time.time())
        _require_later_time(store, at, path)
        logins = {site: partial(_call_site, site, partial(SiteUsageReader, cloud, site)) for site in cloud.sites}
        readers = call_parallel(logins, PHASE_TIMEOUT_S)
        results = _read_sites(store, readers)
        servers: dict[str, MeteredResource] = {}
        for name in (f"{site}/servers" for site in cloud.sites):
            # The hosts of a site whose API is down may still answer.
            reading = found if isinstance(found := results[name], UsageReading) else store.find_last_reading(name)
            servers |= {key: one for key, one in reading.resources.items() if one.is_running} if reading else {}
        reachable = {key: one for key, one in servers.items() if _has_cloud_address(cloud, one)}
        _use_routes(cloud, reachable, environ)
        results |= _read_storage(cloud, reachable, environ)
        store.add_readings(at, results)
        calls = {
            site: partial(_sample_loads, cloud, reader, found)
            for site, reader in readers.items()
            if isinstance(reader, SiteUsageReader) and isinstance(found := results[f"{site}/servers"], UsageReading)
        }
        by_site = call_parallel(calls, 2 * PHASE_TIMEOUT_S).values()
        samples = {key: one for part in by_site if not isinstance(part, Unknown) for key, one in part.items()}
        store.add_load_samples(samples)
    return RecordingResult(results, samples)


def _require_later_time(store: UsageStore, at: int, path: Path) -> None:
    if any(one.read_at > at and store.find_last_reading(one.name) for one in store.list_sources()):
        what = Text("this machine's clock is behind the last reading", "本机时钟早于上一次用量采集")
        fix = Text("synchronise the clock with a time server", "请将时钟与时间服务器同步")
        raise OutsideFailed(what, code="usage-clock-wrong", where=str(path), fix=fix)


def _call_site[Result](site: str, call: Callable[[], Result]) -> Result:
    """Call a site's OpenStack API, and raise its failure as a GovcloudError."""
    result = call_catching_errors(site, call)
    if isinstance(result, GovcloudError):
        raise result
    return result


def _read_sites(store: UsageStore, readers: Mapping[str, SiteUsageReader | Unknown]) -> SourceResults:
    failed: SourceResults = {}
    calls: dict[str, Callable[[], UsageReading]] = {}
    for site, reader in readers.items():
        for kind, read in _SITE_SOURCES.items():
            name = f"{site}/{kind}"
            if isinstance(reader, Unknown):
                failed[name] = reader
            else:
                calls[name] = partial(_call_site, site, partial(read, reader, store.find_last_reading(name)))
    return call_parallel(calls, PHASE_TIMEOUT_S) | failed


def _has_cloud_address(cloud: Cloud, server: MeteredResource) -> bool:
    """Return whether a server's address is in one of the cloud's zones. A department's own network may have any."""
    return bool(server.address) and any(
        zone.cidr and IPv4Address(server.address) in zone.cidr for zone in cloud.zones.values()
    )


def _use_routes(cloud: Cloud, servers: Mapping[str, MeteredResource], environ: Mapping[str, str]) -> None:
    """Make this process reach the servers as `sites.*.access` specifies, with the floating IPs that Nova reported."""
    if not any(site.access.jump or site.access.floating for site in cloud.sites.values()):
        return
    folder = create_runtime_dir(runtime_name(get_state_directory(cloud.name, environ)), environ)
    config, routes = write_jump_config(folder.parent), {}
    for server in servers.values():
        access = cloud.sites[server.site].access
        target = server.floating_address if access.floating and server.floating_address else server.address
        routes[server.address] = HostRoute(target, JumpChain(access.jump, config) if access.jump else None)
    set_routes(routes, own_process_dir(folder))


def _read_storage(cloud: Cloud, servers: Mapping[str, MeteredResource], environ: Mapping[str, str]) -> SourceResults:
    """Measure the size of each application's databases and S3 accounts. The results are keyed by SERVICE:NAME."""
    needs = [(one.department, need) for one in list_applications(cloud) for need in one.list_needs() if need.service]
    by_name = {(one.department, one.name): one.address for one in servers.values()}
    addresses = {
        name: [
            address
            for site, count in service.placement.items()
            for number in range(1, count + 1)
            if (address := by_name.get((service.department, server_name(f"{name}-{site}", number))))
        ]
        for name, service in cloud.declared_services.items()
    }
    keys = _load_keys(cloud, environ) if any(not need.spec.database for _, need in needs) else None
    web = ProbeClient(keys if isinstance(keys, ProbeCredentials) else None, HOST_TIMEOUT_S, CONNECT_TIMEOUT_S)
    databases = {address for _, need in needs for address in addresses.get(need.spec.database or "", ())}
    metrics = call_parallel({address: partial(read_host, web, address) for address in databases}, 2 * HOST_TIMEOUT_S)

    def read(department: str, need: ResolvedNeed) -> UsageReading | Unknown:
        at, name, hosts = int(time.time()), need.storage_name, addresses[str(need.service)]
        if not hosts:
            return Unknown(
                Text(f"no server of {need.service} is known to run", f"未发现 {need.service} 有运行中的服务器")
            )
        if need.spec.database:
            meter, size = "database_gb_month", find_database_bytes([metrics[host] for host in hosts], name)
        elif isinstance(keys, Unknown):
            return keys
        else:
            meter, size = "object_gb_month", measure_account_bytes(web, hosts, need)
        resource = MeteredResource(name, department, "", {meter: size // BYTES_PER_MIB})
        return UsageReading(at, {f"{need.service}:{name}": resource})

    calls = {f"{need.service}:{need.storage_name}": partial(read, department, need) for department, need in needs}
    return call_parallel(calls, PHASE_TIMEOUT_S)


def _load_keys(cloud: Cloud, environ: Mapping[str, str]) -> ProbeCredentials | Unknown | None:
    """Return the CA and the passwords in this machine's copy of the state, or None if it has none."""
    home = get_state_directory(cloud.name, environ)
    path = home.folder / SECRETS_FILE
    try:
        stored = Vault(path, open_secrets(home, environ, lambda _: None)).read(()) if path.exists() else None
    except GovcloudError as error:
        return Unknown(error.what)
    if stored is None:
        return None
    return ProbeCredentials(stored.ca_bundle, passwords=stored.passwords, other_passwords=stored.other_passwords)


def _sample_loads(cloud: Cloud, reader: SiteUsageReader, reading: UsageReading) -> dict[str, LoadSample]:
    """Sample the CPU and memory use of a site's running servers. Omit those that fail or are not reached in time."""
    web, deadline = ProbeClient(None, CONNECT_TIMEOUT_S), time.monotonic() + PHASE_TIMEOUT_S

    def sample(key: str) -> LoadSample | None:
        server = reading.resources[key]
        if not server.is_running or time.monotonic() > deadline:
            return None
        cpu_seconds, at = call_catching_errors(server.site, partial(reader.read_cpu_seconds, key)), time.time()
        if not isinstance(cpu_seconds, float):
            return None
        if not _has_cloud_address(cloud, server):
            return LoadSample(at, cpu_seconds, None)
        return LoadSample(at, cpu_seconds, measure_memory_mib(web, server.address, server.amounts["ram_gb_hour"]))

    with ThreadPoolExecutor(PARALLEL_SAMPLES) as pool:
        samples = zip(reading.resources.items(), pool.map(sample, reading.resources), strict=True)
        return {build_load_key(*server): one for server, one in samples if one}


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
