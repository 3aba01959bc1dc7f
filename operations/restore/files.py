"""Runs the restore of a bucket or folder on a server of its object store, and continues on another after a failure."""

from dataclasses import dataclass
from datetime import UTC, datetime

from govcloud.errors import GateRefused, GovcloudError, InputInvalid, OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from operations.restore.progress import ProgressPrinter
from operations.restore.service import RestoreService
from operations.restore.target_time import format_utc
from playbooks.controller.calls import CallFailed
from playbooks.host.calls import Call, Reply
from topology.derived.applications import list_applications
from topology.derived.dependencies import app_account_name, find_app_store
from topology.derived.service_kind import list_databases
from topology.kinds.app import find_app_database
from topology.model import Cloud

PHASES = {"files": Text("files", "文件")}


@dataclass(frozen=True)
class FileAccount:
    """The bucket or folder `need` of an application: the account `name` in the object store `store`."""

    application: str
    need: str
    store: str
    name: str
    folder: str | None = None

    @property
    def label(self) -> str:
        return f"{self.application} ({self.need})"


@dataclass(frozen=True)
class ApplicationData:
    """Where an application keeps its data. `databases` are pairs of a service and a database in it."""

    databases: tuple[tuple[str, str], ...]
    accounts: tuple[FileAccount, ...]


def list_application_data(cloud: Cloud) -> dict[str, ApplicationData]:
    """Return the data of the departments' applications and of the `kind: app` services, by current name."""
    found, services = {}, list_databases(cloud)
    for name in cloud.of_kind("app"):
        database = find_app_database(cloud, name)
        store = find_app_store(cloud, name)
        found[name] = ApplicationData(
            ((database, name.replace("-", "_")),) if database else (),
            (FileAccount(name, "scans", store, app_account_name(name)),) if store else (),
        )
    for application in list_applications(cloud):
        name, databases = application.current_name, application.list_needs("database")
        found[name] = ApplicationData(
            tuple((need.service, need.storage_name) for need in databases if need.service in services),
            tuple(
                FileAccount(name, need.key, need.service or "", need.storage_name, need.spec.folder)
                for need in application.list_needs("bucket", "folder")
            ),
        )
    return {name: data for name, data in found.items() if data.databases or data.accounts}


def list_service_accounts(cloud: Cloud, service: str) -> list[FileAccount]:
    """Return the buckets and folders of the applications that have a database in a service, or no database at all."""
    return [
        account
        for data in list_application_data(cloud).values()
        if not data.databases or service in dict(data.databases)
        for account in data.accounts
    ]


class FileTool:
    """Makes the calls about files. They can all be repeated, so a lost server is replaced by the next one."""

    def __init__(self, service: RestoreService) -> None:
        self._service = service
        self._failed: set[str] = set()
        self.last_host = ""

    def list_servers(self, store: str) -> list[str]:
        """Return a store's servers: those that `--from` names first, and those that have failed last."""
        hosts, preferred = self._service.deployed.registry.of_service(store), self._service.repository
        ordered = sorted(hosts, key=lambda host: (host.name in self._failed, preferred not in {host.name, host.site}))
        return [host.name for host in ordered]

    def run(self, account: FileAccount, call: Call[Reply]) -> Reply:
        """Return the reply of the first server that succeeds, which becomes `last_host`. Raises GovcloudError."""
        *others, last = self.list_servers(account.store)
        for host in others:
            try:
                return self.run_on(host, account, call)
            except OutsideFailed as error:
                self._failed.add(host)
                self._service.note(Text(error.say("en"), error.say("zh")))
        return self.run_on(last, account, call)

    def run_on(self, host: str, account: FileAccount, call: Call[Reply]) -> Reply:
        """Make a call to one server. Raises GovcloudError; after an OutsideFailed, another might succeed."""
        service, self.last_host = self._service, host
        try:
            return service.hosts.perform(host, call, ProgressPrinter(service.note, f"{host}, {account.label}", PHASES))
        except (CallFailed, NoAnswer) as error:
            cause = error.cause if isinstance(error, CallFailed) else ""
            raise _build_error(cause, error.what.en, host, account) from error


def _build_error(code: str, detail: str, host: str, account: FileAccount) -> GovcloudError:
    if code == "time-not-covered":
        first = format_utc(datetime.fromtimestamp(float(detail) + 1, UTC))
        fix = Text(f"the earliest restorable time is {first}", f"最早可恢复到 {first}")
        what = Text("the history of these files does not reach that time", "这些文件的历史版本不覆盖该时刻")
        return InputInvalid(what, code="restore-time-not-covered", where=account.label, fix=fix)
    if code == "no-history":
        fix = Text(
            "remove `history_gb: 0`, if it is set, and deploy; restore the rest with --database or --path",
            "若设置了 `history_gb: 0` 请删除，然后部署；其余数据可用 --database 或 --path 恢复",
        )
        what = Text("these files have no history", "这些文件没有历史版本")
        return InputInvalid(what, code="file-history-missing", where=account.label, fix=fix)
    if code == "no-space":
        fix = Text(
            f"raise volume_gb of {account.store} and deploy, or restore a part with --path",
            f"请调大 {account.store} 的 volume_gb 后部署，或用 --path 恢复一部分",
        )
        what = Text(f"the files need more space than is free: {detail}", f"文件所需空间超过可用空间：{detail}")
        return GateRefused(what, code="file-restore-no-space", where=account.label, fix=fix)
    if code == "history-full":
        what = Text("the history is full, so files cannot be changed or deleted", "历史版本已满，文件无法修改或删除")
        fix = Text("raise history_gb and deploy", "请调大 history_gb 后部署")
        return OutsideFailed(what, code="file-history-full", where=account.label, fix=fix)
    return OutsideFailed(
        Text(
            f"the files of {account.label} were not read or written: {detail}",
            f"未能读写 {account.label} 的文件：{detail}",
        ),
        code="file-restore-failed",
        where=host,
        fix=Text(
            "check the object store with `govcloud status`, and repeat the command; it continues where it stopped",
            "请用 `govcloud status` 检查对象存储后重新执行；命令将从中断处继续",
        ),
    )
