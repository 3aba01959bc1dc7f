"""Connects run journals to the cloud's etcd clusters, so that a run can be resumed and verified from any site."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from dr_drills.drills.cloud import OpenCloud, fleet_of
from dr_drills.evidence.journal.break_glass import open_runs
from dr_drills.evidence.journal.deposits import Deposit, deposits
from dr_drills.evidence.journal.elsewhere import Elsewhere, fetch
from dr_drills.evidence.journal.event import parse
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.quorum import Quorum, quorums
from dr_drills.evidence.journal.shared import head_under
from dr_drills.evidence.journal.unattended import read_failovers
from dr_drills.evidence.journal.verify import Head
from govcloud.errors import AnswerNo, GovcloudError, InputInvalid, OutsideFailed, WrongUsage
from govcloud.home import clouds_at, home_of, root_folder
from govcloud.text import Text
from health.probes.trust import Keys
from inventories.hosts import Register, register
from inventories.keys import operator_keys
from inventories.opening import use_ways
from topology.addressing.ledger import plan_for
from topology.derived.timings import has_fast_failover
from topology.model import Cloud

Note = Callable[[Text], None]


def elsewhere_at(opened: OpenCloud) -> Elsewhere:
    """Return the remote locations to which a cloud's run journals are replicated."""
    return Elsewhere.of(quorums(opened.fleet, opened.keys), deposits(opened.cloud, opened.home))


def elsewhere_of(path: Path, hosts: Register, note: Note) -> Elsewhere:
    """Return the remote journal locations, leaving out etcd if the cloud's credentials are unavailable."""
    home = home_of(hosts.cloud.name, os.environ)
    places = deposits(hosts.cloud, home)
    try:
        found = operator_keys(home, os.environ, note)
        if found is None:
            return Elsewhere.of((), places)
        use_ways(hosts, path, os.environ, note)
        return Elsewhere.of(quorums(fleet_of(hosts), Keys.of(found)), places)
    except GovcloudError as error:
        note(Text(error.say("en"), error.say("zh")))
        return Elsewhere.of((), places)


def fetch_failovers(cloud: Cloud, path: Path, note: Note) -> list[dict[str, Any]] | None:
    """Return the automatic failovers that etcd has recorded, or None with a note if they cannot be read."""
    if not any(has_fast_failover(cloud, name) for name in cloud.of_kind("postgresql")):
        return []
    try:
        keys = operator_keys(home_of(cloud.name, os.environ), os.environ, note)
        if keys is None:
            return None  # The cloud was never configured from this state directory.
        hosts = register(cloud, plan_for(cloud, path))
        use_ways(hosts, path, os.environ, note)
        return read_failovers(fleet_of(hosts), Keys.of(keys))
    except GovcloudError as error:
        note(Text(f"automatic failovers cannot be read: {error.say('en')}", f"无法读取自动切换记录：{error.say('zh')}"))
        return None


@dataclass(frozen=True)
class Unasked:
    """Reports that the cross-site etcd cluster has no quorum. `remembered` lists the open runs one member knows."""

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

    def failure(self) -> OutsideFailed:
        """Return the error that says why unfinished runs on other controllers cannot be ruled out."""
        what = Text(
            "this machine has no unfinished run, and other controllers cannot be checked because etcd has no quorum",
            "本机没有未结束的演练，而 etcd 没有多数派，无法确认其他运维终端是否留有未结束的演练",
        )
        return OutsideFailed(what, code="open-runs-unknown", where=self.store, fix=self.fix)


def fetch_runs(elsewhere: Elsewhere, folder: Path, name: str, note: Note) -> Unasked | None:
    """Download from etcd the runs that another controller left unfinished.

    Returns an EtcdUnavailable if etcd could not be read, otherwise None.
    """
    if elsewhere.quorum is None:
        return None
    try:
        found = fetch(elsewhere.quorum, folder, name)
    except GovcloudError as error:
        note(Text(f"cannot fetch runs from etcd: {error.say('en')}", f"无法从 etcd 取回演练：{error.say('zh')}"))
        return Unasked(elsewhere.name, open_runs(elsewhere.quorum))
    for run in found:
        note(Text(f"fetched from {elsewhere.name}: {run}", f"已从 {elsewhere.name} 取回：{run}"))
    return None


def kept_heads(path: Path, place: str, note: Note) -> tuple[Head, ...]:
    """Return the journal heads (hash chain tips) of a run that are stored at `location`: `etcd`, or backend URLs.

    Raises the same errors as `fetch_etcd_head`, and WrongUsage for an invalid location.
    """
    if place == "etcd":
        return (kept_head(path, note),)
    if "://" not in place:
        raise WrongUsage(
            Text("not a valid location for journal heads", "不是有效的日志链头保存位置"),
            code="head-location-invalid",
            where=place,
            fix=Text(
                "use `etcd`, or a URL in the format of GOVCLOUD_STORE",
                "请使用 `etcd`，或与 GOVCLOUD_STORE 格式相同的地址",
            ),
        )
    first = _first_event(path, sites=False)
    found = tuple(head for one in place.split() for head in Deposit(one, first["cloud"]).heads(first["run"]))
    if not found:
        raise AnswerNo(
            Text("that location has no journal head for this run", "该位置没有此演练的日志链头"),
            code="journal-head-missing",
            where=first["run"],
        )
    return found


def kept_head(path: Path, note: Note) -> Head:
    """Return the head of a run's journal from the first etcd cluster that has it.

    Raises InputInvalid if the journal names no cluster or this machine lacks the cloud's credentials, AnswerNo if no
    cluster knows the run, and OutsideFailed if none responds.
    """
    first = _first_event(path, sites=True)
    stores = _stores_of(first, note)
    answered = False
    for store in stores:
        try:
            found = head_under(store, str(first["run"]))
        except OutsideFailed as error:
            note(Text(error.say("en"), error.say("zh")))
            continue
        answered = True
        if found:
            return found
    if answered:
        raise AnswerNo(
            Text("no etcd cluster has a record of this run", "没有 etcd 集群保存过该演练"),
            code="journal-head-missing",
            where=str(first["run"]),
        )
    raise OutsideFailed(
        Text("cannot read the journal head: no etcd cluster responds", "无法读取日志链头：所有 etcd 集群均无应答"),
        code="journal-head-unreachable",
        where=str(path),
    )


def _first_event(path: Path, *, sites: bool) -> Mapping[str, Any]:
    """Return the cloud and run name from a journal's first event and, with `sites`, its etcd clusters."""
    file = path / JOURNAL if path.is_dir() else path
    try:
        with file.open("rb") as lines:
            data = parse(lines.readline().rstrip(b"\n")).data
        return {"cloud": str(data["cloud"]), "run": str(data["run"]), "stores": list(data["stores"]) if sites else []}
    except (ValueError, KeyError, TypeError) as error:
        raise InputInvalid(
            Text("the journal does not say where its head is stored", "日志未说明链头保存在何处"),
            code="head-location-missing",
            where=f"{file}:1",
            fix=Text("compare it with a saved head instead: --head FILE", "请改为与已保存的链头比对：--head FILE"),
        ) from error


def _stores_of(first: Mapping[str, Any], note: Note) -> list[Any]:
    here = first["cloud"] in clouds_at(root_folder(os.environ))
    found = operator_keys(home_of(first["cloud"], os.environ), os.environ, note) if here else None
    if found is None:
        raise InputInvalid(
            Text("this machine has no credentials for the cloud", "本机没有该云的凭据"),
            code="cloud-not-configured",
            where=first["cloud"],
        )
    keys = Keys.of(found)
    return [Quorum(str(row["name"]), tuple(map(str, row["addresses"])), keys) for row in first["stores"]]
