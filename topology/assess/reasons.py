"""Explains the outcome of a failure for one service or application in a sentence."""

from __future__ import annotations

from govcloud.text import NOTHING, Text
from topology.assess.database_outcomes import DataLoss, Survival
from topology.assess.failure_models import ObjectStoreModel
from topology.assess.grading import GradedOutcome
from topology.assess.outcomes import FailureOutcome
from topology.assess.subjects import APPLICATION, AssessedSubject
from topology.derived.service_kind import ServiceKindSpec, get_kind_spec
from topology.derived.timings import MAX_LAG_SECONDS
from topology.language.values import duration
from topology.model import Tier
from topology.planning.cluster_state import Tristate

_WRITES_BLOCKED = Text(
    "no synchronous standby is left, and its strict tier blocks writes without one",
    "没有可用的同步备库，其严格等级要求此时停止写入",
)
_UNMEASURED = Text(
    "its primary reaches all standbys but not the etcd quorum, which other nodes reach; this has not been measured",
    "主库能连到所有备库，却连不到 etcd 多数派，而其他节点可以：此情形未经实测",
)


def explain_outcome(subject: AssessedSubject, graded: GradedOutcome, tier: Tier | None) -> Text:
    """Explain in a sentence what a failure does to a service or application; empty if the failure has no effect."""
    prediction = graded.prediction
    if prediction.survival is Survival.NOT:
        return _WRITES_BLOCKED if prediction.leader else _explain_outage(subject)
    if prediction.survival is Survival.UNKNOWN:
        return _UNMEASURED
    parts = [
        _explain_recovery(subject, graded),
        *([_explain_data_loss(prediction, tier)] if prediction.loss is not DataLoss.NONE else []),
    ]
    if graded.late is not Tristate.NO and tier:
        parts.append(Text(f"its tier's RTO is {duration(tier.rto)}", f"等级的 RTO 为 {duration(tier.rto)}"))
    sentences = [part for part in parts if part != NOTHING]
    return Text("; ".join(part.en for part in sentences), "；".join(part.zh for part in sentences))


def _explain_outage(subject: AssessedSubject) -> Text:
    return (ServiceKindSpec() if subject.kind == APPLICATION else get_kind_spec(subject.kind)).down


def _explain_recovery(subject: AssessedSubject, graded: GradedOutcome) -> Text:
    prediction, seconds = graded.prediction, round(graded.seconds or 0)
    if prediction.survival is Survival.UNTOUCHED:
        return NOTHING
    sites = " or ".join(graded.leaders or prediction.serves), "或".join(graded.leaders or prediction.serves)
    if prediction.survival is Survival.PERSON and subject.kind == APPLICATION:
        return Text(
            f"only servers at {sites[0]} are left: an operator must redirect users there",
            f"仅剩 {sites[1]} 的服务器：须由人决定将用户引导至该处",
        )
    if prediction.survival is Survival.PERSON and isinstance(subject.failure_model, ObjectStoreModel):
        return Text(
            f"{sites[0]} still serves reads; writes stop until an operator allows it to write alone",
            f"{sites[1]} 仍可读取；写入停止，直到有人允许其单独写入",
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
