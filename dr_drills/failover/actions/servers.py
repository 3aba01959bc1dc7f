"""Stops, starts and wipes databases on their own hosts."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial

from dr_drills.failover.actions.tools import Tools
from dr_drills.failover.hosts.postgresql import PATHS
from dr_drills.failover.observe.evidence import Proof, ProofKind
from dr_drills.failover.observe.keys import path_of, read_first
from govcloud.errors import OutcomeUnknown, OutsideFailed
from govcloud.parallel import NoAnswer, Unknown, ask
from govcloud.text import NOTHING, Text
from health.probes.etcd import delete
from health.probes.fleet import Place
from topology.planning.steps import Case, Consent, Step
from topology.planning.world import World

STOP_SECONDS = 60.0
START_SECONDS = 60.0
WIPE_SECONDS = 600.0
PROOF_SECONDS = 240.0
"""For a host, its cloud and its site's own command, one after the other; each has a limit of its own."""
NOTHING_RUNS = "! systemctl is-active --quiet patroni && ! pgrep -u postgres -x postgres >/dev/null"
KEPT_DOWN = "/etc/systemd/system/patroni.service.d/govcloud-stopped.conf"
DROP_INS = KEPT_DOWN.rpartition("/")[0]
# A Patroni that was killed leaves its PostgreSQL running. It is disabled, so that a host that boots does not resume;
# and while the file is there any start fails, so that a play that configures the host does not resume either.
STOP = (
    f"mkdir -p {DROP_INS} && "
    "printf '# kept down by a plan, until the plan that takes it back starts it\\n[Unit]\\nAssertPathExists=!%s\\n' "
    f"{KEPT_DOWN} > {KEPT_DOWN} && sync {KEPT_DOWN} {DROP_INS} {DROP_INS}/.. && systemctl daemon-reload || exit 1; "
    "systemctl disable --now patroni; "
    f"{PATHS}if [ -e $data/postmaster.pid ]; then runuser -u postgres -- "
    "$bin/pg_ctl -D $data -m fast -w -t 30 stop; fi; "
    f"{NOTHING_RUNS}"
)
# The control file goes first, so that a wipe that is interrupted leaves nothing that passes for a database.
WIPE = f"{PATHS}{NOTHING_RUNS} && rm -f -- $data/global/pg_control && rm -rf -- $data"
# The plan has seen who leads: the host need not ask for it again, as after a boot.
START = (
    f"rm -f {KEPT_DOWN} && mkdir -p /run/patroni && touch /run/patroni/started && systemctl daemon-reload && "
    "systemctl enable --now patroni && "
    f"for folder in {DROP_INS} {DROP_INS}/../multi-user.target.wants; do [ ! -d $folder ] || sync $folder; done"
)
BY_HOST = Text("its service is disabled and no PostgreSQL runs", "服务已停用，且没有 PostgreSQL 在运行")
BY_POWER = Text("its server is shut off", "其云服务器已关机")


def prove_off(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Stop the databases of a site on their hosts, else shut their servers off, else take a person's word for it.

    A server is shut off only where a second person agreed to the step. Raises OutcomeUnknown when nobody can say so,
    OutsideFailed when a host that was entered says otherwise.
    """
    del world, case
    shuts = step.rule.consent is Consent.SECOND_PERSON
    if not tools.database.at(step.target):
        raise OutcomeUnknown(Text("it has no database to prove off", "该中心没有可证明的数据库"), where=step.target)
    told = ask({p: partial(_stopped, tools, p, shuts=shuts) for p in tools.database.at(step.target)}, PROOF_SECONDS)
    if runs := next((said for said in told.values() if isinstance(said, OutsideFailed)), None):
        raise runs
    proofs = [said for said in told.values() if isinstance(said, Proof)]
    if len(proofs) == len(told):
        tools.note(tools.proven.proven_off(step.target, proofs[0]))
        return
    if step.target in tools.vouched:
        tools.note(tools.proven.proven_off(step.target, tools.vouched[step.target]))
        return
    reasons = [said.reason for said in told.values() if isinstance(said, Unknown)]
    raise OutcomeUnknown(
        reasons[0] if reasons else NOTHING,
        where=step.target,
        fix=Text(
            "shut its servers off, or let a person who saw it vouch for it", "请关闭其云服务器，或由现场确认的人员作证"
        ),
    )


def _stopped(tools: Tools, place: Place, *, shuts: bool) -> Proof | OutsideFailed:
    """Return the proof, or what a host said that did not stop its database: no other word counts against that."""
    try:
        return _stopped_by_host(tools, place)
    except NoAnswer:
        power = tools.power
        if power is None or not (power.shut_off if shuts else power.off)(place.host):
            raise
        return Proof(ProofKind.POWER, place.site, BY_POWER)
    except OutsideFailed as error:
        return error


def _stopped_by_host(tools: Tools, place: Place) -> Proof:
    if tools.hosts is None:
        raise NoAnswer(Text("no way into the hosts", "无法登录主机"))
    tools.hosts.run(place.host, ("sh", "-c", STOP), STOP_SECONDS)
    return Proof(ProofKind.HOST, place.host, BY_HOST)


def start(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Start the databases of a site. Raises OutsideFailed when one does not."""
    del world, case
    start_all(tools, tools.database.at(step.target))


def start_all(tools: Tools, places: Iterable[Place]) -> None:
    """Start Patroni on these servers, also when they boot again; a server that is shut off is started.

    Raises OutsideFailed, NoAnswer.
    """
    wanted = tuple(places)
    tools.note(tools.proven.started(*(place.site for place in wanted)))
    _insist(ask({place: partial(_start, tools, place) for place in wanted}, START_SECONDS + 1))


def _start(tools: Tools, place: Place) -> str:
    assert tools.hosts is not None
    try:
        return tools.hosts.run(place.host, ("sh", "-c", START), START_SECONDS)
    except NoAnswer:
        if tools.power is not None:
            tools.power.start(place.host)
        raise


def rebuild_city(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Wipe the city's stopped databases, so that they are made anew from the DR primary.

    The cluster's mark that it was made must go too: with it and without data, every node waits for another one.
    Raises OutsideFailed when a database runs.
    """
    del world, step
    hosts, city = tools.hosts, tools.database.city
    assert hosts is not None
    questions = {p: partial(hosts.run, p.host, ("sh", "-c", WIPE), WIPE_SECONDS) for p in city.places}
    _insist(ask(questions, WIPE_SECONDS + 10))
    web = tools.web(5.0)
    address, keys = read_first(web, city, case.to)
    delete(web, address, path_of(keys.scope, "initialize"))
    tools.note(tools.proven.compared(forked=False))


def _insist(told: dict[Place, str | Unknown]) -> None:
    failed = {place.host: said.reason for place, said in told.items() if isinstance(said, Unknown)}
    if failed:
        raise OutsideFailed(
            Text(
                "; ".join(f"{host}: {reason.en}" for host, reason in failed.items()),
                "；".join(f"{host}：{reason.zh}" for host, reason in failed.items()),
            )
        )
