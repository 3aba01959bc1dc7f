"""The preflight check of the rules that Neutron puts into every new security group."""

from collections.abc import Iterator

from govcloud.text import Text
from health.preflight.check import PreflightCheck, PreflightFinding, failed, noted, unknown
from health.preflight.facts import SiteFacts, require_fact
from health.preflight.requirements import SiteRequirements

_EGRESS_COMMAND = "openstack default security group rule create --egress --ethertype IPv4 --for-custom-sg"


def _check_rule_templates(_: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    templates = require_fact(facts.rule_templates)
    if templates is None:
        return  # before 2023.2, Neutron always allows all egress and nothing else
    egress = [rule for rule in templates if rule.direction == "egress" and rule.is_ipv4]
    needed = Text(
        "IPv4 egress from the servers to each other and to the other sites", "服务器之间及到其他中心的 IPv4 出站连接"
    )
    request = Text(_EGRESS_COMMAND, _EGRESS_COMMAND)
    if not egress:
        yield failed(
            Text("new security groups allow no IPv4 egress", "新建的安全组不允许任何 IPv4 出站连接"), needed, request
        )
    elif all(rule.restriction for rule in egress):
        allowed = "; ".join(rule.restriction for rule in egress)
        observed = Text(
            f"new security groups allow only this egress: {allowed}", f"新建的安全组只允许以下出站连接：{allowed}"
        )
        yield unknown(observed, needed, request)
    if ingress := "; ".join(rule.restriction or "*" for rule in templates if rule.direction == "ingress"):
        yield noted(
            Text(
                f"Neutron adds ingress rules to every new security group, and `govcloud drift` reports them: {ingress}",
                f"Neutron 会为每个新建的安全组添加入站规则，`govcloud drift` 会将其列出：{ingress}",
            )
        )


SECURITY_GROUP_CHECK = PreflightCheck(
    "P13",
    Text("security groups", "安全组"),
    Text(
        "Neutron's default rules for new security groups allow all IPv4 egress.",
        "Neutron 为新建安全组添加的默认规则允许全部 IPv4 出站连接。",
    ),
    _check_rule_templates,
    reads=("rule_templates",),
    applies=lambda needs: bool(needs.servers),
)
