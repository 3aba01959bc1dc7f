"""Presents the right-sizing advice."""

from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from commands.usage.output import UsageCell, UsageTable, UsageView
from govcloud.errors import OutcomeUnknown
from govcloud.text import Text
from topology.model import FlavorSize

if TYPE_CHECKING:
    from operations.usage.advice import SizeAdvice

_VERDICTS = {"shrink": Text("shrink", "缩小"), "keep": Text("keep", "保持"), "unknown": Text("unknown", "未知")}
_COLUMNS = (
    Text("application or service", "应用或服务"), Text("mean CPU %", "CPU 均值 %"), Text("peak CPU %", "CPU 峰值 %"),
    Text("peak memory %", "内存峰值 %"), Text("hours measured", "测量小时数"), Text("size", "当前规格"),
    Text("advice", "建议"), Text("advised size", "建议规格"), Text("yearly savings", "年度节省额"),
)  # fmt: skip


def build_advice_view(advice: Sequence[SizeAdvice], min_hours: int) -> UsageView:
    counts = Counter(one.verdict for one in advice)
    shrink, keep, unknown = counts["shrink"], counts["keep"], counts["unknown"]
    table = UsageTable(Text("Load and advice", "负载与建议"), _COLUMNS, [_build_row(one) for one in advice])
    explanation = Text(
        f"The advice is unknown until every server runs at its declared size and was measured for {min_hours} hours.",
        f"每台服务器均按声明的规格运行且测量满 {min_hours} 小时之前，建议为“未知”。",
    )
    return UsageView(
        title=Text("Right-sizing", "规格优化"),
        verdict=Text(
            f"{shrink} to shrink, {keep} to keep, {unknown} unknown", f"缩小 {shrink}，保持 {keep}，未知 {unknown}"
        ),
        tone="unknown" if unknown else "pass",
        exit_code=OutcomeUnknown.exit_code if unknown else 0,
        summary=[explanation] if unknown else [],
        tables=[table],
        charts=[
            UsageTable(
                Text("Measured load", "实测负载"), _COLUMNS[:4], [row[:4] for row in table.rows if row[1] is not None]
            )
        ],
        details=table,
        document={"advice": [_build_entry(one) for one in advice]},
    )


def _format_size(size: FlavorSize | None) -> str:
    return f"{size.vcpus} vCPU, {size.ram_gb} GiB" if size else ""


def _build_row(one: SizeAdvice) -> tuple[UsageCell, ...]:
    loads = (None if share is None else round(100 * share) for share in (one.mean_cpu, one.peak_cpu, one.peak_memory))
    sizes = _format_size(one.declared), _VERDICTS[one.verdict], _format_size(one.advised)
    return one.name, *loads, int(one.hours), *sizes, one.yearly_savings


def _build_entry(one: SizeAdvice) -> dict[str, Any]:
    sizes = {"declared": one.declared.model_dump(), "advised": one.advised and one.advised.model_dump()}
    return {**vars(one), **sizes, "verdict": one.verdict}
