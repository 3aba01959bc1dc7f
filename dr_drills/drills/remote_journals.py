"""Finds the copies of drill journals in the cloud's etcd, so that a drill can be resumed and verified from any site."""

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from dr_drills.drills.failover_tools import FailoverTools, build_fleet
from dr_drills.drills.runs import RecordedRun, find_run
from dr_drills.evidence.approvals.break_glass import list_unfinished_runs_without_quorum
from dr_drills.evidence.journal.etcd_client import EtcdClient, build_etcd_clients
from dr_drills.evidence.journal.etcd_store import read_etcd_head
from dr_drills.evidence.journal.event import parse_event
from dr_drills.evidence.journal.failover_agents import read_failovers
from dr_drills.evidence.journal.head_archive import HeadArchive, list_head_archives
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.replication import ReplicationTargets, fetch_runs
from dr_drills.evidence.journal.verify import JournalHead
from govcloud.errors import AnswerNo, GovcloudError, InputInvalid, OutsideFailed, WrongUsage
from govcloud.home import get_state_directory, get_state_root, list_local_clouds
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from inventories.loading import use_topology_routes
from inventories.operator_credentials import issue_operator_credentials
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.derived.service_kind import list_leased_databases
from topology.derived.timings import has_fast_failover

NoteCallback = Callable[[Text], None]


def get_journal_replicas(tools: FailoverTools) -> ReplicationTargets:
    """Return the remote locations to which a cloud's run journals are replicated."""
    return ReplicationTargets.from_clusters(
        build_etcd_clients(tools.deployed.fleet, tools.credentials),
        list_head_archives(tools.deployed.cloud, tools.deployed.home),
    )


def load_journal_replicas(deployed: DeployedCloud) -> ReplicationTargets:
    """Return the remote journal locations, leaving out etcd if the cloud's credentials are unavailable."""
    hosts, note = deployed.registry, deployed.note
    places = list_head_archives(deployed.cloud, deployed.home)
    try:
        if (found := deployed.operator) is None:
            return ReplicationTargets.from_clusters((), places)
        use_topology_routes(hosts, deployed.path, os.environ, note)
        return ReplicationTargets.from_clusters(
            build_etcd_clients(build_fleet(hosts), ProbeCredentials.from_operator_keys(found)), places
        )
    except GovcloudError as error:
        note(Text(error.say("en"), error.say("zh")))
        return ReplicationTargets.from_clusters((), places)


def fetch_failovers(deployed: DeployedCloud) -> list[dict[str, Any]] | None:
    """Return the automatic failovers that etcd has recorded, or None with a note if they cannot be read."""
    cloud, note = deployed.cloud, deployed.note
    if not any(has_fast_failover(cloud, name) for name in list_leased_databases(cloud)):
        return []
    try:
        if (keys := deployed.operator) is None:
            return None  # The cloud was never configured from this state directory.
        use_topology_routes(deployed.registry, deployed.path, os.environ, note)
        return read_failovers(build_fleet(deployed.registry), ProbeCredentials.from_operator_keys(keys))
    except GovcloudError as error:
        note(Text(f"automatic failovers cannot be read: {error.say('en')}", f"无法读取自动切换记录：{error.say('zh')}"))
        return None


@dataclass(frozen=True)
class EtcdUnavailable:
    """The result when unfinished drills cannot be looked up because the cross-site etcd cluster has no quorum.

    `remembered` lists the unfinished drill runs found in a single etcd member's local data.
    """

    store: str
    remembered: tuple[str, ...]

    @property
    def fix(self) -> Text:
        if not self.remembered:
            return Text("restore the links and sites first, then retry", "请先恢复线路和数据中心，然后重试")
        run = self.remembered[-1]
        return Text(
            f"an etcd member has a record of run {run}; once the lost sites are fenced, run: "
            f"govcloud drill resume TOPOLOGY {run} --break-glass",
            f"有 etcd 成员记录了 {run}；确认失联中心已隔离后执行：govcloud drill resume 拓扑文件 {run} --break-glass",
        )

    def build_error(self) -> OutsideFailed:
        """Return the error for when etcd has no quorum, so other machines' unfinished drills cannot be looked up."""
        what = Text(
            "this machine has no unfinished run, and other controllers cannot be checked because etcd has no quorum",
            "本机没有未结束的演练，而 etcd 没有多数派，无法确认其他运维终端是否留有未结束的演练",
        )
        return OutsideFailed(what, code="open-runs-unknown", where=self.store, fix=self.fix)


def fetch_open_runs(
    replicas: ReplicationTargets, folder: Path, name: str, note: NoteCallback
) -> EtcdUnavailable | None:
    """Download from etcd the journals of the drills that another operator machine left unfinished.

    Returns an EtcdUnavailable if etcd could not be read, otherwise None.
    """
    if replicas.quorum is None:
        return None
    try:
        fetched = fetch_runs(replicas.quorum, folder, name)
    except GovcloudError as error:
        note(
            Text(
                f"cannot fetch drill journals from etcd: {error.say('en')}", f"无法从 etcd 取回演练：{error.say('zh')}"
            )
        )
        return EtcdUnavailable(replicas.name, list_unfinished_runs_without_quorum(replicas.quorum))
    for run in fetched:
        note(Text(f"fetched the journal of drill {run} from {replicas.name}", f"已从 {replicas.name} 取回：{run}"))
    return None


def require_run(folder: Path, name: str, etcd_unavailable: EtcdUnavailable | None) -> RecordedRun:
    """Return the named drill run, or the newest unfinished one. Raises WrongUsage if there is none on this machine.

    If etcd also had no quorum, raises the etcd error instead, because another machine may have the run.
    """
    try:
        return find_run(folder, name)
    except WrongUsage as error:
        raise (etcd_unavailable.build_error() if etcd_unavailable else error) from error


def fetch_journal_heads(path: Path, location: str, note: NoteCallback) -> tuple[JournalHead, ...]:
    """Return the copies of a drill's journal head (the hash of its last event) that are stored at `location`.

    `location` is `etcd` or state backend URLs. Raises the same errors as `fetch_etcd_head`, and WrongUsage for an
    invalid location.
    """
    if location == "etcd":
        return (fetch_etcd_head(path, note),)
    if "://" not in location:
        raise WrongUsage(
            Text(
                "not a valid location for journal heads (the hashes used to verify journals)",
                "不是有效的日志链头保存位置",
            ),
            code="head-location-invalid",
            where=location,
            fix=Text(
                "use `etcd`, or a URL in the format of GOVCLOUD_STORE",
                "请使用 `etcd`，或与 GOVCLOUD_STORE 格式相同的地址",
            ),
        )
    first = _read_first_event(path, sites=False)
    found = tuple(
        head for one in location.split() for head in HeadArchive(one, first["cloud"]).list_heads(first["run"])
    )
    if not found:
        raise AnswerNo(
            Text(
                "the given location has no journal head (hash of the last event) for this drill",
                "该位置没有此演练的日志链头",
            ),
            code="journal-head-missing",
            where=first["run"],
        )
    return found


def fetch_etcd_head(path: Path, note: NoteCallback) -> JournalHead:
    """Return a drill's journal head (the hash of its last event) from the first etcd cluster that has stored it.

    Raises InputInvalid if the journal names no cluster or this machine lacks the cloud's credentials, AnswerNo if no
    cluster has a record of the drill, and OutsideFailed if no cluster responds.
    """
    first = _read_first_event(path, sites=True)
    stores = _connect_to_etcd(first, note)
    answered = False
    for store in stores:
        try:
            found = read_etcd_head(store, str(first["run"]))
        except OutsideFailed as error:
            note(Text(error.say("en"), error.say("zh")))
            continue
        answered = True
        if found:
            return found
    if answered:
        raise AnswerNo(
            Text("no etcd cluster has a record of this drill run", "没有 etcd 集群保存过该演练"),
            code="journal-head-missing",
            where=str(first["run"]),
        )
    raise OutsideFailed(
        Text(
            "cannot read the journal head (hash of the last event): no etcd cluster responds",
            "无法读取日志链头：所有 etcd 集群均无应答",
        ),
        code="journal-head-unreachable",
        where=str(path),
    )


def _read_first_event(path: Path, *, sites: bool) -> Mapping[str, Any]:
    """Return the cloud and run name from a journal's first event and, with `sites`, its etcd clusters."""
    file = path / JOURNAL if path.is_dir() else path
    try:
        with file.open("rb") as lines:
            data = parse_event(lines.readline().rstrip(b"\n")).data
        return {"cloud": str(data["cloud"]), "run": str(data["run"]), "stores": list(data["stores"]) if sites else []}
    except (ValueError, KeyError, TypeError) as error:
        raise InputInvalid(
            Text(
                "the journal does not record where its head (the hash of its last event) is stored",
                "日志未说明链头保存在何处",
            ),
            code="head-location-missing",
            where=f"{file}:1",
            fix=Text(
                "verify the journal against a head saved in a file instead: --head FILE",
                "请改为与已保存的链头比对：--head FILE",
            ),
        ) from error


def _connect_to_etcd(first: Mapping[str, Any], note: NoteCallback) -> list[Any]:
    here = first["cloud"] in list_local_clouds(get_state_root(os.environ))
    found = (
        issue_operator_credentials(get_state_directory(first["cloud"], os.environ), os.environ, note) if here else None
    )
    if found is None:
        raise InputInvalid(
            Text("this machine has no credentials for the cloud", "本机没有该云的凭据"),
            code="cloud-not-configured",
            where=first["cloud"],
        )
    keys = ProbeCredentials.from_operator_keys(found)
    return [EtcdClient(str(row["name"]), tuple(map(str, row["addresses"])), keys) for row in first["stores"]]
