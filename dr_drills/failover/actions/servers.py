"""Stops, starts and wipes database servers over SSH."""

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
"""Covers three attempts in turn, each with its own timeout: SSH, the Nova API, and the site's power-off command."""
NOTHING_RUNS = "! systemctl is-active --quiet patroni && ! pgrep -u postgres -x postgres >/dev/null"
KEPT_DOWN = "/etc/systemd/system/patroni.service.d/govcloud-stopped.conf"
DROP_INS = KEPT_DOWN.rpartition("/")[0]
# A killed Patroni leaves PostgreSQL running, so both are stopped. The unit is disabled so that a reboot does not start
# it, and the drop-in file makes every start fail, so that an Ansible run does not start it either.
STOP = (
    f"mkdir -p {DROP_INS} && "
    "printf '# kept down by a plan, until the plan that takes it back starts it\\n[Unit]\\nAssertPathExists=!%s\\n' "
    f"{KEPT_DOWN} > {KEPT_DOWN} && sync {KEPT_DOWN} {DROP_INS} {DROP_INS}/.. && systemctl daemon-reload || exit 1; "
    "systemctl disable --now patroni; "
    f"{PATHS}if [ -e $data/postmaster.pid ]; then runuser -u postgres -- "
    "$bin/pg_ctl -D $data -m fast -w -t 30 stop; fi; "
    f"{NOTHING_RUNS}"
)
# Remove pg_control first, so that an interrupted wipe leaves nothing that looks like a valid database.
WIPE = f"{PATHS}{NOTHING_RUNS} && rm -f -- $data/global/pg_control && rm -rf -- $data"
# The plan has already observed the leader, so the marker file skips the leader check that a host runs after a boot.
START = (
    f"rm -f {KEPT_DOWN} && mkdir -p /run/patroni && touch /run/patroni/started && systemctl daemon-reload && "
    "systemctl enable --now patroni && "
    f"for folder in {DROP_INS} {DROP_INS}/../multi-user.target.wants; do [ ! -d $folder ] || sync $folder; done"
)
BY_HOST = Text("Patroni is disabled and PostgreSQL is not running", "Patroni 已停用，且 PostgreSQL 未运行")
BY_POWER = Text("the server is powered off", "云服务器已关机")


def prove_off(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Make sure a site's databases are down: stop them over SSH, else power them off, else accept an attestation.

    Servers are powered off only in steps approved by a second person. Raises OutcomeUnknown if none of the three
    confirms it, and OutsideFailed if a reachable host fails to stop its database.
    """
    del world, case
    shuts = step.rule.consent is Consent.SECOND_PERSON
    if not tools.database.at(step.target):
        raise OutcomeUnknown(
            Text("the site has no database server to stop", "该中心没有可停止的数据库服务器"),
            code="site-without-database",
            where=step.target,
        )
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
        code="power-off-unconfirmed",
        where=step.target,
        fix=Text(
            "power the site's servers off, or have someone on site attest that they are off: govcloud drill vouch",
            "请关闭该中心的云服务器，或由现场人员出具断电确认：govcloud drill vouch",
        ),
    )


def _stopped(tools: Tools, place: Place, *, shuts: bool) -> Proof | OutsideFailed:
    """Return proof that the database is down, or the host's error if stopping it failed, which overrides any proof."""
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
        raise NoAnswer(Text("no SSH access to the hosts", "无法登录主机"), code="ssh-access-missing")
    tools.hosts.run(place.host, ("sh", "-c", STOP), STOP_SECONDS)
    return Proof(ProofKind.HOST, place.host, BY_HOST)


def start(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Start the databases of a site. Raises OutsideFailed if one fails to start."""
    del world, case
    start_all(tools, tools.database.at(step.target))


def start_all(tools: Tools, places: Iterable[Place]) -> None:
    """Start and enable Patroni on these servers, powering on any that are shut off.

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
    """Wipe the city's stopped databases, so that Patroni re-creates them from the DR primary.

    The `initialize` key is deleted too: with that key and no data, every member waits for another one to bootstrap.
    Raises OutsideFailed if a database is running.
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
            ),
            code="database-command-failed",
        )
