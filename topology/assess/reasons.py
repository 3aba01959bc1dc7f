"""Explains the outcome of a failure for one service or application in a sentence."""

from govcloud.text import NOTHING, Text
from topology.assess.database_outcomes import DataLoss, FailureOutcome, Survival
from topology.assess.grading import Grade, GradedOutcome
from topology.assess.outage_phases import CACHE_ELECTION, CACHE_TAKEOVER, COPY_BOOT, SERVE_ALONE_PHASE
from topology.assess.subjects import APPLICATION, AssessedSubject
from topology.derived.protection import ProtectionCause, ProtectionState
from topology.derived.service_kind import ServiceKindSpec, get_kind_spec
from topology.derived.timings import MAX_LAG_SECONDS
from topology.failure_model.services import ApplicationModel, ObjectStoreModel
from topology.model import Tier
from topology.model.values import duration
from topology.planning.cluster_state import Tristate

_WRITES_BLOCKED = Text(
    "its commits need a second site, but the primary reaches none",
    "其提交需要第二个中心确认，但主库无法连通任何一个",
)
_UNMEASURED = Text(
    "the primary reaches all standbys but not the etcd quorum, which other nodes reach; this case is untested",
    "主库能连到所有备库，却连不到 etcd 多数派，而其他节点可以：此情形未经实测",
)
_SERVES_ALONE = Text(
    "no second site is left to confirm commits, so writes wait until one returns or a second person approves "
    "`govcloud recover --alone`",
    "没有第二个中心可确认提交，写入须等待其恢复，或由第二人批准 `govcloud recover --alone`",
)
_VOLUME_LOST = Text(
    "the data on the lost site's volumes is lost, because nothing replicates it: the RPO is not met",
    "失效中心数据卷上的数据没有副本，随之丢失：未达到 RPO",
)
_DATA_SERVICE_DOWN = Text("a database or object store that it needs is down", "其依赖的数据库或对象存储已中断")
_EXISTING_DOWN = Text(
    "one of its existing servers is lost or cannot work, and no copy can take over",
    "其已有服务器失效或无法工作，且没有可接替的副本",
)
_CACHE_LOSSES = {
    CACHE_ELECTION: Text("the cache can lose its last writes", "缓存可能丢失最近的写入"),
    CACHE_TAKEOVER: Text("the cache starts empty", "缓存将被清空"),
}
_PROTECTION_GAPS = {
    ProtectionCause.NO_PROBE: Text(
        "unverified: the application has no probe to verify its recovery", "未验证：没有探测能证明其已恢复"
    ),
    ProtectionCause.OWN_REPLICATION: Text(
        "the department claims to replicate its data, which govcloud cannot check",
        "部门声明自行复制数据，govcloud 无法核实",
    ),
    ProtectionCause.COPIED: Text(
        "unverified: only a test boot shows that its copies work", "未验证：其整机副本是否可用须由启动测试证明"
    ),
    ProtectionCause.NOT_COPIED: Text("unprotected: nothing copies its servers", "未保护：其服务器没有副本"),
    ProtectionCause.VOLUME: Text("unprotected: nothing replicates its volumes", "未保护：其数据卷没有副本"),
    ProtectionCause.UNDECLARED: Text(
        "unprotected: the application does not declare where it keeps its data", "未保护：未声明数据保存在何处"
    ),
    ProtectionCause.NO_HISTORY: Text("unprotected: the application's data has no backup", "未保护：其数据没有备份"),
    ProtectionCause.SINGLE_SITE: Text(
        "unprotected: the application's data is at one site only", "未保护：其数据只在一个中心"
    ),
}
_DEPENDENCY_GAPS = {
    ProtectionState.UNVERIFIED: Text(
        "it depends on an application whose recovery no probe or test boot verifies",
        "其依赖的应用未经探测或启动测试验证",
    ),
    ProtectionState.CLAIMED: Text(
        "it depends on an application whose replication is declared by its department but not checked",
        "其依赖的应用仅由部门声明自行复制",
    ),
    ProtectionState.UNPROTECTED: Text("it needs an unprotected application", "其依赖的应用未受保护"),
}


def explain_outcome(subject: AssessedSubject, graded: GradedOutcome, tier: Tier | None) -> Text:
    """Explain in a sentence what a failure does to a service or application; empty if the failure has no effect."""
    prediction = graded.prediction
    lost_volume = _VOLUME_LOST if prediction.loss is DataLoss.UNREPLICATED else NOTHING
    if prediction.survival is Survival.NOT:
        return _join_clauses(
            _WRITES_BLOCKED if prediction.leader else _explain_outage(subject, prediction), lost_volume
        )
    if prediction.survival is Survival.UNKNOWN:
        return _UNMEASURED
    recovery = _SERVES_ALONE if SERVE_ALONE_PHASE in prediction.phases else _explain_recovery(subject, graded)
    if prediction.point_age_s or COPY_BOOT in prediction.phases:
        recovery = _explain_copy_failover(graded)
    parts = [recovery, _explain_program_start(prediction), lost_volume]
    parts += (text for phase, text in _CACHE_LOSSES.items() if phase in prediction.phases)
    if prediction.point_age_s:
        age = duration(prediction.point_age_s)
        parts.append(
            Text(
                f"writes since the last recovery point are lost (up to {age})",
                f"最近恢复点之后的写入会丢失（至多 {age}）",
            )
        )
    elif prediction.loss is DataLoss.UNSENT:
        parts.append(_explain_data_loss(prediction, tier))
    if graded.late is not Tristate.NO and tier:
        parts.append(Text(f"its tier's RTO is {duration(tier.rto)}", f"等级的 RTO 为 {duration(tier.rto)}"))
    gap = subject.protection
    if gap and subject.lacks_protection and graded.grade is Grade.UNKNOWN:
        reason = _PROTECTION_GAPS.get(gap.cause) or _DEPENDENCY_GAPS[gap.state]
        expected = _join_clauses(*parts)
        return Text(f"{reason.en}; by design, {expected.en}", f"{reason.zh}；按设计，{expected.zh}")
    return _join_clauses(*parts)


def _join_clauses(*parts: Text) -> Text:
    clauses = [part for part in parts if part != NOTHING]
    return Text("; ".join(part.en for part in clauses), "；".join(part.zh for part in clauses))


def _explain_outage(subject: AssessedSubject, prediction: FailureOutcome) -> Text:
    model = subject.failure_model
    if prediction.data_survival is Survival.NOT:
        return _DATA_SERVICE_DOWN
    if isinstance(model, ApplicationModel) and model.servers[-1].is_existing:
        return _EXISTING_DOWN
    if isinstance(model, ApplicationModel) and not (
        model.servers[-1].dns or model.servers[-1].caches or model.stores or len(model.servers) > 1
    ):
        return ServiceKindSpec().down
    return get_kind_spec(subject.kind).down


def _sum_time_limits(prediction: FailureOutcome) -> float:
    return sum(phase.seconds for phase in prediction.phases if phase.is_time_limit)


def _explain_program_start(prediction: FailureOutcome) -> Text:
    if not (limit := _sum_time_limits(prediction)):
        return NOTHING
    return Text(
        f"the program's start-up time adds to the outage, and only a drill can measure it (at most {limit:g} s)",
        f"另需程序启动的时间，只能由演练测得（至多 {limit:g} 秒）",
    )


def _explain_copy_failover(graded: GradedOutcome) -> Text:
    seconds = round((graded.seconds or 0) - _sum_time_limits(graded.prediction))
    return Text(
        f"a second person must approve starting servers from their copies, which then takes about {seconds} s",
        f"须由第二人批准以整机副本启动服务器，其后约需 {seconds} 秒",
    )


def _explain_recovery(subject: AssessedSubject, graded: GradedOutcome) -> Text:
    prediction = graded.prediction
    seconds = round((graded.seconds or 0) - _sum_time_limits(prediction))
    if prediction.survival is Survival.UNTOUCHED:
        return NOTHING
    follows_primary = subject.kind != APPLICATION or prediction.data_survival is Survival.PERSON
    names = graded.leaders if graded.leaders and follows_primary else prediction.serves
    sites = " or ".join(names), "或".join(names)
    if prediction.survival is Survival.PERSON and not follows_primary and CACHE_TAKEOVER not in prediction.phases:
        return Text(
            f"only servers at {sites[0]} are left: an operator must redirect users there",
            f"仅剩 {sites[1]} 的服务器：须由人决定将用户引导至该处",
        )
    if prediction.survival is Survival.PERSON and isinstance(subject.failure_model, ObjectStoreModel):
        return Text(
            f"{sites[0]} still serves reads; writes stop until an operator allows it to write alone",
            f"{sites[1]} 仍可读取；写入停止，直到有人允许其单独写入",
        )
    if prediction.survival is Survival.PERSON and not seconds:
        return Text(
            f"its object store accepts writes again once an operator allows {sites[0]} to write alone",
            f"须有人允许 {sites[1]} 单独写入，其对象存储才恢复写入",
        )
    if prediction.survival is Survival.PERSON:
        usual = round(graded.usual or 0)
        by_hand = Text(
            f", or {seconds} s if someone must check that the lost sites are off",
            f"；若须有人查看失效中心是否已停止，则约 {seconds} 秒",
        )
        more = by_hand if seconds > usual else NOTHING
        return Text(
            f"an operator must decide to fail over to {sites[0]}, which then takes about {usual} s{more.en}",
            f"须由人决定由 {sites[1]} 接管，其后步骤约 {usual} 秒{more.zh}",
        )
    after = Text(f", after about {seconds} s", f"，约 {seconds} 秒后") if seconds else NOTHING
    return Text(f"service continues automatically at {sites[0]}{after.en}", f"由 {sites[1]} 自动继续服务{after.zh}")


def _explain_data_loss(prediction: FailureOutcome, tier: Tier | None) -> Text:
    en, zh = (
        f"writes that {prediction.leader} has not received yet are lost",
        f"尚未送达 {prediction.leader} 的写入会丢失",
    )
    if tier is None:
        return Text(en, zh)
    allowed = duration(tier.rpo) if tier.rpo else "none"
    most = f"at most {MAX_LAG_SECONDS} s of writes if replication was healthy"
    return Text(
        f"{en} ({most}; its tier allows {allowed})",
        f"{zh}（此前一切正常时至多 {MAX_LAG_SECONDS} 秒；等级允许：{duration(tier.rpo) if tier.rpo else '零丢失'}）",
    )
