"""Derives each application's disaster recovery protection: whether its data is replicated, backed up and probed."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cached_property
from types import MappingProxyType
from typing import Any

from govcloud.text import NOTHING, Text
from topology.derived.applications import DeclaredApplication, ResolvedNeed, list_applications
from topology.derived.history import list_needs_without_history
from topology.model import Cloud


class ProtectionState(StrEnum):
    """An application's level of disaster recovery protection, best first."""

    PROTECTED = "protected"
    UNVERIFIED = "unverified"
    CLAIMED = "claimed"
    UNPROTECTED = "unprotected"

    @property
    def label(self) -> Text:
        return _LABELS[self]

    @property
    def rank(self) -> int:
        """The rank of this protection state, from 0 (protected) to 3 (unprotected)."""
        return _RANKS[self]


class ProtectionCause(StrEnum):
    """The reason for an application's disaster recovery protection state, such as a missing probe."""

    REPLICATED = "replicated"
    STATELESS = "stateless"
    NO_PROBE = "no-probe"
    OWN_REPLICATION = "own-replication"
    VOLUME = "volume"
    UNDECLARED = "undeclared"
    SINGLE_SITE = "single-site"
    NO_HISTORY = "no-history"
    DEPENDENCY = "dependency"
    NOT_COPIED = "not-copied"
    COPIED = "copied"
    """The servers are copied whole. Only a recent test boot, which the topology cannot show, makes them protected."""


ObservedCopies = Mapping[str, tuple[ProtectionState, Text, Text]]
"""The state, reason and fix that recovery points show, by the name of an application whose servers are copied."""
_UNOBSERVED: ObservedCopies = MappingProxyType({})
_RANKS = {state: rank for rank, state in enumerate(ProtectionState)}
_LABELS = {
    ProtectionState.PROTECTED: Text("protected", "已保护"),
    ProtectionState.UNVERIFIED: Text("unverified", "未验证"),
    ProtectionState.CLAIMED: Text("department's claim", "部门自行声明"),
    ProtectionState.UNPROTECTED: Text("unprotected", "未保护"),
}
_DECLARE_DATA = Text(
    "keep the application's data in a replicated service (needs: {db: {database: SERVICE}}, with data: needs); "
    "or write data: none "
    "if it keeps no data, or data: own-replication if the department replicates the data itself; "
    "or copy its servers with protect: {to: SITE}",
    "请将数据存入有副本的服务（needs: {db: {database: 服务名}}，并写 data: needs）；不保存数据则写 data: none，"
    "由部门自行复制则写 data: own-replication；或用 protect: {to: 中心} 整机复制其服务器",
)
_ADD_TRANSACTION = Text(
    "add probe: {write: [...], read: [...]} (docs/how-to/applications.md#probes)",
    "请添加 probe: {write: [...], read: [...]}（见 docs/zh/applications.md#探针）",
)
_ADD_READINESS = Text(
    "add port: PORT and probe: {ready: /PATH} (docs/how-to/applications.md#probes)",
    "请添加 port: 端口 和 probe: {ready: /路径}（见 docs/zh/applications.md#探针）",
)


@dataclass(frozen=True)
class Protection:
    """An application's disaster recovery protection state, with the reason and a suggestion to improve it."""

    application: DeclaredApplication
    state: ProtectionState
    cause: ProtectionCause
    reason: Text
    fix: Text = NOTHING

    @property
    def is_pass(self) -> bool:
        return self.state is ProtectionState.PROTECTED

    def document(self) -> dict[str, Any]:
        """Return the protection state as JSON values, with texts in both languages."""
        current = self.application.current_name
        return {
            "name": self.application.name,
            **({"current_name": current} if current != self.application.name else {}),
            "title": self.application.title._asdict(),
            "tier": self.application.spec.tier,
            "managed": self.application.is_managed,
            "protection": str(self.state),
            "cause": str(self.cause),
            "reason": self.reason._asdict(),
            "fix": self.fix._asdict(),
        }


def assess_protection(cloud: Cloud, application: DeclaredApplication) -> Protection:
    """Return an application's disaster recovery protection: the worst of its own and that of its dependencies."""
    return _ProtectionResolver(cloud).resolve(application)


def list_protection(cloud: Cloud, observed: ObservedCopies = _UNOBSERVED) -> tuple[Protection, ...]:
    """Return the disaster recovery protection state of every application, in file order."""
    resolver = _ProtectionResolver(cloud, observed)
    return tuple(resolver.resolve(application) for application in list_applications(cloud))


def label_application(application: DeclaredApplication) -> Text:
    """Return an application's title followed by its name, or only the name if it has no title."""
    name, title = application.current_name, application.title
    return title if title == Text(name, name) else Text(f"{title.en} ({name})", f"{title.zh}（{name}）")


def label_applications(applications: Collection[DeclaredApplication]) -> dict[str, Text]:
    """Return each application's display name, by name: its title, followed by its name if the title is not unique."""
    titles = {one.name: one.title for one in applications}
    uses = Counter(text for title in titles.values() for text in set(title))
    return {
        one.name: titles[one.name] if max(uses[text] for text in titles[one.name]) == 1 else label_application(one)
        for one in applications
    }


def list_data_needs(application: DeclaredApplication) -> tuple[ResolvedNeed, ...]:
    """Return the `needs` entries that hold an application's data: its databases, buckets and replicated folders."""
    return application.list_needs("database", "bucket", "folder")


def _find_uncopied_disks(cloud: Cloud, application: DeclaredApplication) -> Protection | None:
    """Return why the disks of an application without `protect` leave it unprotected, if they do."""
    spec = application.spec
    # Even without data, govcloud cannot rebuild existing servers elsewhere.
    if spec.servers and spec.data != "own-replication":
        reason = Text("nothing copies its existing servers to another site", "其已有服务器在其他中心没有副本")
        fix = Text(
            "add protect: {to: SITE} (docs/how-to/servers.md)",
            "请添加 protect: {to: 中心}（见 docs/zh/servers.md）",
        )
        return Protection(application, ProtectionState.UNPROTECTED, ProtectionCause.NOT_COPIED, reason, fix)
    template = cloud.templates.get(spec.template or "")
    if spec.data is None and template and template.volume_gb:
        reason = Text(
            f"nothing replicates its {template.volume_gb} GB volume to another site",
            f"其 {template.volume_gb} GB 数据卷在其他中心没有副本",
        )
        return Protection(application, ProtectionState.UNPROTECTED, ProtectionCause.VOLUME, reason, _DECLARE_DATA)
    if spec.data in {None, "needs"} and not list_data_needs(application):
        reason = Text(
            "the application does not declare where it keeps its data, so the data is not replicated",
            "未声明数据保存在何处，因此没有副本",
        )
        return Protection(application, ProtectionState.UNPROTECTED, ProtectionCause.UNDECLARED, reason, _DECLARE_DATA)
    return None


def assess_own_protection(cloud: Cloud, application: DeclaredApplication) -> Protection:
    """Return an application's disaster recovery protection, ignoring the applications that it depends on."""
    spec = application.spec
    if not spec.protect and (uncopied := _find_uncopied_disks(cloud, application)):
        return uncopied
    for service in (need.service for need in list_data_needs(application) if need.service):
        if service not in cloud.services or sum(map(bool, cloud.services[service].placement.values())) < 2:
            reason = Text(f"its data is in {service}, which has no second site", f"其数据所在的 {service} 只有一个中心")
            fix = Text(
                f"add a second site to services.{service}.placement",
                f"请在 services.{service}.placement 中添加第二个中心",
            )
            return Protection(application, ProtectionState.UNPROTECTED, ProtectionCause.SINGLE_SITE, reason, fix)
    if spec.data == "own-replication" and not spec.protect:
        reason = Text(
            "the department claims to replicate its data by its own means; govcloud cannot check this",
            "部门声明自行复制其数据，govcloud 无法核实",
        )
        return Protection(application, ProtectionState.CLAIMED, ProtectionCause.OWN_REPLICATION, reason)
    if bare := list_needs_without_history(cloud, application):
        return _describe_missing_history(application, bare)
    # Declared servers that keep no data on their disks are protected without their copies.
    if spec.protect and (spec.servers or spec.data not in {"none", "needs"}):
        return _assess_copies(application, spec.protect.to)
    return _assess_probe(application)


def _assess_copies(application: DeclaredApplication, target: str) -> Protection:
    reason = Text(
        f"its servers are copied to {target}, but only current recovery points and a recent test boot prove that",
        f"其服务器整机复制到 {target}，但须有最新的恢复点和近期的启动测试才能证实",
    )
    fix = Text(
        "run `govcloud protect test`, then `govcloud status`",
        "请执行 `govcloud protect test`，再执行 `govcloud status`",
    )
    return Protection(application, ProtectionState.UNVERIFIED, ProtectionCause.COPIED, reason, fix)


def _describe_missing_history(application: DeclaredApplication, needs: list[ResolvedNeed]) -> Protection:
    keys = [need.key for need in needs]
    reason = Text(
        f"replicated, not backed up: deleted or overwritten data in {', '.join(keys)} cannot be restored",
        f"有副本但没有备份：{'、'.join(keys)} 中被删除或覆盖的数据无法恢复",
    )
    fix = Text("remove `history_gb: 0`", "请删除 `history_gb: 0`")
    if needs[0].kind == "database":
        fix = Text("add a service of kind object-store for the backups", "请添加 object-store 类型的服务以保存备份")
    return Protection(application, ProtectionState.UNPROTECTED, ProtectionCause.NO_HISTORY, reason, fix)


def _assess_probe(application: DeclaredApplication) -> Protection:
    """Return `protected` or `unverified`, depending on its probe, for an application without unreplicated data."""
    probe = application.spec.probe
    has_transaction = bool(probe and probe.write and probe.read)
    if application.spec.data == "none":
        if has_transaction or (probe and probe.ready):
            reason = Text(
                "the application keeps no data, and a probe checks that it works", "不保存数据，且有探测检查其是否正常"
            )
            return Protection(application, ProtectionState.PROTECTED, ProtectionCause.STATELESS, reason)
        reason = Text(
            "the application keeps no data, but no probe checks that it works", "不保存数据，但没有探测检查其是否正常"
        )
        return Protection(application, ProtectionState.UNVERIFIED, ProtectionCause.NO_PROBE, reason, _ADD_READINESS)
    if has_transaction:
        reason = Text(
            "its data is replicated and backed up, and a probe writes a record and reads it back",
            "数据有副本和备份，且有探测写入记录并读回",
        )
        return Protection(application, ProtectionState.PROTECTED, ProtectionCause.REPLICATED, reason)
    reason = Text(
        "its data is replicated, but no probe writes a record and reads it back", "数据有副本，但没有探测写入记录并读回"
    )
    # Without servers, only an `sql` step can run.
    fix = _ADD_TRANSACTION if application.spec.template or application.list_needs("database") else NOTHING
    return Protection(application, ProtectionState.UNVERIFIED, ProtectionCause.NO_PROBE, reason, fix)


class _ProtectionResolver:
    """Computes each application's disaster recovery protection, including its direct and indirect dependencies."""

    def __init__(self, cloud: Cloud, observed: ObservedCopies = _UNOBSERVED) -> None:
        self._cloud, self._observed = cloud, observed
        self._own: dict[str, Protection] = {}

    def resolve(self, application: DeclaredApplication) -> Protection:
        own = self._assess_own(application)
        worst = max((own, *map(self._assess_own, self._list_needed(application))), key=lambda one: one.state.rank)
        if worst is own:
            return own
        title = worst.application.title
        reason = Text(f"it depends on {title.en}: {worst.reason.en}", f"依赖{title.zh}：{worst.reason.zh}")
        fix = Text(f"protect {worst.application.name} first", f"请先保护 {worst.application.name}")
        return Protection(application, worst.state, ProtectionCause.DEPENDENCY, reason, fix)

    def _assess_own(self, application: DeclaredApplication) -> Protection:
        if application.name not in self._own:
            own = assess_own_protection(self._cloud, application)
            if own.cause is ProtectionCause.COPIED and application.name in self._observed:
                state, reason, fix = self._observed[application.name]
                own = replace(own, state=state, reason=reason, fix=fix)
            self._own[application.name] = own
        return self._own[application.name]

    def _list_needed(self, application: DeclaredApplication) -> Iterator[DeclaredApplication]:
        """Yield each direct or indirect dependency of an application once, even if the dependencies form a cycle."""
        seen, pending = {application.name}, [application]
        while pending:
            for need in pending.pop().list_needs("application"):
                needed = self._by_name.get(need.spec.application or "")
                if needed and needed.name not in seen:
                    seen.add(needed.name)
                    pending.append(needed)
                    yield needed

    @cached_property
    def _by_name(self) -> dict[str, DeclaredApplication]:
        return {application.name: application for application in list_applications(self._cloud)}
