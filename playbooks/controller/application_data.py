"""Records the deployed databases and S3 accounts, and refuses to deploy a topology that drops one without consent.

An application that is renamed without `renamed_from` gets new storage names and would start with no data. The operator
must therefore either declare the rename or pass `--retire-data`.
"""

import json
from collections.abc import Collection, Iterator
from dataclasses import asdict, dataclass, replace
from typing import Any

from govcloud.errors import GateRefused, InputInvalid, WrongUsage
from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from govcloud.text import MAX_CHOICES, Text, abbreviate_names
from stacks.rollout.stack_index import known_stacks
from topology.derived.applications import list_applications
from topology.model import Cloud

APPLICATION_DATA_FILE = "application-data.json"
"""The file in the cloud's state directory that lists the deployed databases and S3 accounts."""
KIND_NAMES = {"database": Text("database", "数据库"), "account": Text("S3 account", "S3 账户")}
OUTCOME_DESCRIPTIONS = {
    "refused": Text("no longer declared: needs --retire-data", "不再声明：需要 --retire-data"),
    "retired": Text("retired: the data is kept, but its login is disabled", "停用：数据保留，但无法再登录"),
    "adopted": Text("reused, with its existing data", "连同其已有数据继续使用"),
}


@dataclass(frozen=True)
class StoredData:
    """A deployed database or S3 account of an application.

    `need` is the entry of the application's `needs` that uses this database or account, or that last used it.
    """

    kind: str
    service: str
    name: str
    application: str
    need: str
    is_retired: bool = False

    @property
    def location(self) -> tuple[str, str]:
        return self.service, self.name


@dataclass(frozen=True)
class DataChange:
    """The effect of a deployment on one existing database or S3 account; `outcome` is refused, retired or adopted."""

    data: StoredData
    outcome: str

    def document(self) -> dict[str, Any]:
        facts = {key: value for key, value in asdict(self.data).items() if key != "is_retired"}
        return {**facts, "outcome": self.outcome}


@dataclass(frozen=True)
class DataPlan:
    """The planned changes to the applications' existing databases and S3 accounts.

    `record` lists all databases and S3 accounts that will exist after the deployment.
    """

    changes: tuple[DataChange, ...] = ()
    record: tuple[StoredData, ...] = ()

    @property
    def refusal(self) -> GateRefused | None:
        """The error to raise if the topology drops a database or S3 account without `--retire-data`; otherwise None."""
        dropped = [change.data for change in self.changes if change.outcome == "refused"]
        declared = {data.name: data.service for data in self.record if not data.is_retired}
        return _build_refusal(dropped, declared) if dropped else None

    def require_allowed(self) -> None:
        if refusal := self.refusal:
            raise refusal

    def save(self, home: StateDirectory) -> None:
        """Write the list of databases and S3 accounts to the state directory. The caller must hold the cloud's lock."""
        path = home.folder / APPLICATION_DATA_FILE
        if self.record != read_data_record(home):
            write_atomically(path, json.dumps([asdict(data) for data in self.record], indent=1))


def list_declared_data(cloud: Cloud) -> Iterator[StoredData]:
    for application in list_applications(cloud):
        for need in application.list_needs("database", "bucket", "folder"):
            kind = "database" if need.kind == "database" else "account"
            yield StoredData(kind, need.service or "", need.storage_name, application.name, need.key)


def read_data_record(home: StateDirectory) -> tuple[StoredData, ...]:
    """Return the databases and S3 accounts that earlier deployments created. Raises InputInvalid for a corrupt file."""
    path = home.folder / APPLICATION_DATA_FILE
    try:
        return tuple(StoredData(**row) for row in json.loads(path.read_text(encoding="utf-8")))
    except FileNotFoundError:
        return ()
    except (ValueError, TypeError) as error:
        raise InputInvalid(
            Text("the list of deployed databases and S3 accounts is corrupt", "已部署的数据库和 S3 账户清单已损坏"),
            code="application-data-record-corrupt",
            where=str(path),
            fix=Text(
                "restore the file from a backup; or make sure that no application was renamed or removed since the last"
                " deployment, and delete the file",
                "请从备份恢复该文件；或确认上次部署后没有应用被改名或移除，再删除该文件",
            ),
        ) from error


def forget_destroyed_data(home: StateDirectory) -> None:
    """Delete the list of deployed databases and S3 accounts if all of the cloud's stacks have been destroyed.

    The caller must hold the cloud's lock.
    """
    path = home.folder / APPLICATION_DATA_FILE
    if path.exists() and not known_stacks(home):
        path.unlink()


def plan_data_changes(cloud: Cloud, home: StateDirectory, retire: Collection[str] = ()) -> DataPlan:
    """Compare the databases and S3 accounts in the topology with the deployed ones, and return the planned changes.

    `retire` holds the names that the operator passed to `--retire-data`.

    Data of a service that is no longer declared is left out: deleting that service's servers needs its own consent.
    Raises WrongUsage if a name in `retire` is not that of dropped data.
    """
    declared = {data.location: data for data in list_declared_data(cloud)}
    stored = read_data_record(home)
    recorded = [data for data in stored if data.service in cloud.services] if stored and known_stacks(home) else []
    changes, kept = [], []
    for data in recorded:
        if (user := declared.get(data.location)) is None:
            kept.append(replace(data, is_retired=True))
            if not data.is_retired:
                changes.append(DataChange(data, "retired" if data.name in retire else "refused"))
        elif user != data:
            changes.append(DataChange(user, "adopted"))
    undeclared = {data.name for data in stored if data.location not in declared}
    if unknown := sorted(set(retire) - undeclared):
        raise _build_unknown_name_error(unknown[0], sorted(undeclared))
    return DataPlan(tuple(changes), (*declared.values(), *kept))


def _build_unknown_name_error(name: str, undeclared: list[str]) -> WrongUsage:
    listed = abbreviate_names(undeclared or ["-"], MAX_CHOICES)
    return WrongUsage(
        Text(
            f"{name} is not a deployed database or S3 account that the topology no longer declares",
            f"{name} 不是已部署且拓扑中不再声明的数据库或 S3 账户",
        ),
        code="retire-data-unknown",
        where="--retire-data",
        fix=Text(
            f"first remove it from the application's `needs`; the names that can be retired are: {listed.en}",
            f"请先将其从应用的 `needs` 中移除；可停用的名称：{listed.zh}",
        ),
    )


def _build_refusal(dropped: list[StoredData], declared: dict[str, str]) -> GateRefused:
    first, options = dropped[0], " ".join(dict.fromkeys(f"--retire-data {data.name}" for data in dropped))
    listed = [(KIND_NAMES[data.kind], f"{data.name} ({data.application}, {data.service})") for data in dropped]
    keep = Text(
        "if the application or its department was renamed, write `renamed_from: OLD_NAME` under the new name;"
        f" if the need was renamed, write `name: {first.name}` in the need to keep using its data",
        "若是应用或其部门改名，请在新名称下写 `renamed_from: 原名`；"
        f"若是需求改名，请在该需求中写 `name: {first.name}` 以继续使用其数据",
    )
    if target := declared.get(first.name):
        how = "`govcloud migrate`" if first.kind == "database" else "an S3 client"
        keep = Text(
            f"{first.name} would start empty in {target}: declare {first.service} again and copy the data with {how}",
            f"{first.name} 在 {target} 中将是空的：请改回 {first.service}，并先复制其数据",
        )
    return GateRefused(
        Text(
            f"the topology no longer declares {', '.join(f'the {kind.en} {name}' for kind, name in listed)}; nothing"
            " was changed",
            f"拓扑中不再声明{'、'.join(f'{kind.zh} {name}' for kind, name in listed)}；未做任何修改",
        ),
        code="application-data-undeclared",
        where=first.application,
        fix=Text(
            f"{keep.en}. To stop using the data without deleting it, deploy with {options}",
            f"{keep.zh}。如需停用（数据仍保留），请在部署时加上 {options}",
        ),
    )
