"""Builds failover and recovery plans from the observed cluster state. Pure: no I/O and no clock."""

from collections.abc import Iterator

from topology.planning import city_rules, dr_rules, forced_rules, return_rules
from topology.planning.cluster_state import ClusterState, Tristate
from topology.planning.condition_texts import describe_unmet_conditions
from topology.planning.steps import Plan, PlanContext, PlanKind, PlanRefusal, PlanStep, StepRule

RULES_BY_PLAN_KIND: dict[PlanKind, tuple[StepRule, ...]] = {
    PlanKind.SWITCHOVER: city_rules.SWITCHOVER,
    PlanKind.FAILOVER: city_rules.FAILOVER,
    PlanKind.FAILOVER_BY_LEASE: city_rules.FAILOVER_BY_LEASE,
    PlanKind.FORCED_FAILOVER: forced_rules.FORCED_FAILOVER,
    PlanKind.REPROTECT: city_rules.REPROTECT,
    PlanKind.TAKEOVER: city_rules.TAKEOVER,
    PlanKind.TAKE_BACK: city_rules.TAKE_BACK,
    PlanKind.SERVE_ALONE: city_rules.ALONE,
    PlanKind.RESTART: city_rules.RESTART,
    PlanKind.CITY_FAILOVER: dr_rules.CITY_FAILOVER,
    PlanKind.CITY_SWITCHOVER: dr_rules.CITY_SWITCHOVER,
    PlanKind.FAILBACK: dr_rules.FAILBACK,
    PlanKind.FORCED_FAILBACK: return_rules.FORCED_FAILBACK,
    PlanKind.FINISH_FAILBACK: return_rules.FINISH_FAILBACK,
}
"""The steps of each plan for all kinds of database. One list orders them, because the services share their fences."""


def build_plan(kind: PlanKind, state: ClusterState, context: PlanContext) -> Plan | PlanRefusal:
    """Return the steps of a failover or recovery plan that are not done yet, or a refusal if a precondition fails.

    Every plan keeps these invariants:
    - At most one cluster acknowledges writes.
    - No node is promoted before the lost sites are fenced and, where fencing cannot stop them, confirmed off.
    - No node that lacks an acknowledged write is promoted without a second person's approval.
    - An unknown observation never satisfies a precondition.

    Each precondition is evaluated against the state that the earlier steps are expected to produce; the executor
    evaluates it again against the observed state. Planning again after an interruption yields the rest of the plan.
    """
    steps: list[PlanStep] = []
    for step in _expand_steps(select_rules(kind, state.kind), state, context):
        if step.rule.done(state, context, step.target) is Tristate.YES:
            continue
        answer = step.rule.guard(state, context, step.target)
        if answer is not Tristate.YES:
            return PlanRefusal(step, answer, describe_unmet_conditions(step, state, context))
        steps.append(step)
        state = step.rule.expect(state, context, step.target)
    return Plan(kind, context, tuple(steps))


def select_rules(kind: PlanKind, service_kind: str) -> tuple[StepRule, ...]:
    """Return the step rules of a plan for one kind of database service.

    Raises LookupError if there are none, because an empty plan would mean that the service has already recovered.
    """
    if rules := tuple(rule for rule in RULES_BY_PLAN_KIND[kind] if service_kind in rule.kinds):
        return rules
    raise LookupError(f"the plan {kind} has no step for services of kind {service_kind}")


def find_rule_index(kind: PlanKind, step: PlanStep) -> int:
    """Return a step's position in the ordered list of step rules for this kind of plan, such as a failover."""
    return [rule.id for rule in RULES_BY_PLAN_KIND[kind]].index(step.rule.id)


def _expand_steps(rules: tuple[StepRule, ...], state: ClusterState, context: PlanContext) -> Iterator[PlanStep]:
    return (PlanStep(rule, target) for rule in rules for target in rule.targets(state, context))
