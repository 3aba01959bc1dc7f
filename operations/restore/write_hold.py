"""Stops a managed application's program on all its hosts while a restore swaps its databases and files.

Refusing writes at the servers would not be enough: a request could change a row before the swap and its file after it.
"""

from contextlib import ExitStack
from functools import partial

from govcloud.errors import GateRefused
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text
from operations.restore.service import RestoreService
from playbooks.controller.calls import RunningCall
from playbooks.host.applications.data_calls import HoldProgram
from topology.derived.applications import find_application

TIMEOUT_S = 900.0
"""Only detects a hang, because each host limits its own waits."""
NOT_MANAGED = Text(
    "govcloud does not run this application's program: stop it now, so that its rows and files come back together",
    "该应用的程序不由 govcloud 运行：请现在停止它，使其记录与文件恢复后保持一致",
)


def list_program_hosts(service: RestoreService) -> list[str]:
    """Return the hosts on which govcloud runs the application's program; none unless it is a managed application."""
    application = find_application(service.cloud, service.name)
    hosts = service.deployed.registry.of_service(application.name) if application and application.is_managed else ()
    return [host.name for host in hosts]


class WriteHold(ExitStack):
    """The hold lasts from `begin` to the end of the block. Each host ends it by itself if this process dies."""

    def __init__(self, service: RestoreService) -> None:
        super().__init__()
        self._service = service
        self._calls: dict[str, RunningCall[HoldProgram]] = {}

    def begin(self) -> None:
        """Stop the program, unless that was done before. Raises GateRefused if it still runs on a host that answers."""
        service = self._service
        if self._calls or not (hosts := list_program_hosts(service)):
            return
        service.note(
            Text(f"{service.name}: stopping the program for the swap", f"{service.name}：正在为替换数据停止程序")
        )
        for host in hosts:
            self._calls[host] = self.enter_context(service.hosts.start(host, HoldProgram()))
        results = call_parallel({host: partial(self._wait_for_stop, host) for host in hosts}, TIMEOUT_S)
        for host, result in results.items():
            if result is not True:
                raise _build_refusal(host, result)

    def end(self) -> None:
        """Let the program start, and wait until it serves again."""
        results = call_parallel({host: call.resume for host, call in self._calls.items()}, TIMEOUT_S)
        for host, result in results.items():
            if isinstance(result, Unknown):
                self._service.note(
                    Text(
                        f"{host} was unreachable during the swap. If the program ran there, compare again with --at",
                        f"{host} 在替换期间不可达。若程序曾在该主机上运行，请用 --at 再次比对",
                    )
                )
            elif not result:
                self._service.note(
                    Text(
                        f"{host}: the program is not ready yet; see `govcloud status`",
                        f"{host}：程序尚未就绪；请查看 `govcloud status`",
                    )
                )

    def _wait_for_stop(self, host: str) -> bool:
        try:
            return self._calls[host].wait_for_pause()
        except NoAnswer:  # a restore must work after the loss of a site; `end` names the host
            if self._calls[host].is_unreachable:
                return True
            raise


def _build_refusal(host: str, result: object) -> GateRefused:
    why = result.reason if isinstance(result, Unknown) else Text("it is still running", "程序仍在运行")
    return GateRefused(
        Text(
            f"the database was not replaced, because the application's program could not be stopped: {why.en}",
            f"未能停止应用的程序，因此没有替换数据库：{why.zh}",
        ),
        code="restore-program-not-stopped",
        where=host,
        fix=Text(
            "run `govcloud deploy` to update the host, or shut its server off; then repeat the restore",
            "请执行 `govcloud deploy` 更新该主机，或关闭其云服务器，然后重新恢复",
        ),
    )
