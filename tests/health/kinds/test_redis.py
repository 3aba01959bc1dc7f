"""The health rules of a Redis service."""

import pytest

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.kinds.redis import RULES, CacheView

PRIMARY, REPLICA, DETACHED = ({"c": {"is_serving": a, "is_replicating": b}} for a, b in ((1, 0), (0, 1), (0, 0)))


@pytest.mark.parametrize(
    ("readings", "expected"),
    [
        ((PRIMARY, REPLICA, REPLICA), set()),
        ((PRIMARY, REPLICA, PRIMARY), {("S48", "fail")}),
        ((PRIMARY, DETACHED, {"c": None}), {("S49", "fail")}),
        ((Unknown(Text("timeout", "超时")), REPLICA, REPLICA), {("S48", "unknown"), ("S49", "unknown")}),
    ],
)
def test_each_fault_has_its_rule(readings, expected) -> None:
    """A host that does not answer may be the primary."""
    view = CacheView("caches", dict(zip("abc", readings, strict=True)))
    assert {(rule.id, str(finding.verdict)) for rule in RULES for finding in rule.evaluate(view)} == expected
