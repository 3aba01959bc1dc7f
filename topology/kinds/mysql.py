"""The `mysql` service kind: single-primary Group Replication, with one member at each of three sites."""

from collections.abc import Iterator, Mapping
from datetime import UTC, date, datetime
from hashlib import sha256
from pathlib import PurePosixPath
from typing import Any
from urllib.parse import quote

from govcloud.text import Text
from topology.derived import application_traffic as traffic
from topology.derived.applications import list_applications
from topology.derived.backup_space import COMPRESSION, DAILY_WAL_SHARE, DEFAULT_DAYS, BackupSpace
from topology.derived.data_flows import list_data_flows
from topology.derived.durability import needs_second_site
from topology.derived.need_values import TRUST_STORE_FILE, TRUST_STORE_PASSWORD
from topology.derived.service_kind import MANAGEMENT, SERVICE, ZONE, KindIngressRule, ServiceDependency, ServiceKindSpec
from topology.diagnostics.rules import Problem, TopologyCheck, ValidationRule
from topology.failure_model.databases import DatabaseModel
from topology.failure_model.failure_state import EtcdModel, ServerSlot
from topology.failure_model.hosts import HostGroup, get_placement, group_hosts
from topology.language.time_zones import find_time_zone
from topology.model import Cloud, Service, SiteRole, Tier
from topology.model.applications import Artifact
from topology.model.lifetimes import Lifetime
from topology.model.mysql import MysqlSettings
from topology.model.mysql_packages import CHANNEL, PACKAGES
from topology.review.context import ReviewContext, error_rule

NAME = "mysql"
PORT, GROUP_PORT, STATUS_PORT, CHECK_PORT = 3306, 33061, 8008, 8009
MAX_ACCOUNT_LENGTH, MIN_RAM_GB, MIN_RTO = 32, 2, 30
SSL_MODE = "VERIFY_IDENTITY"
DATA_SHARE = 0.5
"""The most data that a volume can hold, because a backup is first copied on that volume."""
BINARY_LOG_DAYS = 3
SYSTEM_DATABASES = frozenset({"mysql", "sys", "information_schema", "performance_schema", "root"})


def get_settings(cloud: Cloud, name: str) -> MysqlSettings:
    return cloud.services[name].mysql or MysqlSettings()


def _find_fixed_offset(name: str) -> str | None:
    """Return a time zone's UTC offset, such as `+08:00`, or None if the zone is unknown or has daylight saving time."""
    zone, year = find_time_zone(name), datetime.now(UTC).year
    if zone is None:
        return None
    offset, *others = {datetime(year, month, 1, tzinfo=zone).isoformat()[-6:] for month in range(1, 13)}
    return None if others else offset


def choose_time_zone(cloud: Cloud, name: str, deployed: str | None) -> str:
    """A server cannot start with a named zone, because the names are stored in its own tables."""
    return get_settings(cloud, name).time_zone or deployed or _find_fixed_offset(cloud.time_zone or "") or "+00:00"


def name_account(database: str) -> str:
    if len(database) <= MAX_ACCOUNT_LENGTH:
        return database
    return f"{database[: MAX_ACCOUNT_LENGTH - 9]}_{sha256(database.encode()).hexdigest()[:8]}"


def _describe_login(login: Mapping[str, Any]) -> dict[str, Any]:
    user, location = name_account(login["name"]), "{host}:{port}/{name}".format_map(login)
    ca_file = quote(login["sslrootcert"])
    # The driver decodes the option once, and Java then decodes the URL in it.
    store = quote(f"file:{PurePosixPath(ca_file).with_name(TRUST_STORE_FILE)}", safe="/:")
    trust = f"trustCertificateKeyStoreUrl={store}&trustCertificateKeyStoreType=PKCS12"
    return {
        "user": user,
        "sslmode": SSL_MODE,
        "url": f"mysql://{user}:{login['password']}@{location}?ssl-mode={SSL_MODE}&ssl-ca={ca_file}",
        "jdbc_url": f"jdbc:mysql://{location}?sslMode={SSL_MODE}&{trust}"
        f"&trustCertificateKeyStorePassword={TRUST_STORE_PASSWORD}",
    }


def list_downloads(cloud: Cloud, name: str) -> list[Artifact]:
    if archive := get_settings(cloud, name).archive:
        return [Artifact(**archive.model_dump(), to="/opt/mysql")]
    return [Artifact(url=f"{CHANNEL}/{one}.conda", sha256=sum_, to="/opt/mysql") for one, sum_ in PACKAGES.items()]


def _find_wrong_shape(cloud: Cloud) -> Iterator[Problem]:
    for name, service in cloud.of_kind(NAME).items():
        placed = {site: count for site, count in service.placement.items() if count and site in cloud.sites}
        active = [cloud.sites[site].city for site in placed if cloud.sites[site].role is SiteRole.ACTIVE]
        if list(placed.values()) != [1, 1, 1] or len(active) != 2 or active[0] != active[1]:
            message = Text(
                "a MySQL group has one server at each of two active sites in one city, and one at a DR site",
                "MySQL 组须在同城两个生产中心和一个灾备中心各有一台服务器",
            )
            yield Problem(("services", name, "placement"), message, Text("place it like that", "请按此部署"))
        if service.sync != "city" and "sync" in service.model_fields_set:
            message = Text("a MySQL commit always waits for a second site", "MySQL 的提交总是等待第二个中心")
            yield Problem(("services", name), message, Text("remove sync: none", "请删除 sync: none"))
        if service.flavor.ram_gb < MIN_RAM_GB:
            message = Text(
                f"a MySQL server needs {MIN_RAM_GB} GiB of memory", f"MySQL 服务器需要 {MIN_RAM_GB} GiB 内存"
            )
            fix = Text(
                "add flavor: {vcpus: 2, ram_gb: 4, disk_gb: 10}", "请添加 flavor: {vcpus: 2, ram_gb: 4, disk_gb: 10}"
            )
            yield Problem(("services", name), message, fix)


def _find_missing_build(cloud: Cloud) -> Iterator[Problem]:
    for name in cloud.of_kind(NAME):
        archive = get_settings(cloud, name).archive
        if (archive and bool(archive.url) == bool(archive.file)) or (not archive and cloud.architecture != "amd64"):
            message = Text(
                "the archive needs one source; the default build exists only for amd64",
                "压缩包须有且仅有一个来源；默认构建仅支持 amd64",
            )
            fix = Text(
                "write mysql: {archive: {file: PATH, sha256: SUM}}",
                "请写 mysql: {archive: {file: 路径, sha256: 校验和}}",
            )
            yield Problem(("services", name), message, fix)


def _find_missing_time_zone(cloud: Cloud) -> Iterator[Problem]:
    zone = cloud.time_zone or ""
    for name in cloud.of_kind(NAME) if find_time_zone(zone) and not _find_fixed_offset(zone) else ():
        if not get_settings(cloud, name).time_zone:
            message = Text(
                f"MySQL needs a fixed offset, so it cannot inherit {zone}, which has daylight saving time",
                f"MySQL 需要固定的时区偏移，无法继承有夏令时的 {zone}",
            )
            fix = Text(
                'write mysql: {time_zone: "+00:00"}, or another offset',
                '请写 mysql: {time_zone: "+00:00"} 或其他偏移',
            )
            yield Problem(("services", name), message, fix)


def _find_unmaintained_build(cloud: Cloud, name: str) -> Iterator[Problem]:
    if not get_settings(cloud, name).archive:
        message = Text("the default build of MySQL gets no security fixes", "MySQL 的默认构建没有安全更新")
        fix = Text(
            "put the vendor's current generic Linux archive of MySQL 8.4 beside the topology, "
            "and write mysql: {archive: {file: NAME, sha256: SUM}}",
            "请将厂商最新的 8.4 通用 Linux 压缩包放在拓扑旁，并写 mysql: {archive: {file: 文件名, sha256: 校验和}}",
        )
        yield Problem(("services", name, "mysql", "archive"), message, fix)


def _find_misplaced_key_options(cloud: Cloud) -> Iterator[Problem]:
    for application in list_applications(cloud):
        for need in application.list_needs("database"):
            if not need.spec.generated_keys and need.service not in cloud.of_kind(NAME):
                message = Text("only MySQL generates primary keys", "只有 MySQL 会自动生成主键")
                fix = Text("remove generated_keys", "请删除 generated_keys")
                yield Problem((*application.path, "needs", need.key, "generated_keys"), message, fix)


def _find_unsupported_uses(cloud: Cloud) -> Iterator[Problem]:
    yield from _find_misplaced_key_options(cloud)
    if not (services := cloud.of_kind(NAME)):
        return
    fix = Text("use a service of kind postgresql", "请改用 postgresql 类型的服务")
    for flow in list_data_flows(cloud):
        if any(end.service in services for end in flow.ends):
            message = Text("data flows and waves work only with PostgreSQL", "数据流与迁移批次仅支持 PostgreSQL")
            yield Problem(("waves", flow.wave) if flow.wave else ("data_flows", flow.name), message, fix)
    for application in list_applications(cloud):
        for need in (one for one in application.list_needs("database") if one.service in services):
            path = (*application.path, "needs", need.key)
            if need.spec.extensions:
                yield Problem((*path, "extensions"), Text("MySQL has no extensions", "MySQL 没有扩展"), fix)
            if need.spec.collation:
                message = Text("MySQL's tables declare their own collation", "MySQL 的排序规则由各表自行声明")
                yield Problem((*path, "collation"), message, Text("remove collation", "请删除 collation"))
            if need.spec.time_zone:
                message = Text("a MySQL service's databases share a time zone", "同一 MySQL 服务的数据库共用一个时区")
                key = f"services.{need.service}.mysql.time_zone"
                yield Problem((*path, "time_zone"), message, Text(f"set {key} instead", f"请改为设置 {key}"))
            if need.storage_name in SYSTEM_DATABASES:
                message = Text(
                    f"MySQL reserves the name {need.storage_name}", f"{need.storage_name} 是 MySQL 的保留名称"
                )
                yield Problem((*path, "name"), message, Text("choose another name", "请另取名称"))


def _find_short_rto(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.of_kind(NAME).items():
        if (tier := context.tier(service.tier)) and tier.rto < MIN_RTO:
            message = Text(f"a failover of {name} can take {MIN_RTO}s", f"{name} 的切换可能需要 {MIN_RTO}s")
            fix = Text(f"set an rto of at least {MIN_RTO}s", f"请将 rto 设为不低于 {MIN_RTO}s")
            yield Problem(("tiers", service.tier or "", "rto"), message, fix)


def _find_refused_changes(name: str, old: Service, new: Service) -> Iterator[Problem]:
    """Yield a problem for each changed setting on which the stored data depends."""
    was, now, path = old.mysql or MysqlSettings(), new.mysql or MysqlSettings(), ("services", name, "mysql")
    for key in ("lower_case_table_names", "time_zone"):
        if getattr(now, key) not in {getattr(was, key), None}:  # without a time zone, it keeps the deployed one
            message = Text(f"the data of {name} was written with another {key}", f"{name} 的数据是按另一 {key} 写入的")
            yield Problem((*path, key), message, Text("keep the earlier value", "请保留原值"))
    if was.archive and not now.archive:
        message = Text(f"{name} would return to the old default build", f"{name} 将退回较旧的默认构建")
        yield Problem((*path, "archive"), message, Text("keep the archive", "请保留该压缩包"))


def _estimate_backups(volume_gb: int, tier: Tier | None) -> BackupSpace:
    """Estimate the peak, when the daily copy is stored and the oldest has not expired yet.

    Scattered writes change most of restic's chunks, so the copies are assumed to share none. A restore needs no
    space in the object store, because it runs on the primary's host.
    """
    days, full = (tier and tier.backup_days) or DEFAULT_DAYS, volume_gb * DATA_SHARE / COMPRESSION
    # The oldest snapshot has the logs of the days before it, and after a failover so has the new primary's first.
    log_days = days + 1 + 2 * BINARY_LOG_DAYS
    return BackupSpace(fulls=(days + 2) * full, changes=0, wal=log_days * DAILY_WAL_SHARE * full, scratch=0)


def _build_failure_model(cloud: Cloud, name: str) -> tuple[DatabaseModel, Mapping[ServerSlot, HostGroup]]:
    city, dr = (get_placement(cloud, cloud.services[name], role) for role in (SiteRole.ACTIVE, SiteRole.DR))
    strict = needs_second_site(cloud, name)
    model = DatabaseModel(city, dr, EtcdModel((*city, *dr)), sync=True, strict=strict, lease_s=0, group_kind=NAME)
    return model, group_hosts("database", name, (*city, *dr))


def _list_ingress(cloud: Cloud, name: str) -> Iterator[KindIngressRule]:
    yield KindIngressRule("tcp", GROUP_PORT, SERVICE + name, "the other members of the group")
    proxies = traffic.list_naming_services(cloud, name)
    yield from traffic.admit_other_zones(cloud, name, proxies, (PORT, CHECK_PORT), "the proxies of its applications")
    stores = (store for store in cloud.of_kind("object-store") if name in traffic.list_store_databases(cloud, store))
    yield from traffic.admit_other_zones(cloud, name, stores, (STATUS_PORT,), "object stores watch for a DR takeover")


def _list_backup_ingress(cloud: Cloud, service: str) -> Iterator[KindIngressRule]:
    if cloud.services[service].kind == "object-store":
        yield from traffic.admit_other_zones(cloud, service, cloud.of_kind(NAME), (8080,), "backups of MySQL")


KIND = ServiceKindSpec(
    lifetime=Lifetime("MySQL 8.4", date(2029, 4, 30), date(2032, 4, 30)),  # from endoflife.date, January 2027
    needs=(
        ServiceDependency(
            "dns", Text("clients reach the primary through its proxies", "客户端经其代理访问主库"), many=True
        ),
        ServiceDependency(
            "object-store", Text("backups go to an object store", "备份存放于 object-store"), optional=True
        ),
    ),
    ingress=(
        KindIngressRule("tcp", PORT, ZONE, "the proxies, and members that fetch data"),
        KindIngressRule("tcp", STATUS_PORT, ZONE, "the agents ask each other", last_port=CHECK_PORT),
        KindIngressRule("tcp", STATUS_PORT, MANAGEMENT, "status, and plans"),
    ),
    ingress_of=_list_ingress,
    ingress_at=_list_backup_ingress,
    keys=("audit", "connections", "mysql"),
    downloads=list_downloads,
    find_lab_only=_find_unmaintained_build,
    name_account=name_account,
    keeps_data=True,
    replicates_data=True,
    is_database=True,
    elects_in_group=True,
    find_refused_changes=_find_refused_changes,
    choose_time_zone=choose_time_zone,
    database_port=PORT,
    internal_ports=(GROUP_PORT, STATUS_PORT, CHECK_PORT),
    backs_up_over_s3=True,
    estimate_backups=_estimate_backups,
    describe_login=_describe_login,
    drilled=True,
    shape=_build_failure_model,
    down=Text("none of its members is left", "没有剩余的成员"),
    checks=(
        TopologyCheck(
            ValidationRule(
                "T374",
                Text(
                    "A mysql service has three servers with 2 GiB or more: two in one city, and one at a DR site.",
                    "mysql 服务有三台内存不少于 2 GiB 的服务器：同城两台，灾备中心一台。",
                ),
            ),
            _find_wrong_shape,
            needs_all=True,
        ),
        TopologyCheck(
            ValidationRule(
                "T375", Text("A mysql service has a build for its hosts.", "mysql 服务须有适用于其主机的构建。")
            ),
            _find_missing_build,
            needs_all=True,
        ),
        TopologyCheck(
            ValidationRule(
                "T376",
                Text(
                    "A MySQL database has no data flows, waves, extensions, collation, time zone or reserved name; "
                    "no other database has generated keys.",
                    "MySQL 数据库不支持数据流、迁移批次、扩展、单独的排序规则与时区，也不得使用保留名称；"
                    "其他数据库不会自动生成主键。",
                ),
            ),
            _find_unsupported_uses,
            needs_all=True,
        ),
        TopologyCheck(
            ValidationRule(
                "T379",
                Text(
                    "A mysql service declares its time zone if the cloud's has daylight saving time.",
                    "云的时区有夏令时时，mysql 服务须自行声明时区。",
                ),
            ),
            _find_missing_time_zone,
        ),
    ),
    reviews=(
        error_rule(
            "T585",
            "The RTO of a mysql service is at least 30 s: MySQL needs 5 s to notice a failure, and then elects.",
            "mysql 服务的 RTO 不得低于 30 秒：MySQL 需 5 秒发现故障，随后才进行选举。",
            _find_short_rto,
        ),
    ),
)
