"""The part of `govcloud recover` for servers that are copied whole: fence what has returned, plan, and fail over."""

import time
from collections.abc import Collection, Iterator
from dataclasses import asdict
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from commands.plan_text import TO_TYPE, WRONG, build_section, describe_plan, describe_signing, format_command
from commands.recover.execution import (
    SEE_ABOVE,
    SIGNING_ERRORS,
    TO_RUN,
    RecoverOptions,
    require_confirmation,
    say_lines,
)
from commands.recover.failback import print_move, show_progress
from govcloud.console import Console
from govcloud.durations import format_duration
from govcloud.errors import AnswerNo, GateRefused, GovcloudError, WrongUsage
from govcloud.text import Text, abbreviate_names

if TYPE_CHECKING:
    from inventories.protected_servers import ProtectedServer
    from operations.protection.failover_plan import FailoverPlan, Survey
    from playbooks.controller.deployed_cloud import DeployedCloud

WATCH_S = 30.0
NETWORKS = Text("Networks", "网络")
UNFINISHED = {
    "failover": Text("it was stopped for a failover that did not finish", "为切换而关机，但切换未完成"),
    "failback": Text("its failback is unfinished", "其回切尚未完成"),
    "copy-stopped": Text("it has failed over, but its copy does not run", "已切换，但其副本未在运行"),
}


class ServerRecovery:
    """The protected servers in one `govcloud recover`. `document` is their part of its JSON result."""

    def __init__(self, console: Console, deployed: DeployedCloud, options: RecoverOptions) -> None:
        from operations.protection.movers import MoverFleet

        self._console, self._deployed, self._options = console, deployed, options
        self._fleet, self._servers = MoverFleet(deployed), deployed.list_protected_servers()
        self._chosen = self._choose() if options.names_servers else self._servers
        self._unfenced: dict[str, Text] = {}
        self.document: dict[str, Any] = {"fenced": []}

    def _choose(self) -> list[ProtectedServer]:
        options = self._options
        named = self._deployed.list_protected_servers(options.applications) if options.applications else []
        for site in sorted({*options.sites} - {one.site for one in self._servers}):
            what = Text("no protected server is at this site", "该中心没有受保护的服务器")
            raise WrongUsage(what, code="application-not-protected", where=f"--site {site}")
        ids = {one.id for one in named}
        chosen = [one for one in self._servers if one.id in ids or one.site in options.sites]
        for one in (one for one in chosen if options.to not in {"", one.target}):
            what = Text(
                f"its copies are at {one.target}, not at {options.to}", f"其副本在 {one.target}，不在 {options.to}"
            )
            raise WrongUsage(what, code="options-conflict", where=one.application.name)
        return chosen

    def survey(self) -> Survey:
        """Observe the servers, and fence the sources that have returned. The failover's approval covers that."""
        from operations.protection.failover import run_each
        from operations.protection.failover_journal import fence_returned_source
        from operations.protection.failover_plan import ServerState, survey_servers
        from stacks.recovery_points.fencing import list_unfenced

        def fence(state: ServerState) -> None:
            server, failover = state.server, state.failover
            if not failover or not failover.is_at_target or server.site in survey.unreachable:
                return
            try:
                if not self._options.plan_only:
                    self.document["fenced"] += [server.id] * fence_returned_source(self._fleet, server, failover.point)
                elif list_unfenced(
                    self._fleet.connect(server.site), server.id, server.project, failover.point.manifest.server
                ):
                    self._unfenced[server.id] = Text("`recover` fences it", "`recover` 会将其隔离")
            except GovcloudError as error:
                self._unfenced[server.id] = error.what

        survey, self._unfenced = survey_servers(self._fleet, self._servers), {}
        run_each(fence, survey.states.values())
        return survey

    def run(self, running_sites: Collection[str] = (), *, should_wait: bool = False) -> int:
        """Show or run the plan, and return the exit code. Hosts answer at `running_sites`, so those are not lost."""
        from dr_drills.evidence.approvals.plan_file import hash_plan
        from operations.protection.failover_plan import FailoverRequest, describe_neighbours, plan_failover

        console, options = self._console, self._options
        with self._fleet:
            while True:
                survey = self.survey()
                is_move = options.names_servers and bool(options.to)
                request = FailoverRequest({*survey.unreachable} - {*running_sites}, options.at, is_move)
                plan = plan_failover(self._fleet, survey, self._chosen, request)
                if not should_wait or plan.starts or plan.refused or plan.unfinished:
                    break
                time.sleep(WATCH_S)
            content, problems = (
                plan.build_content(self._deployed.digest),
                list(self._describe_problems(plan, running_sites)),
            )
            self.document |= self._build_document(plan, digest := hash_plan(content))
            say_lines(console, build_section(WRONG, problems))
            if not plan.starts:
                say_lines(console, (*plan.describe_refusals(), *self._describe_places(plan)))
                say_lines(console, build_section(TO_TYPE, self._describe_unfinished(plan)))
                return AnswerNo.exit_code if problems or plan.refused else 0
            say_lines(console, (*describe_plan(content), *self._describe_ages(plan)))
            say_lines(console, build_section(NETWORKS, describe_neighbours(self._deployed, plan)))
            console.say(Text(f"plan {digest}", f"计划 {digest}"))
            if not self._is_asked_to_run(plan, digest):
                say_lines(console, build_section(TO_TYPE, self._prepare_commands(plan, content)))
                return AnswerNo.exit_code
            self._execute(plan, content, digest)
        is_complete = all(one.id in survey.states for one in self._chosen) and not (plan.refused or plan.unfinished)
        return 0 if is_complete and not self._unfenced else AnswerNo.exit_code

    def _is_asked_to_run(self, plan: FailoverPlan, digest: str) -> bool:
        """Without options, `recover` only resumes a recorded failover, or runs the plan that its approval names."""
        from dr_drills.evidence.approvals.approval import list_approved_plans

        options, approval = self._options, self._options.drill_options.approval
        if options.plan_only or options.watch:
            return False
        is_resumed = not plan.needs_second_person and not plan.list_unconfirmed_sites()
        return options.names_servers or is_resumed or bool(approval and digest in list_approved_plans(approval))

    def _execute(self, plan: FailoverPlan, content: dict[str, Any], digest: str) -> None:
        from operations.protection.failover import MoveResult, build_stale_error, check_signatures, fail_over
        from operations.protection.failover_journal import share_journals

        console, signed, result = self._console, self._options.drill_options, MoveResult()
        try:
            if self._options.names_servers and signed.plan not in {"", digest}:
                raise build_stale_error(digest)
            approval = signed.approval if signed.allow_data_loss else None
            signatures = check_signatures(self._deployed, plan, approval, signed.attestation_files)
        except GateRefused as error:
            if error.code in SIGNING_ERRORS:
                commands = self._prepare_commands(plan, content)
                say_lines(console, build_section(TO_TYPE, commands))
                error.fix = Text(*map("\n".join, zip(*commands, strict=True))) if console.as_json else SEE_ABOVE
            raise
        if not self._options.yes:
            require_confirmation(console, Text("Run this plan? (yes/no)", "执行该方案？(yes/no)"))
        try:
            fail_over(self._fleet, plan, signatures, show_progress(console), result)
        finally:
            print_move(console, result, [start.state for start in plan.starts])
        self.document["run"] = asdict(result)
        for start in plan.starts:
            self.document["servers"][start.server.id]["phase"] = "running"
        share_journals(self._deployed)

    def _describe_problems(self, plan: FailoverPlan, running_sites: Collection[str]) -> Iterator[Text]:
        # A DR machine may have no entry for a healthy source. That matters only if a server there must be fenced.
        survey, sites = plan.survey, {one.target for one in self._chosen}
        moved = {key for key, state in survey.states.items() if state.failover}
        sites |= {one.site for one in self._chosen if one.site not in running_sites or one.id in moved}
        for site, why in sorted(pair for pair in survey.unreachable.items() if pair[0] in sites):
            yield Text(f"the API of {site} cannot be used: {why.en}", f"无法使用 {site} 的 API：{why.zh}")
        if unknown := [one.label for one in self._chosen if one.id not in survey.states]:
            names = abbreviate_names(unknown)
            yield Text(f"{names.en}: the recovery points cannot be read", f"{names.zh}：无法读取恢复点")
        for key, why in self._unfenced.items():
            name = survey.states[key].name
            yield Text(
                f"{name}: it has failed over, but its source is NOT FENCED, so do not route to it; {why.en}",
                f"{name}：已切换，但源服务器尚未隔离，请勿路由到它；{why.zh}",
            )
        for key, what in plan.unfinished.items():
            yield Text(*(f"{survey.states[key].name}: {text}" for text in UNFINISHED[what]))

    def _describe_places(self, plan: FailoverPlan) -> Iterator[Text]:
        known = [plan.survey.states[one.id] for one in self._chosen if one.id in plan.survey.states]
        moved = [one for one in known if one.failover and one.server.id not in {*plan.unfinished, *plan.refused}]
        for state in moved:
            site = state.server.target
            yield Text(
                f"{state.name}: runs at {site}, and gets no recovery points",
                f"{state.name}：在 {site} 运行，目前不会有新的恢复点",
            )
        for name in dict.fromkeys(one.server.application.name for one in moved):
            yield format_command("govcloud", "protect", "failback", self._deployed.path, name)
        if not (moved or plan.refused or plan.unfinished or plan.survey.unreachable):
            yield Text("the sites of the protected servers answer", "受保护服务器所在的中心均有应答")
            if self._options.names_servers:
                yield Text(
                    "add --to SITE to move the servers without loss, or --at TIME to start them from a point",
                    "加上 --to 中心 可无损迁移；加上 --at 时刻 可从某个恢复点启动",
                )

    def _describe_ages(self, plan: FailoverPlan) -> Iterator[Text]:
        for start in (start for start in plan.starts if start.kind == "point"):
            name, age = (
                start.state.name,
                format_duration((datetime.now(UTC) - start.point.manifest.taken).total_seconds()),
            )
            yield Text(f"  {name}: that point is {age} old", f"  {name}：该恢复点距今 {age}")

    def _describe_unfinished(self, plan: FailoverPlan) -> Iterator[Text]:
        path, commands = self._deployed.path, dict[Text, Text]()
        for key, what in plan.unfinished.items():
            state = plan.survey.states[key]
            name = state.server.application.name
            if what == "failover":
                move = format_command("govcloud", "recover", path, "--application", name, "--to", state.server.target)
                commands[move] = Text("repeat that command; a planned move is:", "请重新执行该命令；计划内迁移为：")
                continue
            failback = format_command("govcloud", "protect", "failback", path, name)
            commands[failback] = Text("to finish a failback:", "如需完成回切：")
            if what == "copy-stopped":
                entry = self._deployed.cloud.sites[state.server.target].openstack
                start = format_command("openstack", "--os-cloud", entry, "server", "start", state.copy["id"])
                commands[start] = Text(
                    "to start the copy, if no failback is running:", "若没有正在进行的回切，启动副本："
                )
        for command, purpose in commands.items():
            yield from (purpose, command)

    def _prepare_commands(self, plan: FailoverPlan, content: dict[str, Any]) -> list[Text]:
        """Return the commands that sign and run the plan. Write the plan's file for an approver."""
        from commands.recover.diagnosis import get_plans_folder
        from dr_drills.evidence.approvals.plan_file import save_plan_file
        from dr_drills.recovery.planning import list_approvers

        options, path, unconfirmed = self._options, self._deployed.path, plan.list_unconfirmed_sites()
        sites = options.sites if options.names_servers else sorted({start.server.site for start in plan.starts})
        given = [*(("--site", site) for site in sites), *(("--application", name) for name in options.applications)]
        given += [("--to", options.to)] if options.names_servers and options.to else []
        given += [("--at", options.at.isoformat())] if options.at else []
        words = [word for pair in given for word in pair] + ["--yes"] * options.yes
        if plan.needs_second_person:
            file = self.document["plan_file"] = save_plan_file(get_plans_folder(self._deployed), content)
            return list(describe_signing(path, file, list_approvers(self._deployed), unconfirmed, words))
        signer = ("--as", "NAME", "--key", "FILE", "--output")
        vouch = (format_command("govcloud", "vouch", path, "--site", one, *signer, f"{one}.off") for one in unconfirmed)
        words += (word for site in unconfirmed for word in ("--vouched", f"{site}.off"))
        return [TO_RUN, *vouch, format_command("govcloud", "recover", path, *words)]

    def _build_document(self, plan: FailoverPlan, digest: str) -> dict[str, Any]:
        starts, servers = {start.server.id: start for start in plan.starts}, {}
        for server in self._chosen:
            state, start = plan.survey.states.get(server.id), starts.get(server.id)
            problem = plan.refused.get(server.id) or UNFINISHED.get(plan.unfinished.get(server.id, ""))
            point = start and {
                "id": start.point.id,
                "taken": start.point.manifest.taken.isoformat(),
                "age_s": round((datetime.now(UTC) - start.point.manifest.taken).total_seconds()),
                "tested": start.state.judge_test(start.point),
            }
            servers[server.id] = {
                "application": server.application.name,
                "phase": "unknown" if state is None else state.failover and state.failover.phase,
                "action": start and start.kind,
                "point": point,
                "problem": problem and problem._asdict(),
            }
        return {
            "plan_sha256": digest if starts else None,
            "second_person": plan.needs_second_person,
            "unreachable": sorted(plan.survey.unreachable),
            "unfenced": sorted(self._unfenced),
            "servers": servers,
        }
