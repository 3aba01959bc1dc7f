"""Finds the settings of a deployed cloud that change because version 2.0 has other defaults than 1.1."""

from collections.abc import Iterator
from typing import NamedTuple

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.dependencies import list_store_apps
from topology.derived.durability import needs_second_site
from topology.derived.service_kind import list_databases, list_leased_databases
from topology.derived.size_limits import compute_default_size_gb, compute_size_limit_gb
from topology.derived.timings import has_fast_failover
from topology.model import Cloud

DEFAULTS_VERSION = 2
"""The major version whose defaults a topology is read with."""
_EFFECTS = {
    "sync": Text("commits wait for the other active site", "提交将等待另一生产中心"),
    "failover": Text("an unreachable primary is replaced within seconds", "主库不可达时在数秒内切换"),
    "strict": Text(
        "commits always wait for a second site, if need be the DR site", "提交始终等待第二个中心，必要时为灾备中心"
    ),
    "size_gb": Text("writes are refused above this size", "超过此大小后拒绝写入"),
    "audit": Text("logins, privilege changes and schema changes are recorded", "将记录登录、权限变更和结构变更"),
}


class ChangedDefault(NamedTuple):
    """A key that the topology omits for a service or an application's need, with its old and its new default."""

    subject: str
    key: str
    before: str
    after: str

    @property
    def message(self) -> Text:
        effect = _EFFECTS[self.key]
        return Text(
            f"{self.subject}: the default of {self.key} changes from {self.before} to {self.after}: {effect.en}",
            f"{self.subject}：{self.key} 的默认值由 {self.before} 变为 {self.after}：{effect.zh}",
        )


def list_changed_defaults(deployed: Cloud, cloud: Cloud) -> list[ChangedDefault]:
    """Return the changed defaults of the keys that both topologies omit. Version 1 deployed the first one."""
    omitted = {(one.subject, one.key) for one in _find_changed_defaults(deployed)}
    return [one for one in _find_changed_defaults(cloud) if (one.subject, one.key) in omitted]


def _find_changed_defaults(cloud: Cloud) -> Iterator[ChangedDefault]:
    """Yield each omitted key that version 1 would have given another value."""
    leased = list_leased_databases(cloud)
    for name in list_databases(cloud):
        service = cloud.services[name]
        tier = cloud.tiers.get(service.tier or "")
        if service.sync == "city" and "sync" not in service.model_fields_set:
            yield ChangedDefault(name, "sync", "none", "city")
        if name in leased and has_fast_failover(cloud, name) and not (tier and "failover" in tier.model_fields_set):
            yield ChangedDefault(name, "failover", "lease", "fast")
        if needs_second_site(cloud, name) and not (tier and tier.strict):
            yield ChangedDefault(name, "strict", "false", "true")
        if "audit" not in service.model_fields_set:
            yield ChangedDefault(name, "audit", "false", "true")
    yield from _find_new_size_limits(cloud)


def _find_new_size_limits(cloud: Cloud) -> Iterator[ChangedDefault]:
    for store, service in cloud.of_kind("object-store").items():
        for name in list_store_apps(cloud, store):
            yield ChangedDefault(f"{name} ({store})", "size_gb", "∞", str(compute_default_size_gb(service)))
    for application in list_applications(cloud):
        for need in application.list_needs("database", "bucket", "folder"):
            if not need.spec.size_gb:
                limit = str(compute_size_limit_gb(cloud, need))
                yield ChangedDefault(f"{application.name} ({need.key})", "size_gb", "∞", limit)
