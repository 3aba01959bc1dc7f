"""Review rules for software whose security fixes end.

Debian keeps patching its packages after their own projects have stopped, and a host can get a later version only with
a later release. So the causes are the Debian releases, and the kinds that Debian does not package.
"""

from collections.abc import Iterator
from datetime import timedelta

from govcloud.text import NOTHING, Text, abbreviate_names
from topology.derived.service_kind import get_kind_spec
from topology.diagnostics.rules import Path, Problem
from topology.kind_names import SERVICE_KIND_NAMES
from topology.model import Cloud
from topology.model.lifetimes import DEBIAN, Lifetime
from topology.review.context import ReviewContext, note_rule, warning_rule

WARNING_PERIOD = timedelta(days=180)


def _list_products(cloud: Cloud) -> Iterator[tuple[Lifetime, Path, list[str]]]:
    """Yield each product in use, with its place and its services. Other servers may run any operating system."""
    for suite, lifetime in DEBIAN.items():
        if services := [name for name in cloud.services if cloud.release_of(name) == suite]:
            yield lifetime, ("images", min(cloud.services[name].image for name in services)), services
    for kind in SERVICE_KIND_NAMES:
        if (own := get_kind_spec(kind).lifetime) and (services := sorted(cloud.of_kind(kind))):
            yield own, ("services", services[0]), services


def _describe_dropped(cloud: Cloud, product: Lifetime, services: list[str]) -> Text:
    kinds = {cloud.services[name].kind for name in services}
    if names := ", ".join(name for kind, name in product.dropped.items() if kind in kinds):
        return Text(f"; its {names} already gets no fixes", f"；其中的 {names} 已不再有安全更新")
    return NOTHING


def _find_reduced_support(context: ReviewContext) -> Iterator[Problem]:
    for product, path, services in _list_products(context.cloud):
        if product.full_support < context.support_date < (warned := product.last_fixes - WARNING_PERIOD):
            names, dropped = abbreviate_names(services), _describe_dropped(context.cloud, product, services)
            message = Text(
                f"{product.name}, used by {names.en}, has only long-term support, until {product.last_fixes}"
                f"{dropped.en}; this note becomes a warning on {warned}",
                f"{names.zh} 使用的 {product.name} 仅剩长期支持，至 {product.last_fixes} 为止{dropped.zh}；"
                f"本提示自 {warned} 起变为警告",
            )
            yield Problem(path, message, product.fix)


def _find_ending_support(context: ReviewContext) -> Iterator[Problem]:
    for product, path, services in _list_products(context.cloud):
        if context.support_date >= product.last_fixes - WARNING_PERIOD:
            names, dropped = abbreviate_names(services), _describe_dropped(context.cloud, product, services)
            message = Text(
                f"{product.name}, used by {names.en}, gets no security fixes after {product.last_fixes}{dropped.en}",
                f"{names.zh} 使用的 {product.name} 在 {product.last_fixes} 之后没有安全更新{dropped.zh}",
            )
            yield Problem(path, message, product.fix)


END_OF_LIFE_REVIEWS = (
    note_rule(
        "T618",
        "The services' Debian release and MySQL have full support.",
        "各服务的 Debian 版本和 MySQL 处于完整支持期内。",
        _find_reduced_support,
    ),
    warning_rule(
        "T619",
        f"The services' Debian release and MySQL get security fixes for more than {WARNING_PERIOD.days} days.",
        f"各服务的 Debian 版本和 MySQL 的安全更新须剩余 {WARNING_PERIOD.days} 天以上。",
        _find_ending_support,
    ),
)
