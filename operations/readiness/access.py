"""Readiness checks of what a recovery needs to start: the state, the secrets, the approvers, SSH and Nova."""

import shlex
import shutil
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime, timedelta

from dr_drills.evidence.approvals.approvers import Approvers
from dr_drills.evidence.approvals.approvers_file import load_approvers
from dr_drills.evidence.approvals.operator_identity import get_operator_names, read_operator_fingerprints
from govcloud.allowed_signers import LINE_FORM, find_bad_lines
from govcloud.errors import GateRefused, GovcloudError
from govcloud.parallel import Unknown
from govcloud.text import Text, abbreviate_names
from health.verdicts import Verdict
from operations.readiness.evidence import ReadinessProblem, RecoveryEvidence
from stacks.rollout.deployed_topology import FOLDER_TOPOLOGY, collect_topology_files, read_deployed_files, read_manifest
from stacks.rollout.joining import describe_stale_files, is_needed_for_recovery
from stacks.store.backend import StoreSilent
from stacks.store.replica_check import compare_replicas
from stacks.store.sharing import backend_url

REQUIRED_SIGNERS = 2
EXPIRY_NOTICE = timedelta(days=30)
_EDIT_APPROVERS = Text("correct the approvers file", "请修改批准人文件")


def check_backend(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    """An address does not tell which replica is at the DR site, so every replica must be current."""
    replicas = compare_replicas(evidence.workspace.home, is_needed_for_recovery)
    if not replicas:
        first = Text("set GOVCLOUD_STORE, with a replica at the DR site", "请设置 GOVCLOUD_STORE，在灾备中心保留副本")
        message = Text("there is no state backend, so the state is only on this machine", "没有状态后端，状态仅在本机")
        yield ReadinessProblem(Verdict.FAIL, "", message, evidence.suggest("plan", first=first))
    for address, found in replicas.items():
        if isinstance(found, GovcloudError):
            verdict = Verdict.UNKNOWN if isinstance(found, StoreSilent) else Verdict.FAIL
            repair = evidence.suggest("state sync", first=Text("repair this replica", "请修复该副本"))
            yield ReadinessProblem(verdict, address, found.what, found.fix if found.fix.en else repair)
        elif found:
            yield ReadinessProblem(Verdict.FAIL, address, describe_stale_files(found), evidence.suggest("state sync"))


def check_topology(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    workspace, state_folder = evidence.workspace, evidence.workspace.home.folder
    manifest, deployed = read_manifest(state_folder), read_deployed_files(state_folder)
    if manifest.ledger not in deployed:
        message = Text("the state has no copy of the topology and its address ledger", "状态中没有拓扑及地址台账的副本")
        yield ReadinessProblem(Verdict.FAIL, "", message, evidence.suggest("deploy"))
        return
    local = collect_topology_files(workspace)[0]
    different = sorted({name for name, _ in local.items() ^ deployed.items()})
    outdated = [name for name in different if name not in local or manifest.is_outdated(name, local[name])]
    if names := abbreviate_names(outdated) if outdated else None:
        folder = workspace.folder.absolute().parent if manifest.source == FOLDER_TOPOLOGY else workspace.folder
        join = shlex.join(["govcloud", "join", backend_url(workspace.home) or "STORE", "--output", str(folder)])
        yield ReadinessProblem(
            Verdict.FAIL,
            "",
            Text(f"missing here, or older than the last deployment: {names.en}", f"本机缺少或已过时：{names.zh}"),
            Text(f"unless you made this change yourself, run: {join}", f"若非您有意改动，请执行：{join}"),
        )
    if edited := [name for name in different if name not in outdated]:
        names = abbreviate_names(edited)
        message = Text(f"changed here, but not deployed: {names.en}", f"本机已修改但尚未部署：{names.zh}")
        yield ReadinessProblem(Verdict.FAIL, "", message, evidence.suggest("deploy"))


def check_secrets(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    if isinstance(error := evidence.probed, GovcloudError):
        yield ReadinessProblem(Verdict.FAIL, error.where, error.what, error.fix)


def check_approvers(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    fix = evidence.suggest("deploy", first=_EDIT_APPROVERS)
    try:
        approvers = _load_approvers(evidence)
    except GateRefused as error:
        yield ReadinessProblem(Verdict.FAIL, error.where, error.what, evidence.suggest("deploy", first=error.fix))
        return
    for number, why in find_bad_lines(approvers.text):
        correct = evidence.suggest("deploy", first=LINE_FORM)
        yield ReadinessProblem(Verdict.FAIL, f"{approvers.where}:{number}", why, correct)
    if len(signers := _list_signers(approvers, evidence.now)) < REQUIRED_SIGNERS:
        names = ", ".join(signers)
        message = Text(
            f"apart from the operator, {f'only {names}' if names else 'nobody'} has a valid entry",
            f"除操作员外，{f'只有 {names} 的条目有效' if names else '没有人的条目有效'}",
        )
        yield ReadinessProblem(Verdict.FAIL, approvers.where, message, fix)
    elif len(_list_signers(approvers, evidence.now + EXPIRY_NOTICE)) < REQUIRED_SIGNERS:
        days = EXPIRY_NOTICE.days
        message = Text(f"in {days} days, fewer than two keys will be valid", f"{days} 天后有效密钥将不足两个")
        yield ReadinessProblem(Verdict.WARNING, approvers.where, message, fix)


def check_power_off(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    """The commands are only looked up, because running them could power a server off."""
    witnesses = []
    with suppress(GateRefused):
        witnesses = _list_signers(_load_approvers(evidence), evidence.now)
    for name, site in evidence.workspace.cloud.sites.items():
        programs = {site.power_off.command[0], site.power_off.query[0]} if site.power_off else set()
        if name in evidence.dr_sites:
            continue
        if missing := ", ".join(sorted(program for program in programs if not shutil.which(program))):
            message = Text(f"the power-off command is not on this machine: {missing}", f"本机没有断电命令：{missing}")
            fix = Text("install it, or correct the site's power_off", "请安装该命令，或修正该中心的 power_off")
            yield ReadinessProblem(Verdict.WARNING if witnesses else Verdict.FAIL, name, message, fix)
        elif not programs and not witnesses:
            message = Text("there is neither a power-off command nor a witness", "既没有断电命令，也没有见证人")
            first = Text("list a witness in the approvers file", "请在批准人文件中列出见证人")
            yield ReadinessProblem(Verdict.FAIL, name, message, evidence.suggest("deploy", first=first))


def check_ssh(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    if not evidence.hosts.logins:
        yield _describe_empty_dr_site(evidence)
    for host, result in evidence.hosts.logins.items():
        if isinstance(result, Unknown):
            first = Text("check that the host is running", "请确认该主机正在运行")
            yield ReadinessProblem(Verdict.FAIL, host, result.reason, evidence.suggest("routes", first=first))


def check_nova(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    if not evidence.hosts.servers:
        yield _describe_empty_dr_site(evidence)
    for host, status in evidence.hosts.servers.items():
        if isinstance(status, Unknown):
            first = Text("check the site's entry in clouds.yaml", "请检查 clouds.yaml 中该中心的条目")
            fix = evidence.suggest("preflight", "--site", evidence.hosts.fleet.get_host(host).site, first=first)
            yield ReadinessProblem(Verdict.FAIL, host, status.reason, fix)
        elif status != "ACTIVE":
            message = Text(f"Nova reports the server as {status}", f"Nova 报告该服务器状态为 {status}")
            yield ReadinessProblem(Verdict.FAIL, host, message, evidence.suggest("recover"))


def _describe_empty_dr_site(evidence: RecoveryEvidence) -> ReadinessProblem:
    first = Text("place the databases at a site with role: dr", "请将数据库部署到 role: dr 的中心")
    message = Text("no database server is at a DR site", "灾备中心没有数据库服务器")
    return ReadinessProblem(Verdict.FAIL, "", message, evidence.suggest("deploy", first=first))


def _load_approvers(evidence: RecoveryEvidence) -> Approvers:
    workspace = evidence.workspace
    return load_approvers(workspace.source, workspace.cloud, workspace.home.folder, "anyone")


def _list_signers(approvers: Approvers, at: datetime) -> list[str]:
    """Return one name for each person, other than the operator, whose signature would be accepted at that time."""
    people: dict[frozenset[str], str] = {}
    own_names, own_keys = get_operator_names(), read_operator_fingerprints()
    for name, key in approvers.list_signers(at):
        names, keys = approvers.find_identities(key, name)
        if not (names & own_names or keys & own_keys):
            people.setdefault(keys, name)
    return list(people.values())
